import { createRequire } from 'node:module';
import type { ValidateFunction } from 'ajv';
import { isCdiName } from '#proto/types/cdi-names.ts';

/* Files of the Container Device Interface, version 1 (github.com/cncf-tags/container-device-interface, SPEC.md). */

export interface CdiNode {
  readonly path: string;
  readonly hostPath?: string;
  readonly type?: 'b' | 'c' | 'u' | 'p';
  readonly major?: number;
  readonly minor?: number;
  readonly fileMode?: number;
  readonly permissions?: string;
  readonly uid?: number;
  readonly gid?: number;
}

export interface CdiMount {
  readonly hostPath: string;
  readonly containerPath: string;
  readonly type?: string;
  readonly options?: readonly string[];
}

interface CdiHook {
  readonly hookName: string;
  readonly path: string;
  readonly args?: readonly string[];
  readonly env?: readonly string[];
  readonly timeout?: number;
}

/** What a device changes in a container. */
export interface CdiEdits {
  readonly env?: readonly string[];
  readonly deviceNodes?: readonly CdiNode[];
  readonly mounts?: readonly CdiMount[];
  readonly hooks?: readonly CdiHook[];
  readonly additionalGids?: readonly number[];
  readonly intelRdt?: object;
  readonly netDevices?: readonly object[];
}

export interface CdiSpec {
  /** `VENDOR/CLASS`. */
  readonly kind: string;
  readonly devices: readonly { readonly name: string; readonly containerEdits?: CdiEdits }[];
  /** Applied once if any device of the file is used. */
  readonly containerEdits?: CdiEdits;
}

const TEXT = { type: 'string' };
const PATH = { type: 'string', pattern: '^/' };
const NUMBER = { type: 'integer', minimum: 0 };
const OBJECT = { type: 'object' };
const VARIABLES = listOf({ type: 'string', pattern: '^[^=]+=' });
const EDITS = objectOf([], {
  env: VARIABLES,
  deviceNodes: listOf(
    objectOf(['path'], {
      ...{ path: PATH, hostPath: PATH, type: { enum: ['b', 'c', 'u', 'p'] } },
      ...{ major: NUMBER, minor: NUMBER, fileMode: NUMBER, uid: NUMBER, gid: NUMBER },
      permissions: { type: 'string', pattern: '^([rwm]*|none)$' },
    }),
  ),
  mounts: listOf(
    objectOf(['hostPath', 'containerPath'], {
      hostPath: TEXT,
      containerPath: PATH,
      type: TEXT,
      options: listOf(TEXT),
    }),
  ),
  hooks: listOf(
    objectOf(['hookName', 'path'], {
      hookName: TEXT,
      path: PATH,
      args: listOf(TEXT),
      env: VARIABLES,
      timeout: NUMBER,
    }),
  ),
  additionalGids: listOf(NUMBER),
  intelRdt: OBJECT,
  netDevices: listOf(OBJECT),
});
const SPEC = objectOf(['cdiVersion', 'kind', 'devices'], {
  cdiVersion: { type: 'string', pattern: '^v?[01]\\.' },
  kind: TEXT,
  annotations: OBJECT,
  devices: listOf(objectOf(['name'], { name: TEXT, annotations: OBJECT, containerEdits: EDITS })),
  containerEdits: EDITS,
});

function listOf(items: object): object {
  return { type: 'array', items };
}

function objectOf(required: readonly string[], properties: object): object {
  return { type: 'object', required, properties, additionalProperties: false };
}

/** The libraries are loaded on demand: a machine without such files saves their memory. */
const load = createRequire(import.meta.url);
let isSpec: ValidateFunction<CdiSpec> | undefined;

/** Parses a file in YAML or JSON. Throws an error that names the first invalid field. */
export function parseCdiSpec(text: string): CdiSpec {
  isSpec ??= new (load('ajv') as typeof import('ajv')).Ajv().compile<CdiSpec>(SPEC);
  const spec = readYaml(text);
  if (!isSpec(spec)) {
    const { instancePath, message, params } = isSpec.errors?.[0] ?? {};
    throw new Error(`${instancePath || 'the file'} ${message} ${params?.additionalProperty ?? ''}`.trim());
  }
  const names = spec.devices.map(({ name }) => `${spec.kind}=${name}`);
  const wrong = names.find((name, index) => !isCdiName(name) || names.indexOf(name) !== index);
  if (wrong !== undefined) throw new Error(`the device name ${wrong} is invalid or repeated`);
  return spec;
}

function readYaml(text: string): unknown {
  const { parse } = load('yaml') as typeof import('yaml');
  // Go's reader, for which these files are written, takes 0666 as octal, null as absent, and a number as a device's name.
  const asGoReads = (key: unknown, value: unknown): unknown =>
    key === 'name' && typeof value === 'number' ? String(value) : (value ?? undefined);
  return parse(text, asGoReads, { version: '1.1', logLevel: 'error' });
}

import { posix } from 'node:path';
import { parseByteSize } from '../base/bytes.ts';
import { parseBoolean } from '../base/text.ts';
import { splitCsv } from './split.ts';
import { suggestion } from './suggestion.ts';

/** A `--mount` as written. Its options are checked when the instruction runs, because they may contain variables. */
export interface WrittenMount {
  /** `key=value` or `key`. */
  readonly fields: readonly string[];
  /** The only option without variables, since it decides which stages are built. */
  readonly from?: string;
}

/** Owner and mode of the folder of a cache mount. */
export interface CacheAttributes {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export const DEFAULT_CACHE_ATTRIBUTES: CacheAttributes = { uid: 0, gid: 0, mode: 0o755 };

/** A `--mount` of a RUN instruction. A relative or empty `target` starts at the working directory. */
export type RunMount =
  | {
      readonly type: 'bind';
      readonly target: string;
      /** Stage, named context or image; the build context if absent. */
      readonly from?: string;
      readonly source: string;
      /** True if the command may write. What it writes is discarded. */
      readonly writable: boolean;
    }
  | {
      readonly type: 'cache';
      readonly target: string;
      readonly id: string;
      readonly from?: string;
      readonly source: string;
      readonly writable: boolean;
      readonly sharing: 'shared' | 'private' | 'locked';
      /** Absent unless the mount has one of `uid`, `gid` and `mode`. */
      readonly attributes?: CacheAttributes;
    }
  | {
      readonly type: 'tmpfs';
      readonly target: string;
      readonly writable: boolean;
      readonly sizeBytes?: number;
    }
  | SecretMount
  | SshMount;

interface ClientMount {
  readonly id: string;
  /** Whether the instruction fails if the client does not provide the secret or SSH agent. */
  readonly required: boolean;
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export interface SecretMount extends ClientMount {
  readonly type: 'secret';
  /** Path of the file; undefined if only `env` is set. */
  readonly target?: string;
  /** Name of the environment variable with the secret's value. */
  readonly env?: string;
}

export interface SshMount extends ClientMount {
  readonly type: 'ssh';
  readonly target: string;
}

const TYPES = ['bind', 'cache', 'tmpfs', 'secret', 'ssh'] as const;
const SHARINGS = ['shared', 'private', 'locked'] as const;

/** Where BuildKit puts secrets and agents without a target. */
const SECRETS_FOLDER = '/run/secrets/';
const AGENT = '/run/buildkit/ssh_agent.';
const SECRET_MODE = 0o400;
const AGENT_MODE = 0o600;
const NUMBER_MAX = 2 ** 32 - 1;

/** Splits the value of `--mount` into its options. Throws an Error if it is empty, or if `from` contains a variable. */
export function readMount(text: string): WrittenMount {
  if (text === '')
    throw new Error('failed to parse csv mounts: EOF: --mount needs options, such as target=/src');
  const fields = splitCsv(text);
  const froms = fields.flatMap((field) => /^from=(.*)$/is.exec(field)?.[1] ?? []);
  if (froms.some((from) => /\$./.test(from)))
    throw new Error("'from' doesn't support variable expansion, define alias stage instead");
  const from = froms.at(-1);
  return { fields, ...(from && { from }) };
}

/** Returns the mounts of one instruction, with `expand` applied to each value. Throws an Error for invalid options. */
export function expandMounts(written: readonly WrittenMount[], expand: (text: string) => string): RunMount[] {
  let agents = 0;
  return written.map(({ fields }) => {
    const options = fields.reduce<Options>((known, field) => withField(known, field, expand), DEFAULTS);
    checkOptions(options);
    return options.type === 'ssh' ? sshMount(options, agents++) : mountOf(options);
  });
}

/** The options of all types of mounts. A text that was not given is empty. */
interface Options {
  readonly type: (typeof TYPES)[number];
  readonly from: string;
  readonly source: string;
  readonly target: string;
  readonly id: string;
  readonly env: string;
  readonly required: boolean;
  readonly writable?: boolean;
  readonly sizeBytes?: number;
  readonly sharing?: (typeof SHARINGS)[number];
  readonly mode?: number;
  readonly uid?: number;
  readonly gid?: number;
}

const DEFAULTS: Options = {
  type: 'bind',
  from: '',
  source: '',
  target: '',
  id: '',
  env: '',
  required: false,
};

type Reader = (value: string, key: string, known: Options) => Partial<Options>;

const READERS = new Map<string, Reader>([
  ['type', (value) => ({ type: oneOf(TYPES, value, 'mount type') })],
  ['from', (from) => ({ from })],
  ...aliases(['source', 'src'], (source) => ({ source })),
  ...aliases(['target', 'dst', 'destination'], (target) => ({ target })),
  ...aliases(['readonly', 'ro'], (value, key) => ({ writable: !booleanOf(value, key) })),
  ...aliases(['readwrite', 'rw'], (value, key) => ({ writable: booleanOf(value, key) })),
  ['required', onlyFor(['secret', 'ssh'], (value, key) => ({ required: booleanOf(value, key) }))],
  ['size', onlyFor(['tmpfs'], (value, key) => ({ sizeBytes: parseByteSize(value) ?? refuse(value, key) }))],
  ['id', (id) => ({ id })],
  ['sharing', (value) => ({ sharing: oneOf(SHARINGS, value, 'sharing value') })],
  ['mode', (value, key) => ({ mode: numberOf(value, key, 8) })],
  ['uid', (value, key) => ({ uid: numberOf(value, key, 10) })],
  ['gid', (value, key) => ({ gid: numberOf(value, key, 10) })],
  ['env', (env) => ({ env })],
]);

/** Options that are true if they have no value. */
const SWITCHES = ['readonly', 'ro', 'readwrite', 'rw', 'required'];

/** Applies one option. Of repeated options and their aliases, the last one counts. */
function withField(known: Options, field: string, expand: (text: string) => string): Options {
  const [name = '', value] = field.split(/=(.*)/s);
  const key = name.toLowerCase();
  if (value === undefined && !SWITCHES.includes(key))
    throw new Error(`invalid field '${field}' must be a key=value pair`);
  const read = READERS.get(key);
  if (!read) throw new Error(`unexpected key '${key}' in '${field}'${suggestion(key, [...READERS.keys()])}`);
  return { ...known, ...read(expand(value ?? 'true'), key, known) };
}

function aliases(keys: readonly string[], read: Reader): [string, Reader][] {
  return keys.map((key) => [key, read]);
}

/** Returns a reader for an option that must follow one of these types. */
function onlyFor(types: readonly Options['type'][], read: Reader): Reader {
  return (value, key, known) => {
    if (types.includes(known.type)) return read(value, key, known);
    throw new Error(`unexpected key '${key}' for mount type '${known.type}'`);
  };
}

function oneOf<T extends string>(names: readonly T[], value: string, what: string): T {
  const found = names.find((name) => name === value.toLowerCase());
  if (found) return found;
  throw new Error(`unsupported ${what} ${JSON.stringify(value)}${suggestion(value, names)}`);
}

function booleanOf(value: string, key: string): boolean {
  return parseBoolean(value) ?? refuse(value, key);
}

function refuse(value: string, key: string): never {
  throw new Error(`invalid value for ${key}: ${value}`);
}

function numberOf(value: string, key: string, radix: 8 | 10): number {
  const number = Number.parseInt(value, radix);
  if ((radix === 8 ? /^[0-7]+$/ : /^\d+$/).test(value) && number <= NUMBER_MAX) return number;
  throw new Error(`invalid value ${value} for ${key}`);
}

/** Refuses the combinations that BuildKit refuses. It accepts others that mean nothing, such as `ro` for a secret. */
function checkOptions(options: Options): void {
  const { type, sharing, source } = options;
  const attribute = firstAttributeIn(options);
  if (attribute && (type === 'bind' || type === 'tmpfs'))
    throw new Error(`${attribute} not allowed for "${type}" type mounts`);
  if (type === 'secret') checkSecret(options);
  if (sharing && type !== 'cache') throw new Error(`invalid cache sharing set for ${type} mount`);
  if (type === 'ssh' && source !== '') throw new Error('ssh does not support source');
}

function firstAttributeIn(options: Options): string | undefined {
  return (['mode', 'uid', 'gid'] as const).find((key) => options[key] !== undefined);
}

function checkSecret({ from, sharing, source, target, id }: Options): void {
  if (from !== '') throw new Error('secret mount should not have a from');
  if (sharing) throw new Error('secret mount should not define sharing');
  if (source + target + id === '') throw new Error('invalid secret mount. one of source, target required');
  if (source !== '' && id !== '') throw new Error("both source and id can't be set");
}

function mountOf(options: Options): RunMount {
  const { type, target, source, from, sizeBytes, writable = type !== 'bind' } = options;
  if (type === 'secret') return secretMount(options);
  if (type === 'tmpfs') return { type, target, writable, ...(sizeBytes && { sizeBytes }) };
  const files = { target, source, writable, ...(from && { from }) };
  if (type === 'bind') return { type, ...files };
  const { sharing = 'shared', uid, gid, mode } = { ...DEFAULT_CACHE_ATTRIBUTES, ...options };
  const id = options.id || posix.normalize(target).replace(/(?<=.)\/$/, '');
  const cache = { type: 'cache', ...files, id, sharing } as const;
  return firstAttributeIn(options) === undefined ? cache : { ...cache, attributes: { uid, gid, mode } };
}

function secretMount(options: Options): SecretMount {
  const { env } = options;
  const id = options.source || options.id || posix.basename(options.target);
  const target = options.target || (env === '' ? `${SECRETS_FOLDER}${posix.basename(id)}` : '');
  return {
    type: 'secret',
    ...clientMount(options, id, SECRET_MODE),
    ...(env && { env }),
    ...(target && { target }),
  };
}

/** `index` counts the ssh mounts before this one. */
function sshMount(options: Options, index: number): SshMount {
  const target = options.target || `${AGENT}${index}`;
  return { type: 'ssh', ...clientMount(options, options.id || 'default', AGENT_MODE), target };
}

function clientMount(
  { required, uid = 0, gid = 0, mode }: Options,
  id: string,
  defaultMode: number,
): ClientMount {
  return { id, required, uid, gid, mode: (mode ?? defaultMode) & 0o777 };
}

/** Returns the mounts as far as they are known without variables; invalid ones are left out. */
export function mountsAsWritten(written: readonly WrittenMount[]): RunMount[] {
  return written.flatMap((mount) => {
    try {
      const fields = mount.fields.filter((field) => !VARIABLE_SETTING.test(field));
      return expandMounts([{ fields }], (text) => text);
    } catch {
      return [];
    }
  });
}

/** An option with a variable, other than a path or an id. */
const VARIABLE_SETTING = /^(type|sharing|mode|uid|gid|size|required|ro|rw|read\w+)=.*\$/is;

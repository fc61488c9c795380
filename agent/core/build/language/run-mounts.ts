import { parseByteSize } from '#proto/base/bytes.ts';

/** A `--mount` of a RUN instruction. Paths and ids are not expanded yet. */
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
      readonly owner: { readonly uid: number; readonly gid: number };
      readonly mode: number;
    }
  | { readonly type: 'tmpfs'; readonly target: string; readonly sizeBytes?: number }
  | SecretMount
  | SshMount;

interface ClientMount {
  readonly id: string;
  /** Whether the step fails if the client does not provide the secret or SSH agent. */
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
type Type = (typeof TYPES)[number];

const COMMON = ['type', 'target', 'dst', 'destination'];
const KEYS: Readonly<Record<Type, readonly string[]>> = {
  bind: ['from', 'source', 'src', 'rw', 'readwrite', 'ro', 'readonly'],
  cache: [
    'id',
    'from',
    'source',
    'src',
    'sharing',
    'rw',
    'readwrite',
    'ro',
    'readonly',
    'mode',
    'uid',
    'gid',
  ],
  tmpfs: ['size'],
  secret: ['id', 'source', 'src', 'env', 'required', 'mode', 'uid', 'gid'],
  ssh: ['id', 'required', 'mode', 'uid', 'gid'],
};

/** Where BuildKit puts secrets and agents without a target. */
const SECRETS_FOLDER = '/run/secrets/';
const AGENT = '/run/buildkit/ssh_agent.';
const CACHE_MODE = 0o755;
const SECRET_MODE = 0o400;
const AGENT_MODE = 0o600;

/** An invalid `--mount`. BuildKit reports it without the prefix "dockerfile parse error on line N". */
export class MountError extends Error {}

/** Parses the value of `--mount`. `index` numbers the default socket path of an ssh mount. Throws MountError. */
export function parseRunMount(text: string, index: number): RunMount {
  try {
    return mountOf(text, index);
  } catch (error) {
    throw new MountError((error as Error).message, { cause: error });
  }
}

function mountOf(text: string, index: number): RunMount {
  const options = optionsOf(text);
  const type = options.text('type') ?? 'bind';
  if (!isType(type)) throw new Error(`unsupported mount type ${JSON.stringify(type)}`);
  options.allow([...COMMON, ...KEYS[type]], type);
  const target = options.text('target', 'dst', 'destination');
  switch (type) {
    case 'bind':
    case 'cache':
      return sourceMount(type, options, required(target, type));
    case 'tmpfs':
      return { type, target: required(target, type), ...sizeOf(options.text('size')) };
    case 'secret':
      return secretMount(options, target);
    case 'ssh':
      return { type, ...clientMount(options, 'default', AGENT_MODE), target: target ?? `${AGENT}${index}` };
  }
}

function sizeOf(text: string | undefined): { readonly sizeBytes?: number } {
  if (text === undefined) return {};
  const sizeBytes = parseByteSize(text);
  if (sizeBytes === undefined) throw new Error(`invalid size ${JSON.stringify(text)} of a tmpfs mount`);
  return { sizeBytes };
}

function isType(text: string): text is Type {
  return TYPES.some((type) => type === text);
}

function required(target: string | undefined, type: string): string {
  if (target !== undefined && target !== '') return target;
  throw new Error(`invalid mount: ${type} mounts need a target`);
}

function sourceMount(type: 'bind' | 'cache', options: Options, target: string): RunMount {
  const from = options.text('from');
  const isReadOnly = options.flag('ro', 'readonly');
  const isWritable = options.flag('rw', 'readwrite');
  const base = { target, source: options.text('source', 'src') ?? '', ...(from !== undefined && { from }) };
  if (type === 'bind') return { type, ...base, writable: isWritable ?? isReadOnly === false };
  const sharing = options.text('sharing') ?? 'shared';
  if (sharing !== 'shared' && sharing !== 'private' && sharing !== 'locked')
    throw new Error(`unsupported sharing value ${JSON.stringify(sharing)}`);
  return {
    type,
    ...base,
    id: options.text('id') ?? target,
    sharing,
    writable: !(isReadOnly ?? isWritable === false),
    owner: { uid: options.number('uid', 10) ?? 0, gid: options.number('gid', 10) ?? 0 },
    mode: options.number('mode', 8) ?? CACHE_MODE,
  };
}

function secretMount(options: Options, target: string | undefined): SecretMount {
  const env = options.text('env');
  const id = options.text('id') ?? (target === undefined ? env : target.split('/').at(-1));
  if (id === undefined || id === '') throw new Error('one of source, target required');
  const path = target ?? (env === undefined ? `${SECRETS_FOLDER}${id}` : undefined);
  return {
    type: 'secret',
    ...clientMount(options, id, SECRET_MODE),
    ...(env !== undefined && { env }),
    ...(path !== undefined && { target: path.startsWith('/') ? path : `${SECRETS_FOLDER}${path}` }),
  };
}

function clientMount(options: Options, id: string, mode: number): ClientMount {
  return {
    id: options.text('id', 'source', 'src') ?? id,
    required: options.flag('required') ?? false,
    uid: options.number('uid', 10) ?? 0,
    gid: options.number('gid', 10) ?? 0,
    mode: options.number('mode', 8) ?? mode,
  };
}

interface Options {
  text(...names: readonly string[]): string | undefined;
  flag(...names: readonly string[]): boolean | undefined;
  number(name: string, radix: 8 | 10): number | undefined;
  /** Throws an Error if another option was given. */
  allow(names: readonly string[], type: string): void;
}

/** Parses `key=value,key,…`. A key without a value is true. */
function optionsOf(text: string): Options {
  const given = new Map(
    text.split(',').map((field) => {
      const equals = field.indexOf('=');
      const key = (equals < 0 ? field : field.slice(0, equals)).trim().toLowerCase();
      return [key, equals < 0 ? undefined : field.slice(equals + 1)] as const;
    }),
  );
  const nameIn = (names: readonly string[]): string | undefined => names.find((name) => given.has(name));
  return {
    text(...names) {
      const name = nameIn(names);
      const value = name === undefined ? undefined : given.get(name);
      if (name !== undefined && value === undefined)
        throw new Error(`invalid field '${name}' must be a key=value pair`);
      return value;
    },
    flag(...names) {
      const name = nameIn(names);
      if (name === undefined) return undefined;
      const value = (given.get(name) ?? 'true').toLowerCase();
      if (['true', '1', 't'].includes(value)) return true;
      if (['false', '0', 'f'].includes(value)) return false;
      throw new Error(`invalid value for ${name}: ${value}`);
    },
    number(name, radix) {
      const value = given.get(name);
      if (value === undefined) return undefined;
      const pattern = radix === 8 ? /^[0-7]{1,5}$/ : /^\d{1,10}$/;
      if (!pattern.test(value)) throw new Error(`invalid value ${value} for ${name}`);
      return Number.parseInt(value, radix);
    },
    allow(names, type) {
      const other = [...given.keys()].find((key) => !names.includes(key));
      if (other !== undefined)
        throw new Error(`unexpected key '${other}' in '${text}' for a mount of type ${type}`);
    },
  };
}

import { InvalidArgumentError } from 'commander';
import { parseBytes, parseFields, parseFileMode } from '../../option-values.ts';

type Mount = Record<string, unknown>;

/** Returns the part of a mount that one field of `--mount` sets. */
type Setter = (value: string) => Mount;

const text =
  (key: string): Setter =>
  (value) => ({ [key]: value });
const flag =
  (key: string): Setter =>
  (value) => ({ [key]: isTrue(value) });
const within =
  (options: string, setter: Setter): Setter =>
  (value) => ({ [options]: setter(value) });

function isTrue(value: string): boolean {
  if (['', 'true', '1'].includes(value)) return true;
  if (['false', '0'].includes(value)) return false;
  throw new InvalidArgumentError(`${value}: true or false is expected.`);
}

const RECURSIVE: Readonly<Record<string, Mount>> = {
  enabled: {},
  disabled: { NonRecursive: true },
  writable: { ReadOnlyNonRecursive: true },
  readonly: { ReadOnlyForceRecursive: true },
};

const bindRecursive: Setter = (value) => {
  const found = RECURSIVE[value];
  if (found !== undefined) return found;
  throw new InvalidArgumentError(
    `invalid value for bind-recursive: ${value} (must be "enabled", "disabled", "writable", or "readonly")`,
  );
};

const pairIn =
  (key: string): Setter =>
  (value) => {
    const [name = '', ...rest] = value.split('=');
    return { [key]: { [name]: rest.join('=') } };
  };

const FIELDS: Readonly<Record<string, Setter>> = {
  type: text('Type'),
  source: text('Source'),
  src: text('Source'),
  target: text('Target'),
  destination: text('Target'),
  dst: text('Target'),
  readonly: flag('ReadOnly'),
  ro: flag('ReadOnly'),
  consistency: text('Consistency'),
  'bind-propagation': within('BindOptions', text('Propagation')),
  'bind-recursive': within('BindOptions', bindRecursive),
  'bind-create-src': within('BindOptions', flag('CreateMountpoint')),
  'volume-nocopy': within('VolumeOptions', flag('NoCopy')),
  'volume-subpath': within('VolumeOptions', text('Subpath')),
  'volume-label': within('VolumeOptions', pairIn('Labels')),
  'volume-driver': within('VolumeOptions', within('DriverConfig', text('Name'))),
  'volume-opt': within('VolumeOptions', within('DriverConfig', pairIn('Options'))),
  'image-subpath': within('ImageOptions', text('Subpath')),
  'tmpfs-size': within('TmpfsOptions', (value) => ({ SizeBytes: parseBytes(value) })),
  'tmpfs-mode': within('TmpfsOptions', (value) => ({ Mode: parseFileMode(value) })),
};

/** Converts `--mount type=…,source=…,target=…` to a mount of the Engine API. Volumes are the default type. */
export function mountOf(option: string): Mount {
  let mount: Mount = { Type: 'volume' };
  for (const [key, value] of parseFields(option)) {
    const setter = FIELDS[key.toLowerCase()];
    if (setter === undefined)
      throw new InvalidArgumentError(`unexpected key '${key}' in '${key}=${value}' of --mount ${option}`);
    mount = merged(mount, setter(value));
  }
  if (!mount['Target']) throw new InvalidArgumentError(`--mount ${option}: target is required`);
  return mount;
}

/** Merges nested objects, so that several fields can set parts of the same options. */
function merged(one: Mount, other: Mount): Mount {
  const both = { ...one };
  for (const [key, value] of Object.entries(other)) {
    const before = both[key];
    both[key] = isObject(before) && isObject(value) ? merged(before, value) : value;
  }
  return both;
}

function isObject(value: unknown): value is Mount {
  return typeof value === 'object' && value !== null;
}

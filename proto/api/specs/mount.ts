import { invalid } from '../../base/errors.ts';
import type { Mount, MountType } from '../../types/specs.ts';
import {
  booleanField,
  countField,
  flagObject,
  integerField,
  listField,
  objectField,
  type RequiredField,
  textField,
  textListField,
  textMapField,
  withDefault,
} from './fields.ts';

type Options<Key extends keyof Mount> = NonNullable<Mount[Key]>;

const MOUNT_TYPES: readonly MountType[] = ['bind', 'volume', 'tmpfs', 'image', 'cluster', 'npipe'];

const mountType: RequiredField<MountType> = {
  decode(json, path) {
    const given = textField.decode(json, path) ?? 'bind';
    const type = MOUNT_TYPES.find((each) => each === given);
    if (type !== undefined) return type;
    throw invalid(`invalid MountType: "${given}"`);
  },
  encode: (type) => type,
};

const bind = objectField<Options<'bind'>>({
  propagation: ['Propagation', textField],
  nonRecursive: ['NonRecursive', booleanField],
  createMountpoint: ['CreateMountpoint', booleanField],
  readOnlyNonRecursive: ['ReadOnlyNonRecursive', booleanField],
  readOnlyForceRecursive: ['ReadOnlyForceRecursive', booleanField],
});

const volume = objectField<Options<'volume'>>({
  noCopy: ['NoCopy', booleanField],
  labels: ['Labels', textMapField],
  subpath: ['Subpath', textField],
  driver: [
    'DriverConfig',
    objectField<NonNullable<Options<'volume'>['driver']>>({
      name: ['Name', textField],
      options: ['Options', textMapField],
    }),
  ],
});

/** Converts an item of `Mounts`. */
export const mount = objectField<Mount>({
  type: ['Type', mountType],
  source: ['Source', textField],
  target: ['Target', withDefault(textField, '')],
  readOnly: ['ReadOnly', booleanField],
  consistency: ['Consistency', textField],
  bind: ['BindOptions', bind],
  volume: ['VolumeOptions', volume],
  tmpfs: [
    'TmpfsOptions',
    objectField<Options<'tmpfs'>>({
      sizeBytes: ['SizeBytes', integerField],
      mode: ['Mode', countField],
      options: ['Options', listField(textListField)],
    }),
  ],
  image: ['ImageOptions', objectField<Options<'image'>>({ subpath: ['Subpath', textField] })],
  clusterOptions: ['ClusterOptions', flagObject],
});

import { below } from '#deploy/package/manual/api-inputs.ts';
import { MIB, type Probe } from './effect.ts';
import { HOST_FOLDER } from './lab.ts';

const bind = (Target: string, BindOptions: object, ReadOnly = false): object => ({
  ...{ Type: 'bind', Source: HOST_FOLDER },
  ...{ Target, BindOptions, ReadOnly },
});

function probe(inputs: string, Mounts: readonly object[], script: string, prints: RegExp): Probe {
  return { inputs: below('Mounts.', inputs), body: { Mounts }, script, prints };
}

const PROPAGATIONS = ['private', 'rprivate', 'shared', 'rshared', 'slave', 'rslave'];

/** The field `Mounts`, which containers and services share. */
export const MOUNT_PROBES: readonly Probe[] = [
  probe(
    'Type=bind Source Target ReadOnly BindOptions.{NonRecursive,ReadOnlyNonRecursive,ReadOnlyForceRecursive}',
    [
      bind('/flat', { NonRecursive: true }),
      bind('/top', { ReadOnlyNonRecursive: true }, true),
      bind('/all', { ReadOnlyForceRecursive: true }, true),
    ],
    'cat /flat/file; ls /flat/inner; for f in /top /top/inner /all/inner; do touch $f/file 2>&- && echo $f; done',
    /^of the host\n\/top\/inner$/,
  ),
  probe(
    `BindOptions.Propagation={${PROPAGATIONS.join()}}`,
    PROPAGATIONS.map((Propagation) => bind(`/m/${Propagation}`, { Propagation })),
    `for m in ${PROPAGATIONS.join(' ')}; do awk "\\$5 == \\"/m/$m\\" {print \\$7}" /proc/self/mountinfo; done`,
    /^-\n-\nshared:\d+\nshared:\d+\nmaster:\d+\nmaster:\d+$/,
  ),
  probe(
    'BindOptions.CreateMountpoint',
    [{ ...bind('/m', { CreateMountpoint: true }), Source: `${HOST_FOLDER}/new` }],
    'rmdir /m 2>&1',
    /busy/,
  ),
  probe(
    'Type=volume VolumeOptions.{NoCopy,Subpath,DriverConfig.Options}',
    [
      { Type: 'volume', Target: '/data', VolumeOptions: { NoCopy: true } },
      {
        ...{ Type: 'volume', Source: 'of-host', Target: '/part' },
        VolumeOptions: {
          Subpath: 'part',
          DriverConfig: { Options: { type: 'none', o: 'bind', device: HOST_FOLDER } },
        },
      },
    ],
    'ls /data; cat /part/file',
    /^of the part$/,
  ),
  probe(
    'Type=image ImageOptions.Subpath',
    [{ Type: 'image', Source: 'box', Target: '/m', ImageOptions: { Subpath: 'data' } }],
    'ls /m',
    /^from-image$/,
  ),
  probe(
    'Type=tmpfs TmpfsOptions.{SizeBytes,Mode,Options}',
    [{ Type: 'tmpfs', Target: '/m', TmpfsOptions: { SizeBytes: 8 * MIB, Mode: 0o750, Options: [['exec']] } }],
    'cp /bin/busybox /m/stat && /m/stat -c %a /m; grep " /m " /proc/mounts',
    /^750\ntmpfs .*size=8192k/,
  ),
];

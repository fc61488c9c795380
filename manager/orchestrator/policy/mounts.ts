import { exceptionOf, normalPath, READ_ONLY } from '#proto/types/access/exceptions.ts';
import type { Mount, MountType } from '#proto/types/specs.ts';
import {
  allowed,
  exceptionsOf,
  type Finding,
  list,
  needs,
  object,
  type Rule,
  rule,
  type Subject,
  unprivileged,
} from './rules.ts';
import { VOLUME_LABELS } from './settings.ts';

type Options<Key extends keyof Mount> = NonNullable<Mount[Key]>;

/** Many Compose files mount the node's time zone. */
const TIME_ZONE = '/etc/localtime';

/**
 * A bind needs an exception for exactly its path. The runtime follows symbolic links in the source, so a path below a
 * granted one could be a link that a task has made.
 */
function bindFindings({ source = '', readOnly, bind }: Mount, subject: Subject): Finding[] {
  const path = normalPath(source);
  const found = `a bind mount of ${source}`;
  const writable = path && exceptionOf('bind', path);
  if (!writable) return [{ found, advice: 'write an absolute path without "..", ":" and templates' }];
  if (!readOnly || bind?.readOnlyNonRecursive) return [needs(found, 'bind', path)];
  const isCovered = path === TIME_ZONE || exceptionsOf(subject).includes(writable);
  return isCovered ? [] : [needs(found, 'bind', path + READ_ONLY)];
}

const SOURCES: Readonly<Record<MountType, (mount: Mount, subject: Subject) => Finding[]>> = {
  bind: bindFindings,
  volume: () => [],
  tmpfs: () => [],
  // The owner of an image can be checked only if all tasks have the same one.
  image: ({ source = '' }) =>
    source.includes('{{') ? [{ found: 'a template in the name of an image' }] : [],
  cluster: () => [{ found: 'a cluster volume' }],
  npipe: () => [{ found: 'a named pipe' }],
};

const driver = object<NonNullable<Options<'volume'>['driver']>>(
  { name: allowed, options: allowed },
  rule('`local` without options; else `volume-driver`', ({ name, options = {} }) => {
    if (name && name !== 'local') return [needs(`the volume driver ${name}`, 'volume-driver', name)];
    const keys = Object.keys(options);
    return keys.length === 0 ? [] : [needs(`the options ${keys.join(', ')}`, 'volume-driver', 'local')];
  }),
);

export const MOUNT: Rule<Mount> = object<Mount>(
  {
    type: allowed,
    source: allowed,
    target: allowed,
    readOnly: allowed,
    consistency: allowed,
    bind: object<Options<'bind'>>({
      propagation: unprivileged('private or slave', (mode) => /^(r?private|r?slave)?$/.test(mode)),
      nonRecursive: allowed,
      createMountpoint: allowed,
      readOnlyNonRecursive: allowed,
      readOnlyForceRecursive: allowed,
    }),
    // Nodes open a subpath beneath its volume or image, and refuse links that lead out.
    volume: object<Options<'volume'>>({ noCopy: allowed, labels: VOLUME_LABELS, subpath: allowed, driver }),
    // The only options are `exec` and `noexec`.
    tmpfs: object<Options<'tmpfs'>>({ sizeBytes: allowed, mode: allowed, options: list(allowed) }),
    image: object<Options<'image'>>({ subpath: allowed }),
    clusterOptions: allowed,
  },
  rule(
    `volumes and images of the project, tmpfs, and \`${TIME_ZONE}\` read-only; other paths need \`bind\``,
    (mount, subject) => SOURCES[mount.type](mount, subject),
  ),
);

import { isEmptyJson } from '#proto/api/specs/fields.ts';
import type { Mount } from '#proto/types/specs.ts';
import { type Compose, given, type Report } from '../../cli/compose/json.ts';
import type { Keys } from './stack-names.ts';

/** Converts a mount to an item of `volumes`. Returns nothing for a type that stack files do not have. */
export function composeMount(mount: Mount, volumes: Keys, report: Report): Compose[] {
  const { type, source, target, readOnly, consistency } = mount;
  if (type !== 'bind' && type !== 'volume' && type !== 'tmpfs') {
    report(
      `the ${type} mount at ${target}: it is left out, because Shoal's stacks have no mounts of this type`,
    );
    return [];
  }
  const { propagation, ...bindRest } = mount.bind ?? {};
  const { sizeBytes, ...tmpfsRest } = mount.tmpfs ?? {};
  for (const [option, value] of Object.entries({ ...bindRest, ...tmpfsRest }))
    if (!isEmptyJson(value)) report(`${option} of the mount at ${target}: stack files have no key for it`);
  const item = {
    type,
    source: type === 'volume' ? volumes.get(source ?? '') : source,
    target,
    read_only: readOnly,
    consistency,
    bind: given({ propagation }),
    volume: given({ nocopy: mount.volume?.noCopy, subpath: mount.volume?.subpath }),
    tmpfs: given({ size: sizeBytes }),
  };
  return [given(item) ?? {}];
}

import type { ServiceId } from '#proto/types/ids.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';
import { namedMountsOf } from '#proto/types/volumes/rules.ts';

type VolumeMount = Mount & { readonly source: string };

/** Returns the mounts of named volumes, with the names that they have in the service's first slot. */
export function volumeMountsOf({ name, labels = {}, task }: ServiceSpec): VolumeMount[] {
  const plain = (task.container.mounts ?? []).filter(
    (mount): mount is VolumeMount =>
      mount.type === 'volume' && Boolean(mount.source) && !mount.source?.includes('{{'),
  );
  const revision = { serviceId: name as ServiceId, serviceName: name, serviceLabels: labels, task };
  const expanded = namedMountsOf(revision, 1).filter(
    ({ source }) => !plain.some((each) => each.source === source),
  );
  return [...plain, ...expanded];
}

import { dataMountsOf } from '#proto/types/dangers.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';
import { namedMountsOf } from '#proto/types/volumes/rules.ts';
import type { StoreView } from '../../store/view.ts';
import { presentSpecsOf } from './request.ts';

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

/** Whether a node has reported a volume of this name. */
export function hasVolume({ volumes }: StoreView, name: string): boolean {
  const volume = volumes.get(name);
  return (
    volume?.data?.nodeId !== undefined || volume?.copies.some(({ folder }) => folder !== undefined) === true
  );
}

/** Returns the data of a spec to which no service of its stack writes yet. */
export function newDataOf(view: StoreView, stack: string, spec: ServiceSpec): Mount[] {
  const written = new Set(
    presentSpecsOf(view, stack, [spec])
      .flatMap(dataMountsOf)
      .map(({ source }) => source),
  );
  return dataMountsOf(spec).filter(({ source }) => !written.has(source));
}

export function mountName({ type, source }: Mount): string {
  return `${type === 'volume' ? 'volume' : 'host path'} ${source}`;
}

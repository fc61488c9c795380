import type { ServiceJson } from '#proto/api/docker.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { type NamedMount, namedMountsOf } from '#proto/types/volumes/rules.ts';

/** Returns the names of the volumes that managers follow for a service: those of its only replica, or with the slot in the name. */
export function followedVolumesOf(service: ServiceJson): string[] {
  const replicas = service.Spec.Mode.Replicated?.Replicas ?? 0;
  const slots = Array.from({ length: replicas }, (_, index) => index + 1);
  const mountsOf = mountsBySlot(service);
  const isShared = ({ source }: NamedMount, slot: number): boolean =>
    replicas > 1 && mountsOf(slot + 1).some((other) => other.source === source);
  return slots.flatMap((slot) =>
    mountsOf(slot)
      .filter((mount) => volumeSettingsOf(mount.volume ?? {}).follows && !isShared(mount, slot))
      .map(({ source }) => source),
  );
}

function mountsBySlot({ ID, Spec }: ServiceJson): (slot: number) => NamedMount[] {
  const { name, labels = {}, task } = decodeBody(serviceSpec, Spec);
  return (slot) =>
    namedMountsOf({ serviceId: ID as ServiceId, serviceName: name, serviceLabels: labels, task }, slot);
}

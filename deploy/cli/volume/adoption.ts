import type { ServiceJson } from '#proto/api/docker.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { NamedMount } from '#proto/types/volumes/rules.ts';
import { namedMountsOf } from '#proto/types/volumes/rules.ts';
import type { Finding } from '../findings/finding.ts';

const { label } = INHERITED_SETTINGS.onNodeLoss;

/**
 * Returns a warning that lists the volumes which start empty if their node is lost, only because their services are older
 * than 0.4.0. Before the upgrade, managers know no volumes, so these are found in the specs of the services.
 */
export function checkAdoption(volumes: readonly VolumeView[], services: readonly ServiceJson[]): Finding[] {
  const adopted = volumes
    .filter(
      ({ OnNodeLoss, Settings, Users }) =>
        OnNodeLoss === 'empty' && Settings[label] === undefined && Users.length > 0,
    )
    .map(({ Name, Users }) => `${Name} (${Users.map(({ Service }) => Service).join(', ')})`);
  const known = new Set(volumes.map(({ Name }) => Name));
  const upcoming = services.flatMap((service) =>
    followedVolumesOf(service)
      .filter((name) => !known.has(name))
      .map((name) => `${name} (${service.Spec.Name})`),
  );
  return [
    ...warningFor(
      upcoming,
      'will be adopted where their tasks run when all managers have 0.4.0',
      'after the upgrade, ',
    ),
    ...warningFor(adopted, 'were adopted at the upgrade', ''),
  ];
}

function warningFor(names: readonly string[], what: string, when: string): Finding[] {
  if (names.length === 0) return [];
  return [
    {
      level: 'warning',
      what: `these volumes ${what}; they move with a drain, but without a backup they start empty if their node is lost: ${names.join(', ')}`,
      advice: `${when}let tasks wait for their data: shoal swarm update --label-add ${label}=wait, or give single volumes this label`,
    },
  ];
}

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

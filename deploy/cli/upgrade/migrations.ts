import type { ServiceJson } from '#proto/api/docker.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { CLUSTER_DOMAIN } from '#proto/types/access/image-names.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { settingsOf, volumeSettingsOf } from '#proto/types/settings/read.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { isJob, type Mount, type ServiceSpec } from '#proto/types/specs.ts';
import { stackOf } from '#proto/types/stacks.ts';
import type { Finding } from '../findings/finding.ts';

const { label } = INHERITED_SETTINGS.onNodeLoss;

/** Returns the volumes and services for which the previous release keeps an older rule that this one drops. */
export function migrationRisks(services: readonly ServiceJson[], volumes: readonly VolumeView[]): Finding[] {
  const adopted = volumes
    .filter(({ OnNodeLoss, Settings }) => OnNodeLoss === 'empty' && Settings[label] === undefined)
    .map(({ Name }) => Name);
  const specs = services.map(({ Spec }) => decodeBody(serviceSpec, Spec));
  const restarted = specs.filter(mayLoseRestarts).map(({ name }) => name);
  return [
    ...warningFor(
      adopted,
      'if their node is lost, the tasks of these volumes will wait for their data instead of starting empty',
      `to start empty as before, give a volume the label ${label}=empty`,
    ),
    ...warningFor(
      restarted,
      'after their next "shoal deploy", these services will be restarted only if they listen on a port, or their file has "restart"',
      'for a service that must keep running, such as a queue worker, write "restart: always"',
    ),
    ...warningFor(
      specs.filter(hasProjectFiles).map(({ name }) => name),
      'if their files have not changed since 0.5.0 sent or built them, the next "shoal deploy" may restart these services once, and run their jobs again',
      'read "shoal stack plan" before that deployment',
    ),
  ];
}

function mayLoseRestarts(spec: ServiceSpec): boolean {
  const isServer = Boolean(
    spec.endpoint?.ports?.length || settingsOf(spec).loopbackPorts || routesOf(spec).length,
  );
  return (
    stackOf(spec.labels) !== undefined && !isServer && !isJob(spec.mode) && spec.task.restart === undefined
  );
}

/** Compose names a built image `STACK-SERVICE`, unless the file gives a name. */
function hasProjectFiles({ labels, task: { container } }: ServiceSpec): boolean {
  const isBuilt = [`${CLUSTER_DOMAIN}/`, `${stackOf(labels)}-`].some((start) =>
    container.image.startsWith(start),
  );
  const isSent = ({ type, volume }: Mount): boolean =>
    type === 'image' || Boolean(volumeSettingsOf(volume).filesImage);
  return isBuilt || (container.mounts ?? []).some(isSent);
}

function warningFor(names: readonly string[], what: string, advice: string): Finding[] {
  return names.length === 0 ? [] : [{ level: 'warning', what: `${what}: ${names.join(', ')}`, advice }];
}

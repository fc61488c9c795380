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
  const restarted = specs.filter(mayGetRunOnce).map(({ name }) => name);
  return [
    ...warningFor(
      adopted,
      'if their node is lost, the tasks of these volumes will wait for their data instead of starting empty',
      `to start empty as before, give a volume the label ${label}=empty`,
    ),
    ...warningFor(
      restarted,
      'after their next "shoal deploy", these services will not be restarted after exit code 0, unless their file has "restart" or "deploy"',
      'if a service relies on these restarts, such as a worker with a time limit, write "restart: always"',
    ),
    ...warningFor(
      specs.filter(hasProjectFiles).map(({ name }) => name),
      'if their files have not changed since 0.5.0 sent or built them, the next "shoal deploy" may restart these services once, and run their jobs again',
      'read "shoal stack plan" before that deployment',
    ),
  ];
}

function mayGetRunOnce(spec: ServiceSpec): boolean {
  const { runsOnce, loopbackPorts } = settingsOf(spec);
  const isServer = Boolean(spec.endpoint?.ports?.length || loopbackPorts || routesOf(spec).length);
  const hasOwnRule = runsOnce || isJob(spec.mode) || spec.task.restart !== undefined;
  return stackOf(spec.labels) !== undefined && !isServer && !hasOwnRule;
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

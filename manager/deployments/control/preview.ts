import { ADMINISTRATOR } from '#proto/http/access.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { isPreviewHost, type Preview, sharedPrefixOf } from '#proto/types/previews.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { powersOverNode } from '../../orchestrator/policy/grants.ts';
import type { RowKind } from '../../projects/names.ts';
import { namedReferencesOf } from '../../projects/references.ts';
import { checkPreviewSecrets } from './preview-secrets.ts';
import type { StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

/* Keeps a preview from the data and networks of other stacks, also if an administrator deploys it. */

/** A preview's data is not worth a backup or a second copy, whatever the swarm's defaults are. */
export const UNPROTECTED_VOLUME = {
  [VOLUME_SETTINGS.backupSchedule.label]: 'never',
  [VOLUME_SETTINGS.standbyEveryMs.label]: 'never',
  [VOLUME_SETTINGS.onNodeLoss.label]: 'wait',
};
const DROPPED_LABEL = /^shoal\.(backup\.|volume\.(on-node-loss|database))/;
const TIME_ZONE_FILES = ['/etc/localtime', '/etc/timezone'];
const REMEDY = 'change that in compose.preview.yaml';

/** Returns the specs of a preview without backups, and reports what reaches outside it. */
export function asPreview(
  draft: StackDraft,
  request: StackRequest,
  specs: readonly ServiceSpec[],
): ServiceSpec[] {
  const { preview } = request;
  if (preview === undefined) return [...specs];
  const { findings } = draft;
  const isolated = specs.map(withoutBackups);
  for (const kind of ['networks', 'secrets', 'configs'] as const)
    for (const { name } of request[kind].filter((each) => !isOwnName(draft, each.name)))
      findings.add(
        { key: kind },
        `expected a name that begins with ${draft.stack}_ in a preview, found ${name}`,
      );
  for (const { name, driver = 'overlay' } of request.networks)
    if (driver !== 'overlay')
      findings.add({ key: 'networks' }, `a preview cannot have the ${driver} network ${name}: ${REMEDY}`);
  for (const spec of isolated)
    for (const [key, found] of Object.entries(outsideUsesOf(draft, { ...request, preview }, spec)))
      for (const each of found)
        findings.add({ service: spec.name, key }, `a preview cannot have ${each}: ${REMEDY}`);
  checkPreviewSecrets(draft, { ...request, preview }, isolated);
  return isolated;
}

function withoutBackups(spec: ServiceSpec): ServiceSpec {
  const { container } = spec.task;
  const mounts = container.mounts?.map((mount) => {
    if (mount.type !== 'volume' || !mount.source) return mount;
    const labels = Object.entries(mount.volume?.labels ?? {}).filter(([label]) => !DROPPED_LABEL.test(label));
    return {
      ...mount,
      volume: { ...mount.volume, labels: { ...Object.fromEntries(labels), ...UNPROTECTED_VOLUME } },
    };
  });
  return mounts ? { ...spec, task: { ...spec.task, container: { ...container, mounts } } } : spec;
}

function isOwnName({ stack }: StackDraft, name: string): boolean {
  return name.startsWith(`${stack}_`);
}

/** Returns what a service would share with others, by the key in the Compose file. */
function outsideUsesOf(
  draft: StackDraft,
  request: StackRequest & { readonly preview: Preview },
  spec: ServiceSpec,
): Record<string, string[]> {
  const { view, stack } = draft;
  const { container, networks = [] } = spec.task;
  const { joins, apiRole, reachesMetadata, loopbackPorts = [] } = settingsOf(spec);
  const isDeclared = (kind: RowKind, name: string): boolean =>
    request[`${kind}s`].some((each) => each.name === name);
  const files = (kind: 'secret' | 'config'): string[] =>
    [
      ...(container[`${kind}s`] ?? []).map(({ name }) => [name]),
      ...namedReferencesOf(spec).flatMap((each) => (each.kind === kind ? [each.fullNames] : [])),
    ]
      .filter(
        (names) =>
          !names.some((name) => isDeclared(kind, name) || name.startsWith(sharedPrefixOf(request.preview))),
      )
      .map((names) => `the ${kind} ${names.at(-1)} of the cluster`);
  const domain = view.projects.get(request.project ?? DEFAULT_PROJECT)?.previewDomain ?? '';
  return {
    volumes: (container.mounts ?? []).flatMap((mount) => outsideMountOf(draft, mount) ?? []),
    networks: networks
      .map(({ target }) => view.networks.get(target as NetworkId)?.spec.name ?? target)
      .filter((name) => name !== 'none' && !isDeclared('network', name))
      .map((name) => `the network ${name}`),
    secrets: files('secret'),
    configs: files('config'),
    ports: (spec.endpoint?.ports?.length ?? 0) + loopbackPorts.length > 0 ? ['published ports'] : [],
    labels: [
      ...routesOf(spec)
        .flatMap(({ hosts }) => hosts)
        .filter((host) => !isPreviewHost(host, stack, domain))
        .map((host) => `the host ${host}`),
      ...(apiRole === undefined ? [] : [`a socket of the API (${SERVICE_SETTINGS.apiRole.label})`]),
      ...(reachesMetadata ? [`the cloud's metadata (${SERVICE_SETTINGS.reachesMetadata.label})`] : []),
      ...(joins && !isDeclared('service', `${stack}_${joins.service}`)
        ? [`the namespaces of ${joins.service}`]
        : []),
    ],
    privileged: powersOverNode(view, spec, ADMINISTRATOR).map(
      ({ field, found }) => `${found} as ${field}, which gives it the node`,
    ),
  };
}

function outsideMountOf(draft: StackDraft, { type, source, readOnly, volume }: Mount): string | undefined {
  if (type === 'bind')
    return readOnly && TIME_ZONE_FILES.includes(source ?? '') ? undefined : `the node's path ${source}`;
  if (type !== 'volume') return undefined;
  const { name: driver = 'local', options = {} } = volume?.driver ?? {};
  if (driver !== 'local' || Object.keys(options).length > 0)
    return `the volume ${source ?? ''} with a driver or its options`;
  if (!source) return undefined;
  const isDeclared = volume?.labels?.[STACK_LABEL] === draft.stack;
  return isDeclared && isOwnName(draft, source) ? undefined : `the external volume ${source}`;
}

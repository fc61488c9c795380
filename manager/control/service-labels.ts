import { invalid, ShoalError } from '#proto/base/errors.ts';
import { SOCKET_LINKS } from '#proto/types/access/task-socket.ts';
import { invalidRoutesOf, routesOf } from '#proto/types/ingress/labels.ts';
import { checkSettings, nameProblem } from '#proto/types/settings/check.ts';
import { ROUTE_SETTINGS, routeLabel } from '#proto/types/settings/http-table.ts';
import { REACH_SETTINGS } from '#proto/types/settings/reach-table.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { RESTORE_TEST_SETTINGS } from '#proto/types/settings/restore-test-table.ts';
import type { Setting } from '#proto/types/settings/setting.ts';
import { SERVICE_SETTINGS, SETTINGS } from '#proto/types/settings/table.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { stackOf } from '#proto/types/stacks.ts';
import { getsRequests, targetsOf } from '../orchestrator/autoscale/settings.ts';
import { parseSchedule } from '../orchestrator/schedules/settings.ts';
import { parseBackupSchedule } from '../orchestrator/volumes/operations/backup-schedule.ts';

/**
 * Unknown or misplaced labels with these prefixes are refused; other labels only cause a warning. A warning is not enough
 * here: `docker stack deploy` hides it for new services.
 */
const STRICT_NAMES =
  /^shoal\.((network|placement|update|autoscale)\.|schedule|depends-on|(https?|api|join|hook|restore-test)(\.|$))/;

const NEED_REQUESTS = [
  'canaryPercent',
  'canaryHeader',
  'canaryServerErrorsMax',
  'canaryLatencyFactorMax',
  'requestsTarget',
  'idleMs',
] as const;

/** Throws INVALID_ARGUMENT or NOT_IMPLEMENTED for settings that are invalid, or that do not fit the rest of the spec. */
export function checkServiceLabels(spec: ServiceSpec): void {
  const { labels = {} } = spec;
  checkNames('service', labels);
  if (labels[SERVICE_SETTINGS.concurrency.label] === 'allow')
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      `label ${SERVICE_SETTINGS.concurrency.label}=allow: not implemented, because a service has one run of its job at a time: use forbid or replace, or several services`,
    );
  checkSettings('service', labels);
  for (const setting of SETTINGS) if (setting.label in labels) checkRequirements(spec, setting);
  const [route] = invalidRoutesOf(spec);
  if (route !== undefined) throw invalid(route.problem);
  for (const { name } of routesOf(spec))
    checkRequirements(spec, { ...ROUTE_SETTINGS.hosts, label: routeLabel(name, ROUTE_SETTINGS.hosts.label) });
  checkBalancing(spec);
  checkReferences(spec);
  checkRestartWith(spec);
  checkAutoscaling(spec);
  checkSteering(spec);
  checkSocket(spec);
  checkJoin(spec);
  checkReach(spec);
  parseSchedule(spec);
  checkRestoreTest(spec);
}

export function checkContainerLabels({ task }: ServiceSpec): void {
  checkNames('container', task.container.labels);
}

/** Grants belong to a network namespace, so they would have no effect on a task that has none of its own. */
function checkReach(spec: ServiceSpec): void {
  const { joins, joinedNamespaces } = settingsOf(spec);
  const setting = Object.values(REACH_SETTINGS).find(({ label }) => label in (spec.labels ?? {}));
  if (setting && joins && joinedNamespaces.includes('network'))
    throw refusal(spec, setting, `belongs on service ${joins.service}, whose network this one uses`);
}

function checkRestoreTest(spec: ServiceSpec): void {
  const { labels = {} } = spec;
  parseBackupSchedule(labels, RESTORE_TEST_SETTINGS.testSchedule.label);
  const setting = Object.values(RESTORE_TEST_SETTINGS).find(({ label }) => label in labels);
  if (setting && stackOf(labels) === undefined) throw refusal(spec, setting, 'needs a service of a stack');
}

function checkNames(kind: 'service' | 'container', labels: LabelMap = {}): void {
  for (const name of Object.keys(labels)) {
    const problem = STRICT_NAMES.test(name) && nameProblem(kind, name);
    if (problem) throw invalid(problem);
  }
}

function checkRequirements(spec: ServiceSpec, setting: Setting): void {
  const { labels = {}, mode } = spec;
  const { modes, needs } = setting;
  if (modes?.includes(mode.kind) === false)
    throw refusal(
      spec,
      setting,
      `needs a service of mode ${modes.join(' or ')}, and this one is ${mode.kind}`,
    );
  if (needs !== undefined && !(needs in labels)) throw refusal(spec, setting, `needs the label ${needs}`);
}

function checkBalancing(spec: ServiceSpec): void {
  const settings = settingsOf(spec);
  const { mode, ports = [] } = spec.endpoint ?? {};
  for (const key of ['affinity', 'prefer'] as const)
    if (mode === 'dnsrr' && settings[key] !== undefined)
      throw refusal(
        spec,
        SERVICE_SETTINGS[key],
        'needs the endpoint mode vip, because with dnsrr clients choose the task',
      );
  // The PROXY header needs a TCP stream, and the process that sends it handles only connections of the routing mesh.
  const port = ports.find(({ protocol, publishMode }) => protocol !== 'tcp' || publishMode === 'host');
  if (settings.proxyProtocol === undefined || port === undefined) return;
  const reason =
    port.protocol === 'tcp'
      ? `is published in host mode, where nothing can add a header: publish it in ingress mode, with the label ${SERVICE_SETTINGS.prefer.label}=local for tasks of the same node`
      : 'cannot have a header, because only TCP has connections: publish it with another service';
  throw refusal(spec, SERVICE_SETTINGS.proxyProtocol, `port ${port.targetPort}/${port.protocol} ${reason}`);
}

/** Refuses placement labels that name the service itself. Dependency cycles are checked in dependencies/cycles.ts. */
function checkReferences(spec: ServiceSpec): void {
  for (const key of ['placeWith', 'placeApartFrom'] as const) {
    const own = settingsOf(spec)[key]?.find(({ fullNames }) => fullNames.includes(spec.name));
    if (own === undefined) continue;
    const remedy = '--replicas-max-per-node and --placement-pref spread its own tasks';
    throw refusal(spec, SERVICE_SETTINGS[key], `${own.service} is the service itself; ${remedy}`);
  }
}

/** Only a dependency is updated before the service. */
function checkRestartWith(spec: ServiceSpec): void {
  const { restartWith = [], dependsOn = [] } = settingsOf(spec);
  const other = restartWith.find(({ service }) => !dependsOn.some((each) => each.service === service));
  if (other !== undefined)
    throw refusal(
      spec,
      SERVICE_SETTINGS.restartWith,
      `add ${other.service} to ${SERVICE_SETTINGS.dependsOn.label}`,
    );
}

function checkAutoscaling(spec: ServiceSpec): void {
  const { replicasMin, replicasMax } = settingsOf(spec);
  if (replicasMax === undefined) return;
  const { replicasMin: min, replicasMax: max, cpuTarget, connectionsTarget } = SERVICE_SETTINGS;
  if (replicasMin > replicasMax)
    throw refusal(spec, min, `expected at most ${max.label}, which is ${replicasMax}`);
  const targets = targetsOf(spec);
  if (targets.length === 0)
    throw refusal(
      spec,
      max,
      `needs a target, such as ${cpuTarget.label}=70% or ${connectionsTarget.label}=100/s`,
    );
  const name = targets.find(({ perTask }) => perTask === 0)?.name;
  if (name === undefined) return;
  const reason = `is a share of what the service reserves, or of its limit: set --reserve-${name} or --limit-${name}`;
  throw refusal(spec, SERVICE_SETTINGS[`${name}Target`], reason);
}

/** Refuses labels that act on the requests of routes, if the service would not get its requests that way. */
function checkSteering(spec: ServiceSpec): void {
  const needy = NEED_REQUESTS.map((key) => SERVICE_SETTINGS[key]).find(
    ({ label }) => label in (spec.labels ?? {}),
  );
  if (needy !== undefined && !getsRequests(spec))
    throw refusal(
      spec,
      needy,
      'needs a route to the tasks, such as the label shoal.http.host=shop.example.com',
    );
  if (settingsOf(spec).idleMs === undefined) return;
  const port = spec.endpoint?.ports?.[0];
  if (port !== undefined) {
    const reason = `connections to the published port ${port.targetPort}/${port.protocol} would not start the service: remove the port or the label`;
    throw refusal(spec, SERVICE_SETTINGS.idleMs, reason);
  }
  if (routesOf(spec).some(({ holdMs, redirectTo }) => holdMs === 0 && redirectTo === undefined))
    throw refusal(
      spec,
      SERVICE_SETTINGS.idleMs,
      'needs routes that hold requests while it starts: remove hold=0s',
    );
}

/** A mount of the daemon's own socket would hide the task's, and give it all rights. */
function checkSocket(spec: ServiceSpec): void {
  if (settingsOf(spec).apiRole === undefined) return;
  const mount = spec.task.container.mounts?.find(({ target }) => SOCKET_LINKS.includes(target));
  if (mount !== undefined)
    throw refusal(spec, SERVICE_SETTINGS.apiRole, `provides ${mount.target} itself: remove that mount`);
}

/** Refuses settings of the namespaces that the tasks take from another service. */
function checkJoin(spec: ServiceSpec): void {
  const { joins, joinedNamespaces } = settingsOf(spec);
  if (joins === undefined) return;
  if (joins.fullNames.includes(spec.name))
    throw refusal(spec, SERVICE_SETTINGS.joins, `${joins.service} is the service itself`);
  const { networks, container } = spec.task;
  const settings = {
    network: {
      networks: networks?.length,
      'published ports': spec.endpoint?.ports?.length,
      routes: routesOf(spec).length,
      hostname: container.hostname,
      'extra hosts': container.hosts?.length,
      'DNS servers': container.dns?.nameservers?.length,
    },
    pid: { 'PID mode': container.pidMode },
    ipc: { 'IPC mode': container.ipcMode },
  };
  const [own] =
    joinedNamespaces.flatMap((each) => Object.entries(settings[each])).find(([, isSet]) => isSet) ?? [];
  if (own !== undefined)
    throw refusal(
      spec,
      SERVICE_SETTINGS.joins,
      `the tasks have the ${own} of ${joins.service}: move that setting there. In a Compose file, network_mode, pid and ipc set this label`,
    );
}

function refusal({ labels }: ServiceSpec, { label }: Setting, reason: string): ShoalError {
  return invalid(`label ${label}=${labels?.[label]}: ${reason}`);
}

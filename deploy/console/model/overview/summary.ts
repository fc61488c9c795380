import type {
  ClusterLoadView,
  LoadView,
  ProblemView,
  ServiceHealth,
  ServiceStatusView,
} from '#proto/api/observing.ts';
import { hrefOf, objectHref } from '../address.ts';
import { counted, numberText } from '../format.ts';
import { type State, serviceState } from '../tones.ts';

export interface Use {
  readonly used: number;
  readonly total: number;
}

/** The sums of the nodes that are up. A resource is undefined until one of them has reported it. */
export interface Capacity {
  readonly cores: Use | undefined;
  readonly memory: Use | undefined;
  /** That of the fullest node, since space on one node does not help another. */
  readonly disk: (Use & { readonly node: string }) | undefined;
  readonly requestsPerSecond: number;
  readonly errorShare: number;
}

export interface StackSummary {
  /** Undefined for the services that belong to no stack. */
  readonly name: string | undefined;
  readonly state: State;
  readonly services: readonly ServiceStatusView[];
}

/** The first that one of its services has is the state of a stack. */
const HEALTH_ORDER: readonly ServiceHealth[] = [
  'failing',
  'degraded',
  'updating',
  'starting',
  'running',
  'asleep',
  'scheduled',
  'completed',
  'stopped',
];

export function healthRank(health: ServiceHealth): number {
  return HEALTH_ORDER.indexOf(health);
}

/** Returns the cluster's state in a few words, such as `2 errors, 1 warning`. */
export function clusterState(problems: readonly ProblemView[]): State {
  const errors = problems.filter(({ Level }) => Level === 'error').length;
  const counts = Object.entries({ error: errors, warning: problems.length - errors });
  const text = counts.flatMap(([level, count]) => (count > 0 ? [counted(count, level)] : [])).join(', ');
  return text === ''
    ? { tone: 'good', text: 'no problems' }
    : { tone: errors > 0 ? 'error' : 'warning', text };
}

/** Returns the link to the page that tells more about a problem. */
export function problemHref({ Type, Name }: Pick<ProblemView, 'Type' | 'Name'>): string {
  if (Type === 'cluster' || Type === 'network') return hrefOf(['nodes']);
  if (Type === 'receiver') return hrefOf(['alerts']);
  if (Type === 'stack') return objectHref(Type, Name, { tab: 'deployments' });
  return Type === 'host' ? hrefOf(['routes'], { q: Name }) : objectHref(Type, Name);
}

export function capacityOf({ Nodes, Services }: ClusterLoadView): Capacity {
  const up = Nodes.filter(({ State }) => State === 'ready');
  const sum = (loads: readonly LoadView[], key: keyof LoadView): number =>
    loads.reduce((all, load) => all + (load[key] ?? 0), 0);
  const known = (used: number, total: number): Use | undefined => (total > 0 ? { used, total } : undefined);
  const disks = up.flatMap(({ Name, DiskBytes = 0, DiskTotalBytes }) =>
    DiskTotalBytes ? [{ node: Name, used: DiskBytes, total: DiskTotalBytes }] : [],
  );
  return {
    cores: known(sum(up, 'CPUPercent') / 100, sum(up, 'Cores')),
    memory: known(sum(up, 'MemoryBytes'), sum(up, 'MemoryTotalBytes')),
    disk: disks.sort((a, b) => b.used / b.total - a.used / a.total || a.node.localeCompare(b.node))[0],
    requestsPerSecond: sum(Services, 'RequestsPerSecond'),
    errorShare: sum(Services, 'Errors') / Math.max(1, sum(Services, 'Requests')),
  };
}

/** Groups services by stack: those that need attention first, services without a stack after their equals. */
export function stacksOf(services: readonly ServiceStatusView[]): StackSummary[] {
  const stacks = [...Map.groupBy(services, ({ Stack }) => Stack)].map(([name, own]) => {
    const health = HEALTH_ORDER.find((each) => own.some(({ Health }) => Health === each)) ?? 'stopped';
    const urgency = Math.min(healthRank(health), healthRank('updating'));
    return { name, state: serviceState(health), services: own, urgency };
  });
  return stacks
    .sort((a, b) => a.urgency - b.urgency || Number(a.name === undefined) - Number(b.name === undefined))
    .map(({ urgency: _urgency, ...stack }) => stack);
}

/** Returns `2 of 3`; a dash where no task is expected to run, as for a job that has completed. */
export function tasksText({ Health, RunningTasks, DesiredTasks }: ServiceStatusView): string {
  const isResting = RunningTasks === 0 && healthRank(Health) > healthRank('running');
  return isResting ? '–' : `${numberText(RunningTasks)} of ${numberText(DesiredTasks)}`;
}

/** A new leader has no figures yet, and problems look further back than the load does. Neither may read as "no errors". */
export function errorsText(
  { requestsPerSecond, errorShare }: Capacity,
  problems: readonly ProblemView[],
): string {
  const failing = problems
    .flatMap((each) => [each, ...each.Effects])
    .filter(({ Kind }) => Kind === 'server-errors');
  if (errorShare === 0 && failing.length > 0) return `server errors in ${counted(failing.length, 'service')}`;
  return requestsPerSecond === 0 ? 'none measured' : `${numberText(100 * errorShare)} % server errors`;
}

import type { OomKill, Task } from '#proto/types/objects.ts';
import type { Problem } from '#proto/types/problem.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { MEMORY_BYTES, textOfAmount } from '#scheduler/demand.ts';
import { nodeWordOf } from '../../../orchestrator/nodes/word.ts';
import type { ServiceState } from '../../../orchestrator/service-state.ts';
import { nodeNameOf, taskNameOf } from '../../../orchestrator/slots.ts';
import { FAILURE_SHOWN_MS, serviceSubject, timeText } from './context.ts';

/** The remedy for a full node need not change the victim's service, so only time can end the problem. */
const FULL_NODE_SHOWN_MS = 3_600_000;
/** The exit code after SIGKILL. */
const KILLED = 137;

type ServiceFacts = Pick<ServiceState, 'view' | 'service'>;

interface Kill extends OomKill {
  readonly task: Task;
  /** `unknown`: the task has a limit, and release 0.5.0 has reported the kill. */
  readonly full: 'limit' | 'node' | 'unknown';
}

/** Returns the problem of a service or job of whose tasks the kernel has lately killed a process. It tells the last kill. */
export function oomProblemOf(state: ServiceState, nowMs: number): Problem | undefined {
  const { view, service } = state;
  const kills = state.tasks
    .filter((each) => each.state === TaskState.Failed || each.hasOomKill)
    .flatMap(({ task }) => killOf(state, task) ?? [])
    .filter((kill) => isShown(state, kill, nowMs))
    .sort((a, b) => a.atMs - b.atMs);
  const last = kills.at(-1);
  if (last === undefined) return undefined;
  const count = kills.reduce((sum, kill) => sum + kill.count, 0);
  const kind = isJob(service.spec.mode) ? 'job' : 'service';
  return {
    ...{ key: `memory/${service.id}`, kind: 'out-of-memory', level: 'warning', sinceMs: last.atMs },
    subject: serviceSubject(view, service),
    summary: `${kind} ${service.spec.name} ran out of memory: ${reasonOf(state, last)}`,
    cause: `${victimText(state, last)}${count > 1 ? `, the last of ${count} kills` : ''}; ${REMEDIES[last.full]}`,
    next: nextOf(state, last),
  };
}

/** Says whether the limit of a killed task or its node was full; undefined if no process of the task was killed. */
export function oomReasonOf(facts: ServiceFacts, task: Task): string | undefined {
  const kill = killOf(facts, task);
  return kill && reasonOf(facts, kill);
}

function killOf({ view }: ServiceFacts, task: Task): Kill | undefined {
  const { oomKill, atMs } = task.status;
  // The node's clock may be ahead of the managers'.
  const dated = { task, atMs: Math.min(oomKill?.atMs ?? atMs, task.updatedAtMs) };
  if (oomKill) return { ...oomKill, ...dated, full: oomKill.limitBytes ? 'limit' : 'node' };
  if (task.status.fault !== 'out-of-memory') return undefined;
  const limitBytes = view.revision(task.serviceId, task.specVersion)?.task.resources?.limits?.memoryBytes;
  return { ...dated, count: 1, ...(limitBytes ? { limitBytes, full: 'unknown' } : { full: 'node' }) };
}

function isShown(state: ServiceState, { task, atMs, full }: Kill, nowMs: number): boolean {
  if (full === 'node') return nowMs - atMs < FULL_NODE_SHOWN_MS;
  return nowMs - atMs < FAILURE_SHOWN_MS && !state.isOutdated(task);
}

function nodeOf({ view }: ServiceFacts, { nodeId }: Task): string {
  return nodeId === undefined ? '' : nodeNameOf(view.nodes, nodeId);
}

function reasonOf(facts: ServiceFacts, { task, full, limitBytes = 0 }: Kill): string {
  if (full === 'node') return `node ${nodeOf(facts, task)} was full`;
  const limit = textOfAmount(MEMORY_BYTES, limitBytes);
  return full === 'limit' ? `it reached its own limit of ${limit}` : `its limit is ${limit}`;
}

function victimText(facts: ServiceFacts, { task, atMs }: Kill): string {
  const { state, container } = task.status;
  const part = state === TaskState.Failed && container?.exitCode === KILLED ? '' : 'a process of ';
  const name = task.slot === 0 ? facts.service.spec.name : taskNameOf(facts.service, task);
  return `the kernel killed ${part}task ${name} on ${nodeOf(facts, task)} at ${timeText(atMs)}`;
}

const REMEDIES: Readonly<Record<Kill['full'], string>> = {
  limit:
    'raise the limit (mem_limit, deploy.resources.limits.memory or --limit-memory, whichever the service has), or make the program use less',
  node: 'limit the services that use the most there, move one to another node, or add memory',
  unknown:
    'Shoal 0.5.0 does not report whether that limit or the node was full: compare the load with the limit',
};

function nextOf(facts: ServiceFacts, { task, full }: Kill): string {
  if (full !== 'node' || task.nodeId === undefined)
    return `shoal service load ${facts.service.spec.name} --since 24h`;
  return `shoal node load ${nodeWordOf(task.nodeId, nodeOf(facts, task))} && shoal top --sort memory --once`;
}

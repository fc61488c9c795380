import { setTimeout as sleep } from 'node:timers/promises';
import { NOTHING_ASSIGNED } from '#agent/session/assigned.ts';
import { certifiedKey } from '#agent/session/keys.ts';
import { type KnownManager, Managers } from '#agent/session/managers.ts';
import { Session } from '#agent/session/session.ts';
import { statusInState } from '#agent/task/status.ts';
import { takePrecedence } from '#deploy/node/precedence.ts';
import { changedRows } from '#proto/base/changed-rows.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import type { IssueCertificateReply } from '#proto/gen/shoal.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { HeldIdentity, rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import type { Client, RpcDialer, TlsIdentity } from '#proto/rpc/types.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { NodeDescription, TaskStatus } from '#proto/types/objects.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { engineVersionOf, SHOAL_VERSION } from '#proto/types/version.ts';
import { type AgentCounts, COUNT_EVERY_MS, type JoinQuestion, type Question } from './protocol.ts';

/*
 * Simulated agents: the sessions of real ones, each with a certificate and a connection of its own, but without containers. A task
 * starts and stops as soon as it is assigned or asked to.
 */

/**
 * Agents of this process that join at a time. They share one thread: if all began their handshakes
 * at once, none would be done within its time limit. The agents of a lost manager have no such limit.
 */
const CONNECTING_MAX = 16;
/** Agents that move to a given manager at a time. Most of them wait for their return. */
const MOVING_MAX = 80;
const POLL_MS = 50;
const ATTEMPTS_MAX = 5;
const RETRY_MS = 1_000;

const simulated: SimulatedAgent[] = [];
const counts = { running: 0, answered: 0 };

class SimulatedAgent {
  readonly #session: Session;
  readonly #statuses = new Map<TaskId, TaskStatus>();
  #tasks = NOTHING_ASSIGNED.tasks;
  #needsStandby = false;
  #wantedManager: string | undefined;
  #leaving = new AbortController();

  constructor(number: number, identity: TlsIdentity, managers: readonly KnownManager[], keepaliveMs: number) {
    this.#session = new Session(descriptionOf(number), {
      dialer: this.#withLeaving(openDialer({ keepaliveMs }, { identity: new HeldIdentity(identity) })),
      managers: new Managers(managers, { random: systemRandom, write: async () => undefined }),
      clock: systemClock,
      random: systemRandom,
      log: nullLog,
      consumer: { onAssigned: (assigned) => this.#run(assigned) },
      statuses: () => this.#statuses,
      onCluster: ({ standbySpreadMs }) => {
        this.#needsStandby = standbySpreadMs > 0;
      },
      onCertificateFailure: () => undefined,
      localAddr: () => this.#wantedManager,
    });
  }

  get begun(): Promise<void> {
    return this.#session.begun;
  }

  /** Resolves when the agent has all connections that its manager asks for. */
  async settled(): Promise<void> {
    while (this.#needsStandby && this.#session.status().standby === undefined) await sleep(POLL_MS);
  }

  async without(addr: string): Promise<void> {
    while ((this.#session.status().manager ?? addr) === addr) await sleep(POLL_MS);
  }

  async moveTo(addr: string): Promise<void> {
    this.#wantedManager = addr;
    for (let { manager } = this.#session.status(); manager !== addr; { manager } = this.#session.status()) {
      if (manager !== undefined) this.#leaving.abort();
      await sleep(POLL_MS);
    }
    this.#wantedManager = undefined;
  }

  /** Returns a dialer whose sessions end when `#leaving` aborts. */
  #withLeaving(dialer: RpcDialer): RpcDialer {
    const client = (addr: string): Client<'Dispatcher'> => {
      const { session, standby } = dialer.client('Dispatcher', addr, 'manager');
      return {
        standby,
        session: (requests, opts) => {
          const leaving = new AbortController();
          this.#leaving = leaving;
          opts?.signal?.addEventListener('abort', () => leaving.abort(opts.signal?.reason));
          return session(requests, { signal: leaving.signal });
        },
      };
    };
    return { client: (_service, addr) => client(addr) as never };
  }

  #run({ tasks, version }: NodeAssignments): void {
    const { put, removed } = changedRows(this.#tasks, tasks);
    this.#tasks = tasks;
    for (const [, task] of put) {
      const wanted = isAskedToStop(task) ? TaskState.Shutdown : TaskState.Running;
      const before = this.#statuses.get(task.id);
      if (before?.state === wanted) continue;
      const atMs = Date.now();
      const status = statusInState(before ?? { state: task.state, atMs, message: '' }, wanted, atMs);
      this.#statuses.set(task.id, status);
      this.#session.report(task.id, status);
      counts.running += wanted === TaskState.Running ? 1 : -1;
    }
    for (const [id] of removed) this.#statuses.delete(id);
    this.#session.setAppliedVersion(version);
  }
}

/** Without addresses, so that the agents are not described to each other: one machine cannot hold 10,000 lists of 10,000 nodes. */
function descriptionOf(number: number): NodeDescription {
  return {
    hostname: `simulated-${number}`,
    platform: { architecture: 'x86_64', os: 'linux' },
    resources: { nanoCpus: 64e9, memoryBytes: 256 * 2 ** 30 },
    engine: { version: engineVersionOf(SHOAL_VERSION) },
    peerAddr: '',
    dataPathAddr: '',
  };
}

async function join(question: JoinQuestion): Promise<void> {
  const { managers, token, roots, agents, from } = question;
  await using dialer = openDialer({}, { identity: rootsOnlyIdentity(roots) });
  const clients = managers.map((addr) => dialer.client('Ca', addr, 'manager'));
  const known = managers.map((addr) => ({ addr }));
  await someAtATime(agents, CONNECTING_MAX, async (index) => {
    const client = clients[(from + index) % clients.length] as Client<'Ca'>;
    const identity = await certifiedKey((csr) => certificateFor(client, csr, token));
    const agent = new SimulatedAgent(from + index, identity, known, question.heartbeatMs);
    simulated.push(agent);
    await agent.begun;
  });
}

/** Asks again after an election, which a machine this busy can cause. */
async function certificateFor(ca: Client<'Ca'>, csr: string, token: string): Promise<IssueCertificateReply> {
  const request = { csr, token, availability: 'active', release: SHOAL_VERSION };
  for (let attempt = 1; ; attempt++) {
    try {
      return await ca.issueCertificate(request, { timeoutMs: 60_000 });
    } catch (error) {
      if (attempt === ATTEMPTS_MAX) throw error;
      await sleep(RETRY_MS);
    }
  }
}

async function someAtATime(
  count: number,
  max: number,
  run: (index: number) => Promise<void> | undefined,
): Promise<void> {
  let next = 0;
  const runSome = async (): Promise<void> => {
    while (next < count) await run(next++);
  };
  await Promise.all(Array.from({ length: max }, runSome));
}

async function answer(question: Question): Promise<void> {
  if (question.ask === 'join') await join(question);
  if (question.ask === 'move')
    await someAtATime(simulated.length, MOVING_MAX, (index) => simulated[index]?.moveTo(question.manager));
  for (const agent of simulated)
    await (question.ask === 'without' ? agent.without(question.manager) : agent.settled());
  counts.answered++;
}

process.on('message', (question: Question) => {
  void answer(question).catch((error: unknown) => {
    console.error(error);
    process.exit(1);
  });
});

// Real agents have processors of their own: busy managers must not keep these from sending heartbeats.
takePrecedence(nullLog);
// Nor would they share the time for the stack traces of a lost session, a third of its end.
Error.stackTraceLimit = 0;
process.once('disconnect', () => process.exit(1));

let sent: AgentCounts = { ...counts };
setInterval(() => {
  if (sent.answered === counts.answered && sent.running === counts.running) return;
  sent = { ...counts };
  process.send?.(sent);
}, COUNT_EVERY_MS);

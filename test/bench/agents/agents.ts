import { Limiter } from '#agent/core/image/transfer/limiter.ts';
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
import { openDialer } from '#proto/rpc/client.ts';
import { HeldIdentity, rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import type { Client, TlsIdentity } from '#proto/rpc/types.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { NodeDescription, TaskStatus } from '#proto/types/objects.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { engineVersionOf, SHOAL_VERSION } from '#proto/types/version.ts';
import { type AgentCounts, COUNT_EVERY_MS, type JoinQuestion } from './protocol.ts';

/*
 * Simulated agents: the sessions of real ones, each with a certificate and a connection of its own, but without containers. A task
 * starts and stops as soon as it is assigned or asked to.
 */

/**
 * Agents of this process that join, or connect again, at a time. They share one thread: if all began their handshakes at once,
 * none would be done within its time limit.
 */
const CONNECTING_MAX = 16;
const attempts = new Limiter(CONNECTING_MAX);

let accepted = 0;
let running = 0;

class SimulatedAgent {
  readonly #session: Session;
  readonly #statuses = new Map<TaskId, TaskStatus>();
  #endAttempt: () => void = () => undefined;
  #tasks = NOTHING_ASSIGNED.tasks;

  constructor(number: number, identity: TlsIdentity, managers: readonly KnownManager[], keepaliveMs: number) {
    this.#session = new Session(descriptionOf(number), {
      dialer: openDialer({ keepaliveMs }, { identity: new HeldIdentity(identity) }),
      managers: new Managers(managers, { random: systemRandom, write: async () => undefined }),
      clock: { ...systemClock, sleep: (ms, signal) => this.#untilNextAttempt(ms, signal) },
      random: systemRandom,
      log: nullLog,
      consumer: { onAssigned: (assigned) => this.#run(assigned) },
      statuses: () => this.#statuses,
      onCluster: () => this.#endAttempt(),
      onCertificateFailure: () => undefined,
      localAddr: () => undefined,
    });
  }

  get begun(): Promise<void> {
    return this.#session.begun;
  }

  async #untilNextAttempt(ms: number, signal: AbortSignal | undefined): Promise<void> {
    this.#endAttempt();
    await systemClock.sleep(ms, signal);
    const ended = Promise.withResolvers<void>();
    this.#endAttempt = ended.resolve;
    await new Promise<void>((begin) => {
      void attempts.run(() => {
        begin();
        return ended.promise;
      });
    });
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
      running += wanted === TaskState.Running ? 1 : -1;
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
  let next = 0;
  const joinSome = async (): Promise<void> => {
    while (next < agents) {
      const number = from + next++;
      const client = clients[number % clients.length] as Client<'Ca'>;
      const identity = await certifiedKey((csr) =>
        client.issueCertificate(
          { csr, token, availability: 'active', release: SHOAL_VERSION },
          { timeoutMs: 60_000 },
        ),
      );
      await new SimulatedAgent(number, identity, known, question.heartbeatMs).begun;
      accepted++;
    }
  };
  await Promise.all(Array.from({ length: CONNECTING_MAX }, joinSome));
}

process.on('message', (question: JoinQuestion) => {
  void join(question).catch((error: unknown) => {
    console.error(error);
    process.exit(1);
  });
});

// Real agents have processors of their own: busy managers must not keep these from sending heartbeats.
takePrecedence(nullLog);
process.once('disconnect', () => process.exit(1));

let sent: AgentCounts = { accepted: 0, running: 0 };
setInterval(() => {
  if (sent.accepted === accepted && sent.running === running) return;
  sent = { accepted, running };
  process.send?.(sent);
}, COUNT_EVERY_MS);

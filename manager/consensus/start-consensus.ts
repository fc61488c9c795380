import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { systemClock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { IdentitySource } from '#proto/rpc/types.ts';
import { throttleApply } from './client/apply-throttle.ts';
import { ConsensusClient } from './client/consensus-client.ts';
import type { RaftModules, StateMachine } from './consensus.ts';
import { type ConsensusLimits, DEFAULT_LIMITS, type SelfOpts, type StartOpts } from './opts.ts';
import type { ClientPort } from './protocol.ts';
import type { FromWorker, ListenOpts, ToWorker, WorkerStart } from './worker-protocol.ts';
import { receiveTelemetry } from './worker-telemetry.ts';

/**
 * Size of the worker's young generation, in MB. The Raft loop allocates mostly short-lived objects; a larger space
 * makes collections rare.
 */
const WORKER_YOUNG_MB = 64;
/** How long the worker may take to close its connections before it is terminated. */
const CLOSE_GRACE_MS = 3_000;

export interface ConsensusOpts {
  /** Directory with the keys, the log and the snapshots of this manager only. */
  readonly stateDir: string;
  readonly self: SelfOpts;
  /** Listen address of the Raft transport. `self.raftAddr` is the address that other managers connect to. */
  readonly listen: ListenOpts;
  readonly start: StartOpts;
  /**
   * With `restart`: makes this manager the only member and keeps its state. For a cluster that lost its quorum for
   * good.
   */
  readonly forceNewCluster?: boolean;
  /** Secret that unlocks the keys, if autolock is on. */
  readonly lock?: Uint8Array;
  readonly limits?: Partial<ConsensusLimits>;
}

export interface ConsensusModules {
  readonly identity: IdentitySource;
  readonly stateMachine: StateMachine;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Called once if consensus stops after an unrecoverable error. It does not restart, so the node should exit. */
  readonly onFailure: (error: Error) => void;
}

/**
 * Starts consensus in a worker thread. Resolves once the state on disk is restored.
 *
 * Throws FAILED_PRECONDITION if the state is damaged or belongs to another manager, CONFLICT if a new manager finds
 * existing state, NOT_FOUND if a restart finds none, UNAVAILABLE if it can't listen.
 */
export async function startConsensus(opts: ConsensusOpts, modules: ConsensusModules): Promise<RaftModules> {
  const { port1: ours, port2: theirs } = new MessageChannel();
  const worker = startWorker(opts, modules, theirs);
  const stop = (): Promise<void> => stopWorker(worker, ours);
  const unfollow = modules.identity.onChange((identity) => tell(worker, { kind: 'identity', identity }));
  const client = new ConsensusClient(opts.limits?.proposalsWaitingMax ?? DEFAULT_LIMITS.proposalsWaitingMax, {
    ...modules,
    port: hostPort(ours),
    close: async () => {
      unfollow();
      await stop();
    },
  });
  worker.on('error', (error: Error) => client.fail(error));
  worker.on('exit', () => client.fail(new Error('the Raft thread ended')));
  worker.on('message', receiveTelemetry(modules.log, modules.metrics) as (message: FromWorker) => void);
  try {
    await client.started;
  } catch (error) {
    await client[Symbol.asyncDispose]();
    throw error;
  }
  return client;
}

function startWorker(opts: ConsensusOpts, modules: ConsensusModules, port: MessagePort): Worker {
  const { listen, stateDir, self, start, forceNewCluster = false, lock } = opts;
  const limits = { ...DEFAULT_LIMITS, ...opts.limits };
  const data: WorkerStart = {
    opts: { stateDir, self, start, forceNewCluster, limits, ...(lock && { lock }) },
    listen,
    identity: modules.identity.current(),
    port,
  };
  return new Worker(new URL('./worker.ts', import.meta.url), {
    name: 'raft',
    workerData: data,
    transferList: [port],
    resourceLimits: { maxYoungGenerationSizeMb: WORKER_YOUNG_MB },
  });
}

async function stopWorker(worker: Worker, port: MessagePort): Promise<void> {
  const ended = new Promise<void>((resolve) => worker.once('exit', () => resolve()));
  tell(worker, { kind: 'close' });
  const cancel = systemClock.timer(CLOSE_GRACE_MS, () => void worker.terminate());
  if (worker.threadId !== -1) await ended;
  cancel();
  port.close();
}

function tell(worker: Worker, message: ToWorker): void {
  worker.postMessage(message);
}

function hostPort(port: MessagePort): ClientPort {
  return {
    post: (message, handOver) => port.postMessage(message, handOver === undefined ? [] : [...handOver]),
    onMessage: (receive) => void port.on('message', throttleApply(receive)),
  };
}

import { setPriority } from 'node:os';
import { parentPort, workerData } from 'node:worker_threads';
import { assert } from '#proto/base/assert.ts';
import { systemClock } from '#proto/base/clock.ts';
import { systemRandom } from '#proto/base/random.ts';
import { HeldIdentity } from '#proto/rpc/identity.ts';
import { listenLines, peerLineDialer } from '#proto/rpc/lines.ts';
import { ConsensusServer } from './consensus-server.ts';
import { machineDisk } from './log/disk.ts';
import { releaseBuffer } from './log/release-buffer.ts';
import { LineTransport } from './peers/line-transport.ts';
import { type ServerPort, type ToServer, toPostedError } from './protocol.ts';
import type { FromWorker, ToWorker, WorkerStart } from './worker-protocol.ts';
import { ForwardedMetrics, forwardedLog } from './worker-telemetry.ts';

/*
 * Entry point of the Raft thread, started by startConsensus. Raft, its disk and its connections have a thread of their
 * own, so that neither work on the main thread nor its garbage collection delays heartbeats.
 */

const METRICS_EVERY_MS = 1_000;
/** Nice value of this thread, so that containers that use all processors don't cause elections. */
const PRIORITY = -10;

const { opts, listen, identity, port } = workerData as WorkerStart;
assert(parentPort !== null, 'this file is run as a worker');
const parent = parentPort;
const post = (message: FromWorker): void => parent.postMessage(message);
const log = forwardedLog(post);
const metrics = new ForwardedMetrics(post);
const held = new HeldIdentity(identity);
const closing = new AsyncDisposableStack();

const corePort: ServerPort = {
  post: (message, handOver) => port.postMessage(message, handOver === undefined ? [] : [...handOver]),
  onMessage: (receive) =>
    void port.on('message', (message: ToServer) => {
      receive(message);
      // The buffer was transferred from the main thread and is on disk now: free it at once.
      if (message.kind === 'snapshot-piece') releaseBuffer(message.piece);
    }),
};

parent.on('message', (message: ToWorker) => {
  if (message.kind === 'identity') held.set(message.identity);
  else void close();
});

raisePriority();
await start().catch((error: unknown) => corePort.post({ kind: 'failed', failure: toPostedError(error) }));

/** On Linux this sets the priority of the calling thread only. Without the privilege it keeps the default priority. */
function raisePriority(): void {
  try {
    setPriority(PRIORITY);
  } catch (error) {
    log.debug('cannot raise the priority of the Raft thread', { err: error });
  }
}

async function start(): Promise<void> {
  const flushing = setInterval(() => metrics.flush(), METRICS_EVERY_MS);
  closing.defer(() => clearInterval(flushing));
  const wire = { identity: held, clock: systemClock, log };
  const lines = peerLineDialer(wire);
  const server = closing.use(await listenLines(listen, wire));
  const modules = { clock: systemClock, random: systemRandom, log, metrics };
  const core = await ConsensusServer.start(
    opts,
    {
      ...modules,
      disk: machineDisk,
      soon: (work) => void setImmediate(work),
      startTransport: async (self, events) => new LineTransport(self, events, { ...modules, server, lines }),
    },
    corePort,
  );
  closing.use(core);
}

async function close(): Promise<void> {
  await closing.disposeAsync();
  metrics.flush();
  port.close();
  parent.close();
}

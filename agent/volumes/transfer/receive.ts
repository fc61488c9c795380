import { addAbortListener } from 'node:events';
import type { Duplex } from 'node:stream';
import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { unlessLate } from '#proto/base/wake.ts';
import type { PassReply, PassRequest } from '#proto/gen/shoal.ts';
import { untilAborted } from '#proto/rpc/streams.ts';
import type { ConfinedEnd, ConfinedProcess } from '../../core/linux/processes/confined/confined-process.ts';
import type { StepJob } from '../step-runner.ts';
import { BASE, LISTINGS, type TargetInput, TOP } from './helper/protocol.ts';
import type { TransferModules, TransferOpts } from './modules.ts';
import type { PassReport } from './pacing.ts';
import { PassMonitor } from './pass-monitor.ts';
import { failureOf, hasReceivedAll, type PassEnds, receiverArgs, requireRsync } from './rsync.ts';
import { batchesOf, writeTo } from './streams.ts';

/** A killed process ends at once, unless it waits for a disk. It then starts no further write. */
const KILL_WAIT_MS_MAX = 5_000;
const NO_DATA = new Uint8Array();

/** Runs the source's side of a pass: on another node, or in this process. */
export type PassSource = (
  requests: AsyncIterable<PassRequest>,
  signal: AbortSignal,
) => AsyncIterable<PassReply>;

export interface TargetPass {
  readonly job: StepJob;
  readonly source: PassSource;
  /** An existing folder for the listings. */
  readonly listingsPath: string;
  readonly isLast: boolean;
  readonly bytesPerSecondMax: number | undefined;
}

/** Runs the target's side of a pass. The staging folder is not synced. */
export async function receivePass(
  pass: TargetPass,
  opts: TransferOpts,
  modules: TransferModules,
): Promise<Omit<PassReport, 'durationMs'>> {
  const { job, isLast } = pass;
  const names = { volume: job.volume.id, hostname: opts.hostname };
  const helper = await startHelper(pass, opts, modules);
  const ended = new AbortController();
  try {
    using _endOnAbort = addAbortListener(job.signal, () => ended.abort(job.signal.reason));
    using monitor = new PassMonitor(names, { ...modules, ...job, onStall: (error) => ended.abort(error) });
    helper.stdout.setEncoding('latin1').on('data', (text: string) => monitor.read(text));
    const ends = await untilAborted(exchange(pass, helper, monitor, ended.signal, modules), ended.signal);
    const failure = failureOf(ends, { ...names, isLast });
    if (failure) throw failure;
    return monitor.complete();
  } finally {
    ended.abort(new ShoalError('CANCELLED', 'the pass has ended'));
    await kill(helper, modules);
  }
}

async function startHelper(
  { job, listingsPath }: TargetPass,
  opts: TransferOpts,
  modules: TransferModules,
): Promise<ConfinedProcess> {
  const program = requireRsync(opts, modules);
  const { bytes, inodes } = await modules.roomAt(job.stagingPath);
  job.signal.throwIfAborted();
  // JSON has no infinity.
  const input: TargetInput = { side: 'target', room: { bytes, inodes: Math.min(inodes, Number.MAX_VALUE) } };
  const mounts = [
    { source: job.stagingPath, target: `${BASE}/${TOP}`, isWritable: true },
    { source: listingsPath, target: LISTINGS, isWritable: true },
  ];
  const helper = modules.helpers.take();
  helper.run({ program, args: receiverArgs(), mounts }, input);
  return helper;
}

/** Connects the helper with the source, until both have ended or the helper has failed. */
async function exchange(
  pass: TargetPass,
  helper: ConfinedProcess,
  monitor: PassMonitor,
  signal: AbortSignal,
  { clock, helpers }: TransferModules,
): Promise<PassEnds> {
  const limit = new RateLimit(pass.bytesPerSecondMax, { clock, signal });
  let source: ConfinedEnd | undefined;
  const relay = async (): Promise<void> => {
    for await (const { data, end } of pass.source(requestsOf(pass, helper.channel, monitor), signal)) {
      source = end ?? source;
      for (const slice of limit.slices(data)) {
        await writeTo(helper.channel, slice);
        monitor.received(slice.length);
        await limit.spend(slice.length);
      }
    }
    if (source === undefined) throw new ShoalError('UNAVAILABLE', 'the source has ended the copy early');
    helper.channel.end();
  };
  if (!pass.isLast) helpers.startSpare();
  const relayed = relay();
  const target = await Promise.race([helper.ended, relayed.then(() => helper.ended)]);
  if (hasReceivedAll(target)) await relayed;
  return { target, source };
}

async function* requestsOf(
  { job, isLast }: TargetPass,
  channel: Duplex,
  monitor: PassMonitor,
): AsyncGenerator<PassRequest, void, undefined> {
  yield { start: { volume: job.volume.id, operationId: job.operation.id, isLast }, data: NO_DATA };
  for await (const data of batchesOf(channel)) {
    monitor.sent();
    yield { data };
  }
}

async function kill(helper: ConfinedProcess, { clock }: TransferModules): Promise<void> {
  helper.kill();
  await unlessLate(helper.ended, KILL_WAIT_MS_MAX, clock);
}

/** The longest burst, and the longest wait for one slice. */
const SLICE_MS = 100;

interface Modules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly signal: AbortSignal;
}

/** Slows a stream down to a number of bytes per second; does nothing without that number. */
export class RateLimit {
  readonly #bytesPerMs: number;
  readonly #modules: Modules;
  /** When the bytes so far will have taken their time. */
  #dueMs: number;

  constructor(bytesPerSecondMax: number | undefined, modules: Modules) {
    this.#bytesPerMs = (bytesPerSecondMax || Number.POSITIVE_INFINITY) / 1000;
    this.#modules = modules;
    this.#dueMs = modules.clock.monotonicMs();
  }

  /** Cuts data into slices, so that a low rate does not look like a stall. */
  *slices(data: Uint8Array): Generator<Uint8Array, void, undefined> {
    const length = Math.ceil(this.#bytesPerMs * SLICE_MS);
    for (let at = 0; at < data.length; at += length) yield data.subarray(at, at + length);
  }

  /** Counts bytes that have passed, and waits until more may follow. */
  async spend(bytes: number): Promise<void> {
    const { clock, signal } = this.#modules;
    const nowMs = clock.monotonicMs();
    this.#dueMs = Math.max(this.#dueMs, nowMs - SLICE_MS) + bytes / this.#bytesPerMs;
    if (this.#dueMs > nowMs) await clock.sleep(this.#dueMs - nowMs, signal);
  }
}

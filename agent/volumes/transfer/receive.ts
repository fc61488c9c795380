import { addAbortListener } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { unlessLate } from '#proto/base/wake.ts';
import type { PassReply, PassRequest } from '#proto/gen/shoal.ts';
import { untilAborted } from '#proto/rpc/streams.ts';
import { holdsTasks } from '#proto/types/volumes/rules.ts';
import type { ConfinedEnd, ConfinedProcess } from '../../core/linux/processes/confined/confined-process.ts';
import type { ConfinedSpec } from '../../core/linux/processes/confined/spec.ts';
import type { PhaseJob } from '../phase-runner.ts';
import {
  BASE,
  LISTINGS,
  LOCAL_SOURCE,
  type LocalInput,
  type Room,
  type TargetInput,
  TOP,
} from './helper/protocol.ts';
import type { TransferModules, TransferOpts } from './modules.ts';
import type { PassReport } from './pacing.ts';
import { PassMonitor } from './pass-monitor.ts';
import { failureOf, hasReceivedAll, localArgs, type PassEnds, receiverArgs, requireRsync } from './rsync.ts';
import { SETTLE_MS } from './send.ts';
import { batchesOf, writeTo } from './streams.ts';

/** A killed process ends at once, unless it waits for a disk. It then starts no further write. */
const KILL_WAIT_MS_MAX = 5_000;
const NO_DATA = new Uint8Array();

/** Runs the source's side of a pass on another node. */
export type PassSource = (
  requests: AsyncIterable<PassRequest>,
  signal: AbortSignal,
) => AsyncIterable<PassReply>;

export interface TargetPass {
  readonly job: PhaseJob;
  /** Nothing writes to the source. */
  readonly isLast: boolean;
  /** In a copy on one node: the pass calls this when it is ready, and begins when that resolves. */
  readonly untilStart?: () => Promise<void>;
}

export type PassFigures = Omit<PassReport, 'durationMs'>;

/** Makes the job's staging folder equal to a source, once. The staging folder is not synced. */
export type PassRunner = (pass: TargetPass) => Promise<PassFigures>;

export function listingsPathOf({ workPath }: PhaseJob): string {
  return join(workPath, 'transfer');
}

/** Returns the runner of the target's side of passes from another node. */
export function remotePasses(source: PassSource, opts: TransferOpts, modules: TransferModules): PassRunner {
  return async (pass) => {
    const { spec, room } = await targetSideOf(pass, opts, modules);
    const helper = modules.helpers.take();
    helper.run({ ...spec, args: receiverArgs() }, { side: 'target', room } satisfies TargetInput);
    return await supervise(pass, helper, { ...opts, ...modules }, (monitor, signal) =>
      exchange({ ...pass, source }, helper, monitor, signal, modules),
    );
  };
}

/** Returns the runner of passes from the job's `dataPath`. */
export function localPasses(opts: TransferOpts, modules: TransferModules): PassRunner {
  return async (pass) => {
    const { job, isLast, untilStart } = pass;
    const { spec, room } = await targetSideOf(pass, opts, modules);
    const mounts = [...spec.mounts, { source: job.dataPath, target: `${LOCAL_SOURCE}/${TOP}` }];
    const input: LocalInput = { side: 'local', room, isLast, settleMs: opts.settleMs ?? SETTLE_MS };
    const helper = modules.helpers.take();
    helper.run({ ...spec, mounts, args: localArgs(isLast) }, input);
    return await supervise(pass, helper, { ...opts, ...modules }, async () => {
      const isReady = new Promise<boolean>((resolve) =>
        helper.channel.once('data', () => resolve(true)).resume(),
      );
      if (await Promise.race([isReady, helper.ended.then(() => false)])) await untilStart?.();
      helper.stdin.end('\n');
      return { target: await helper.ended, source: { code: 0, stderr: '' } };
    });
  };
}

/** Watches a helper until `work` has ended, and kills it after any failure. */
async function supervise(
  { job, isLast }: TargetPass,
  helper: ConfinedProcess,
  modules: TransferOpts & TransferModules,
  work: (monitor: PassMonitor, signal: AbortSignal) => Promise<PassEnds>,
): Promise<PassFigures> {
  const names = { volume: job.volume.id, hostname: modules.hostname };
  const ended = new AbortController();
  try {
    using _endOnAbort = addAbortListener(job.signal, () => ended.abort(job.signal.reason));
    using monitor = new PassMonitor(names, { ...modules, ...job, onStall: (error) => ended.abort(error) });
    helper.stdout.setEncoding('latin1').on('data', (text: string) => monitor.read(text));
    const failure = failureOf(await untilAborted(work(monitor, ended.signal), ended.signal), {
      ...names,
      isLast,
    });
    if (failure) throw failure;
    return monitor.complete();
  } finally {
    ended.abort(new ShoalError('CANCELLED', 'the pass has ended'));
    await kill(helper, modules);
  }
}

async function targetSideOf(
  { job }: TargetPass,
  opts: TransferOpts,
  modules: TransferModules,
): Promise<{ readonly spec: Omit<ConfinedSpec, 'args'>; readonly room: Room }> {
  const program = requireRsync(opts, modules);
  await mkdir(listingsPathOf(job), { recursive: true });
  const { bytes, inodes } = await modules.roomAt(job.stagingPath);
  job.signal.throwIfAborted();
  const mounts = [
    { source: job.stagingPath, target: `${BASE}/${TOP}`, isWritable: true },
    { source: listingsPathOf(job), target: LISTINGS, isWritable: true },
  ];
  // JSON has no infinity.
  return { spec: { program, mounts }, room: { bytes, inodes: Math.min(inodes, Number.MAX_VALUE) } };
}

/** Connects the helper with the source, until both have ended or the helper has failed. */
async function exchange(
  pass: TargetPass & { readonly source: PassSource },
  helper: ConfinedProcess,
  monitor: PassMonitor,
  signal: AbortSignal,
  { clock, helpers }: TransferModules,
): Promise<PassEnds> {
  const limit = new RateLimit(
    holdsTasks(pass.job.operation) ? undefined : pass.job.operation.bytesPerSecondMax,
    { clock, signal },
  );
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

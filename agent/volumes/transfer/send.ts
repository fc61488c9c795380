import { addAbortListener } from 'node:events';
import type { Writable } from 'node:stream';
import type { PassReply, PassRequest } from '#proto/gen/shoal.ts';
import { BASE, type SourceInput, TOP } from './helper/protocol.ts';
import type { TransferModules, TransferOpts } from './modules.ts';
import { requireRsync, senderArgs } from './rsync.ts';
import { batchesOf, writeTo } from './streams.ts';

export const SETTLE_MS = 2_000;
const NO_DATA = new Uint8Array();

interface SourcePass {
  /** The folder to read. */
  readonly dataPath: string;
  readonly isLast: boolean;
  /** The target's messages; only their `data` is read. */
  readonly requests: AsyncIterable<PassRequest>;
  readonly signal: AbortSignal;
}

/** Runs the source's side of a pass, and yields the messages for the target. */
export async function* sendPass(
  { dataPath, isLast, requests, signal }: SourcePass,
  opts: TransferOpts,
  modules: Pick<TransferModules, 'findRsync' | 'helpers'>,
): AsyncGenerator<PassReply, void, undefined> {
  signal.throwIfAborted();
  const program = requireRsync(opts, modules);
  using helper = modules.helpers.take();
  using _killOnAbort = addAbortListener(signal, () => helper.kill());
  const input: SourceInput = { side: 'source', isLast, settleMs: opts.settleMs ?? SETTLE_MS };
  const mounts = [{ source: dataPath, target: `${BASE}/${TOP}` }];
  helper.run({ program, args: senderArgs(isLast), mounts }, input);
  if (!isLast) modules.helpers.startSpare();
  feed(requests, helper.stdin).catch(() => helper.kill());
  for await (const data of batchesOf(helper.stdout)) yield { data };
  const end = await helper.ended;
  signal.throwIfAborted();
  yield { data: NO_DATA, end };
}

async function feed(requests: AsyncIterable<PassRequest>, stdin: Writable): Promise<void> {
  for await (const { data } of requests) await writeTo(stdin, data);
  stdin.end();
}

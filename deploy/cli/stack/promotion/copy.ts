import { callApi, requestOf } from '#proto/api/client.ts';
import type { BlobJson } from '#proto/api/releases.ts';
import { humanSize } from '#proto/base/bytes.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { EngineClient } from '../../engine-client.ts';
import { withRetries } from '../../progress/retry.ts';
import { PLAN_PATIENCE_MS } from '../stack-client.ts';

/* Copies an image from one cluster or project to another. The content passes through this client, and is not stored here. */

export interface Copy {
  readonly digest: string;
  /** The tag that the image gets on the manager that receives it. */
  readonly tag: string;
}

export interface CopyModules {
  readonly source: Pick<EngineClient, 'call' | 'open'>;
  /** The stack of `source` that has the image. */
  readonly stack: string;
  readonly target: Pick<EngineClient, 'call'>;
  readonly onStep: (text: string) => void;
  readonly signal: AbortSignal;
}

/** A prune may remove blobs before their image is stored, and a login may go on with another manager. */
const ROUNDS_MAX = 3;
/** A machine that is switched off ends no connection. */
const SILENCE_MS_MAX = 60_000;
/** A manager unpacks the image before it responds. */
const STORE_MS_MAX = 30 * 60_000;

/** Sends the blobs that the manager lacks, and returns their number of bytes. The manager verifies each digest. */
export async function copyImage({ digest, tag }: Copy, modules: CopyModules): Promise<number> {
  const { source, stack, target, signal, onStep } = modules;
  const repeated = <T>(request: (stop: AbortSignal) => Promise<T>, msMax: number): Promise<T> =>
    withRetries(() => request(AbortSignal.any([signal, AbortSignal.timeout(msMax)])), {
      patienceMs: PLAN_PATIENCE_MS,
      signal,
    });
  const blobs = await repeated(
    (stop) =>
      callApi(source, 'GET /shoal/stacks/{name}/export', {
        name: stack,
        query: { image: digest },
        signal: stop,
      }),
    SILENCE_MS_MAX,
  );
  const request = { query: { t: tag }, body: { Digest: digest, Blobs: blobs.map(({ Digest }) => Digest) } };
  for (let [round, sent] = [0, 0]; ; round++) {
    const { Missing } = await repeated(
      (stop) => callApi(target, 'POST /shoal/uploads/copy', { ...request, signal: stop }),
      STORE_MS_MAX,
    );
    if (Missing.length === 0) return sent;
    if (round === ROUNDS_MAX) throw refused(`the manager still lacks ${Missing[0]}: check its disk`);
    const missing = blobs.filter(({ Digest }) => Missing.includes(Digest));
    const total = humanSize(missing.reduce((sum, { Size }) => sum + Size, sent));
    for (const blob of missing) {
      const onBytes = (bytes: number): void => onStep(`${humanSize(sent + bytes)} of ${total}`);
      await withRetries(() => copyBlob(digest, blob, modules, onBytes), {
        patienceMs: PLAN_PATIENCE_MS,
        signal,
      });
      sent += blob.Size;
    }
    onStep('unpacking');
  }
}

async function copyBlob(
  image: string,
  { Digest: digest, Size: size }: BlobJson,
  { source, stack, target, signal: interrupt }: CopyModules,
  onBytes: (bytes: number) => void,
): Promise<void> {
  const ended = new AbortController();
  const silence = setTimeout(() => {
    ended.abort(new ShoalError('UNAVAILABLE', `no data has passed for ${SILENCE_MS_MAX / 1_000} s`));
  }, SILENCE_MS_MAX);
  const signal = AbortSignal.any([interrupt, ended.signal]);
  async function* counted(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    let bytes = 0;
    try {
      for await (const chunk of chunks) {
        silence.refresh();
        bytes += chunk.length;
        onBytes(bytes);
        yield chunk;
      }
    } catch {
      // The upload would report this only as a lost connection to the other cluster.
    }
    if (bytes === size) return;
    ended.abort(new ShoalError('UNAVAILABLE', `the source has sent ${bytes} of ${size} bytes of ${digest}`));
    signal.throwIfAborted();
  }
  try {
    const query = { image, blob: digest };
    const response = await source.open(
      ...requestOf('POST /shoal/stacks/{name}/export', { name: stack, query, signal }),
    );
    const content = { type: 'application/octet-stream', data: counted(response) };
    await callApi(target, 'POST /shoal/uploads/blob', { query: { digest }, content, signal });
  } catch (error) {
    throw ended.signal.reason ?? error;
  } finally {
    clearTimeout(silence);
    ended.abort();
  }
}

import type { OutgoingHttpHeaders } from 'node:http2';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { decodeFileName } from '#proto/image/tar-entry.ts';
import { countStreamed } from '../../core/linux/memory.ts';
import { FETCH_FILES } from '../session/session-methods.ts';
import type { ClientSession } from '../session/sessions.ts';
import { type ListedFile, listedFile, PACKET } from './packets.ts';

/** Which files of the client are wanted. */
export interface FileQuery {
  /** `context`, `dockerfile` or the name of a named context. */
  readonly dirName: string;
  /** Patterns as in .dockerignore. */
  readonly exclude?: readonly string[] | undefined;
  /** Only these paths, with wildcards, and the files that their symbolic links lead to; default: all. */
  readonly follow?: readonly string[] | undefined;
}

export interface ReceiveOpts {
  readonly signal: AbortSignal;
  /** Gets the number of bytes received so far. */
  readonly progress: (bytes: number) => void;
  /** Largest allowed size of a file. */
  readonly fileBytesMax?: number;
}

/** Receives the files that a client lists and sends. Disposal abandons incomplete files. */
export interface FileTarget extends AsyncDisposable {
  /** Adds the next listed entry. Returns true if its content is needed; `write` then gets it with the same `number`. */
  add(stat: ListedFile, number: number): boolean;
  /** Adds a part of a requested file; empty data ends the file. Resolves when more data may arrive. */
  write(number: number, data: Uint8Array): Promise<void>;
  /** True if the content of requested files is missing. */
  readonly isIncomplete: boolean;
  /** Called when everything has arrived. */
  finish(): Promise<void>;
}

/** Targets write small files synchronously, and thousands of packets may have arrived already. */
const TURN_PACKETS = 128;

/** Gives the files that the client has for this query to `target`, and returns the number of bytes received. */
export async function receiveFiles(
  session: ClientSession,
  query: FileQuery,
  target: FileTarget,
  { signal, progress, fileBytesMax = Number.POSITIVE_INFINITY }: ReceiveOpts,
): Promise<number> {
  const exchange = session.open(FETCH_FILES, { signal, metadata: metadataOf(query) });
  await using files = target;
  let [handled, listed, bytes, isListComplete, isDone] = [0, 0, 0, false, false];
  for await (const packets of exchange.batches) {
    for (const { type, stat, id, data } of packets) {
      if (type === PACKET.error) throw refused(Buffer.from(data).toString());
      if (type === PACKET.end) exchange.end();
      else if (type === PACKET.data) await files.write(id, data);
      else if (type === PACKET.stat && stat) {
        const file = listedFile(stat);
        if (file.size > fileBytesMax)
          throw invalid(`${decodeFileName(file.path)} is larger than ${fileBytesMax} bytes`);
        if (files.add(file, listed)) await exchange.send({ type: PACKET.request, id: listed });
        listed += 1;
      } else isListComplete = true;
      // As in Docker, the file list counts towards the transferred bytes.
      bytes += data.length + (stat ? stat.path.length : 0);
      countStreamed(data.length);
      if (++handled % TURN_PACKETS === 0) await yieldToEventLoop();
    }
    progress(bytes);
    if (!isListComplete || files.isIncomplete || isDone) continue;
    isDone = true;
    await files.finish();
    await exchange.send({ type: PACKET.end });
  }
  if (!isDone) throw new ShoalError('UNAVAILABLE', 'the build client stopped sending its files');
  return bytes;
}

function metadataOf({ dirName, exclude = [], follow = [] }: FileQuery): OutgoingHttpHeaders {
  return {
    ...headerValues('dir-name', [dirName]),
    ...headerValues('exclude-patterns', exclude),
    ...headerValues('followpaths', follow),
  };
}

/** Returns the header for `values`. If any is not ASCII, all are URL-encoded and the header `NAME-encoded` is added. */
function headerValues(name: string, values: readonly string[]): OutgoingHttpHeaders {
  if (values.length === 0) return {};
  if (values.every((value) => /^[ -~]*$/.test(value))) return { [name]: [...values] };
  return { [name]: values.map(encodeURIComponent), [`${name}-encoded`]: '1' };
}

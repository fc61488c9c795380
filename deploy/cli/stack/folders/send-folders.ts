import { Readable } from 'node:stream';
import { createGzip } from 'node:zlib';
import type { Transport } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import { humanSize } from '#proto/base/bytes.ts';
import { messageOf } from '#proto/base/errors.ts';
import { totalSizeOf } from '../../compose/folders/entries.ts';
import type { Upload } from '../../compose/folders/places.ts';
import { isUnknownRoute } from '../../engine-client.ts';
import type { Board, Row } from '../board.ts';
import { elapsed } from '../terminal.ts';
import { archiveOf } from './archive.ts';

interface SendModules {
  readonly client: Transport;
  readonly board: Pick<Board, 'show'>;
}

/** The fastest level: the user waits for it. */
const GZIP = { level: 1, chunkSize: 256 * 1024 } as const;
const SHOW_EVERY_MS = 100;

/** Sends folders to the manager, one after the other. Returns `NAME:TAG@DIGEST` by `NAME:TAG`. */
export async function sendFolders(
  uploads: readonly Upload[],
  { client, board }: SendModules,
  signal: AbortSignal,
): Promise<Map<string, string>> {
  const images = new Map<string, string>();
  const rows: Row[] = [];
  for (const upload of uploads) {
    const [name, size, startMs] = [upload.shown, humanSize(totalSizeOf(upload.entries)), performance.now()];
    let [bytes, shownAtMs] = [0, 0];
    const onRead = (more: number): void => {
      bytes += more;
      if (performance.now() - shownAtMs < SHOW_EVERY_MS) return;
      shownAtMs = performance.now();
      board.show([
        ...rows,
        { name, state: 'sending', detail: `${humanSize(bytes)} of ${size}`, isBrief: true },
      ]);
    };
    images.set(upload.image, `${upload.image}@${await send(upload, client, onRead, signal)}`);
    rows.push({
      name,
      state: 'sent',
      detail: `${size}  ${elapsed(performance.now() - startMs)}`,
      color: 'green',
    });
    board.show(rows);
  }
  return images;
}

async function send(
  { shown, image, entries }: Upload,
  client: SendModules['client'],
  onRead: (bytes: number) => void,
  signal: AbortSignal,
): Promise<string> {
  const data = Readable.from(archiveOf(entries, onRead)).compose(createGzip(GZIP));
  // The request would report a failure of its body only as a lost connection.
  let unread: unknown;
  data.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'ABORT_ERR' && error.code !== 'ERR_STREAM_PREMATURE_CLOSE') unread ??= error;
  });
  try {
    const opts = { query: { t: image }, content: { type: 'application/gzip', data }, signal };
    return (await callApi(client, 'POST /shoal/folders', { ...opts })).Digest;
  } catch (error) {
    const reason = isUnknownRoute(error)
      ? 'the managers need Shoal 0.5.0 or later'
      : messageOf(unread ?? error);
    throw new Error(`${shown} could not be sent: ${reason}`, { cause: error });
  }
}

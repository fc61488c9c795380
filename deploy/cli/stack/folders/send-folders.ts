import type { Stats } from 'node:fs';
import { closeSync, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { Readable } from 'node:stream';
import { createGzip } from 'node:zlib';
import type { Transport } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import { humanSize } from '#proto/base/bytes.ts';
import { elapsed } from '#proto/base/duration.ts';
import { messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { piecesOf } from '#proto/base/pieces.ts';
import type { EntryType } from '#proto/image/tar-entry.ts';
import { decodeFileName, pathOf } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import { FILES, type FolderManifest, MANIFEST } from '#proto/types/volumes/folders.ts';
import { withoutCr } from '../../compose/checkout/content.ts';
import type { Entry } from '../../compose/folders/entries.ts';
import { linkOf, sizeOf, totalSizeOf } from '../../compose/folders/entries.ts';
import type { Upload } from '../../compose/folders/places.ts';
import type { Board, Row } from '../board.ts';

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
  { shown, image, entries, manifest }: Upload,
  client: SendModules['client'],
  onRead: (bytes: number) => void,
  signal: AbortSignal,
): Promise<string> {
  // Each chunk is a hand-over to another thread, and an archive has three for each file.
  const pieces = piecesOf(archiveOf(entries, onRead, manifest), () => Buffer.allocUnsafe(GZIP.chunkSize));
  const data = Readable.from(pieces, { highWaterMark: 2 }).compose(createGzip(GZIP));
  // The request would report a failure of its body only as a lost connection.
  let unread: unknown;
  data.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'ABORT_ERR' && error.code !== 'ERR_STREAM_PREMATURE_CLOSE') unread ??= error;
  });
  try {
    const opts = { query: { t: image }, content: { type: 'application/gzip', data }, signal };
    return (await callApi(client, 'POST /shoal/folders', { ...opts })).Digest;
  } catch (error) {
    throw new ShoalError('UNAVAILABLE', `${shown} could not be sent: ${messageOf(unread ?? error)}`, {
      cause: error,
    });
  }
}

const READ_BYTES = 256 * 1024;

/**
 * Yields the tar archive of an upload. Throws before its end if a file has changed since it was listed: the copy of a running
 * database would be damaged, and other files would differ from their fingerprint.
 */
export function* archiveOf(
  entries: readonly Entry[],
  onRead: (bytes: number) => void,
  manifest?: FolderManifest,
): Generator<Buffer> {
  if (manifest !== undefined) {
    const content = Buffer.from(JSON.stringify(manifest));
    yield headerOf({ ...EMPTY_FILE_ENTRY, name: MANIFEST, mode: 0o644, size: content.length });
    yield* [content, paddingOf(content.length)];
  }
  for (const entry of entries) {
    const { name, stats, form } = entry;
    const { uid, gid } = entry.owner ?? stats;
    const own = { name: FILES + name, type: typeOf(stats), size: sizeOf(entry), linkName: linkOf(entry) };
    yield headerOf({ ...EMPTY_FILE_ENTRY, ...own, uid, gid, mode: form.mode, mtime: stats.mtimeMs / 1000 });
    if (own.size === 0) continue;
    yield* contentOf(entry, onRead);
    yield paddingOf(own.size);
  }
  for (const entry of entries)
    if (entry.stats.isFile() && !entry.isHollow)
      requireUnchanged(entry, statSync(pathOf(entry.path), { throwIfNoEntry: false }));
  yield TAR_END;
}

function typeOf(stats: Stats): EntryType {
  if (stats.isDirectory()) return 'directory';
  return stats.isSymbolicLink() ? 'symlink' : 'file';
}

function* contentOf(entry: Entry, onRead: (bytes: number) => void): Generator<Buffer> {
  const fd = openSync(pathOf(entry.path), 'r');
  try {
    requireUnchanged(entry, fstatSync(fd));
    for (let left = entry.stats.size; left > 0;) {
      const piece = Buffer.allocUnsafe(Math.min(left, READ_BYTES));
      const length = readSync(fd, piece);
      if (length === 0) requireUnchanged(entry, undefined);
      left -= length;
      const sent = entry.form.dropsCr ? withoutCr(piece.subarray(0, length)) : piece.subarray(0, length);
      onRead(sent.length);
      yield sent;
    }
  } finally {
    closeSync(fd);
  }
}

function requireUnchanged({ path, stats }: Entry, now: Stats | undefined): void {
  if (now?.size === stats.size && now.mtimeMs === stats.mtimeMs) return;
  throw refused(
    `${decodeFileName(path)} has changed since the plan was made: stop the program that writes it, as by "docker compose stop", and deploy again`,
  );
}

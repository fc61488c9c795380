import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { configPlatform, formatPlatform } from '#proto/image/platform.ts';
import { decodeFileName, nameOf } from '#proto/image/tar-entry.ts';
import type { CallOpts } from '#proto/rpc/h2/client.ts';
import { BuildFolders } from '../../core/build/folders.ts';
import { archiveOfRoot } from '../../core/files/archive-entries.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import type { StoredImage } from '../../core/image/image-table.ts';
import { withTimes } from '../../core/image/tar/times.ts';
import { itemsOf } from '../../core/image/tree/tree-reader.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import { sendFiles } from '../files/send.ts';
import { SEND_ARCHIVE } from '../session/session-methods.ts';
import type { ClientSession } from '../session/sessions.ts';

/** Where the files of a result go: a folder of the client, or a tar archive that it writes. */
export interface ClientTarget {
  readonly session: ClientSession;
  readonly kind: 'local' | 'tar';
  /** Number of the exporter among those of the build. */
  readonly number: number;
  /** Put the files of each image into a folder named after its platform. */
  readonly isSplit: boolean;
  /** Time of modification that all files get, in seconds since the epoch. */
  readonly epoch?: number | undefined;
}

/** Sends the files of the images to the client: `docker build --output`. Without an image, the output is empty. */
export async function exportToClient(
  build: BuildRecord,
  images: readonly StoredImage[],
  target: ClientTarget,
  store: ImageStore,
): Promise<void> {
  const { session, kind, number, epoch } = target;
  using folders = new BuildFolders(store, randomUUID().slice(0, 12));
  const roots = await mountAll(images, target, folders);
  const opts = { signal: build.signal, metadata: { 'buildkit-attachable-exporter-id': String(number) } };
  await build.show(`exporting to client ${kind === 'local' ? 'directory' : 'tarball'}`, async (vertex) => {
    const line = kind === 'local' ? 'copying files' : 'sending tarball';
    let bytes = 0;
    const progress = (soFar: number): void => vertex.progress(line, bytes + soFar);
    for (const root of roots) {
      const sent =
        kind === 'local'
          ? await sendFiles(session, root, { ...opts, epoch }, progress)
          : await sendArchive(session, archiveOf(root, epoch), opts, progress);
      bytes += sent;
    }
    vertex.progress(line, bytes, { isDone: true });
  });
}

function archiveOf(
  root: string,
  epoch: number | undefined,
): Iterable<Uint8Array> | AsyncIterable<Uint8Array> {
  const chunks = archiveOfRoot(root);
  return epoch === undefined ? chunks.map((chunk) => Buffer.from(chunk)) : withTimes(() => epoch, chunks);
}

/** Mounts the images and returns the folders to send. The client merges them into one. */
async function mountAll(
  images: readonly StoredImage[],
  { isSplit }: ClientTarget,
  folders: BuildFolders,
): Promise<string[]> {
  if (images.length === 0) return [folders.mount(await folders.lowersOf(undefined))];
  const parent = isSplit ? folders.fresh('platforms') : undefined;
  const roots = new Map<string, string>();
  for (const image of images) {
    const platform = formatPlatform(configPlatform(image.config));
    const at = parent && join(parent, platform.replaceAll('/', '_'));
    roots.set(platform, folders.mount(await folders.lowersOf(image), undefined, at));
  }
  if (parent !== undefined) return [parent];
  if (roots.size > 1) await checkDisjoint(roots);
  return [...roots.values()];
}

/** Number of files compared before yielding to the event loop. */
const COMPARED_AT_ONCE = 500;

/** INVALID_ARGUMENT if two platforms have a file with the same path. `roots` has the folder of each platform. */
async function checkDisjoint(roots: ReadonlyMap<string, string>): Promise<void> {
  const owners = new Map<string, string>();
  for (const [platform, root] of roots)
    for (const { entry } of itemsOf(nameOf(root), { whiteouts: false })) {
      if (entry.type === 'directory') continue;
      const owner = owners.get(entry.name);
      if (owner !== undefined)
        throw invalid(
          `cannot overwrite ${decodeFileName(entry.name)} from ${owner} with ${platform} when split option is disabled`,
        );
      owners.set(entry.name, platform);
      if (owners.size % COMPARED_AT_ONCE === 0) await yieldToEventLoop();
    }
}

/** Sends an archive, which the client writes to a file or its standard output. Returns its size. */
export async function sendArchive(
  session: ClientSession,
  archive: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  opts: CallOpts,
  progress: (bytes: number) => void,
): Promise<number> {
  const exchange = session.open(SEND_ARCHIVE, opts);
  let bytes = 0;
  for await (const data of archive) {
    opts.signal?.throwIfAborted();
    await exchange.send({ data });
    bytes += data.length;
    progress(bytes);
    await yieldToEventLoop();
  }
  exchange.end();
  // The client answers when it has written the archive.
  for await (const _ of exchange.received);
  return bytes;
}

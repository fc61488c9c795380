import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { CallOpts } from '#proto/rpc/h2/client.ts';
import { BuildFolders } from '../../core/build/folders.ts';
import { archiveOfRoot } from '../../core/files/archive-entries.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import type { StoredImage } from '../../core/image/image-table.ts';
import { configPlatform, formatPlatform } from '../../core/image/platform.ts';
import { withTimes } from '../../core/image/tar/times.ts';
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
  /** Time of modification that all files get, in seconds since the epoch. */
  readonly epoch?: number | undefined;
}

/**
 * Sends the files of the images to the client: `docker build --output`. Without an image, the output is empty. With
 * several images, each goes into a folder named after its platform.
 */
export async function exportToClient(
  build: BuildRecord,
  images: readonly StoredImage[],
  { session, kind, number, epoch }: ClientTarget,
  store: ImageStore,
): Promise<void> {
  using folders = new BuildFolders(store, randomUUID().slice(0, 12));
  const root =
    images.length > 1 ? folders.fresh('platforms') : folders.mount(await folders.lowersOf(images[0]));
  if (images.length > 1) for (const image of images) await mountPlatform(image, root, folders);
  const opts = { signal: build.signal, metadata: { 'buildkit-attachable-exporter-id': String(number) } };
  const archive = epoch === undefined ? archiveOfRoot(root) : withTimes(() => epoch, archiveOfRoot(root));
  const title = `exporting to client ${kind === 'local' ? 'directory' : 'tarball'}`;
  await build.show(title, async (vertex) => {
    const line = kind === 'local' ? 'copying files' : 'sending tarball';
    const progress = (soFar: number): void => vertex.progress(line, soFar);
    const bytes =
      kind === 'local'
        ? await sendFiles(session, root, { ...opts, epoch }, progress)
        : await sendArchive(session, archive, opts, progress);
    vertex.progress(line, bytes, { isDone: true });
  });
}

async function mountPlatform(image: StoredImage, root: string, folders: BuildFolders): Promise<void> {
  const name = formatPlatform(configPlatform(image.config)).replaceAll('/', '_');
  folders.mount(await folders.lowersOf(image), undefined, join(root, name));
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

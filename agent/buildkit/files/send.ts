import { invalid, refused } from '#proto/base/errors.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { nameOf, pathOf } from '#proto/image/tar-entry.ts';
import type { BuildInput } from '#proto/rpc/h2/buildkit-codec.ts';
import type { CallOpts, Exchange } from '#proto/rpc/h2/client.ts';
import { chunksOf } from '../../core/image/blobs.ts';
import { itemsOf, type TreeItem } from '../../core/image/tree/tree-reader.ts';
import { SEND_FILES } from '../session/session-methods.ts';
import type { ClientSession } from '../session/sessions.ts';
import { goMode, PACKET } from './packets.ts';

type FileExchange = Exchange<'Packet', 'Packet'>;

/** Number of files listed before yielding to the event loop. */
const LISTED_AT_ONCE = 500;

export interface SendOpts extends CallOpts {
  /** Time of modification that all files get, in seconds since the epoch; default: their own. */
  readonly epoch?: number | undefined;
}

/** Sends the files of a folder to the client and returns the number of content bytes. Devices are left out. */
export async function sendFiles(
  session: ClientSession,
  folder: string,
  { epoch, ...opts }: SendOpts,
  progress: (bytes: number) => void,
): Promise<number> {
  const exchange = session.open(SEND_FILES, opts);
  const files = await listFiles(exchange, folder, epoch);
  let bytes = 0;
  for await (const { type, id, data } of exchange.received) {
    if (type === PACKET.error) throw refused(Buffer.from(data).toString());
    if (type === PACKET.request) {
      const path = files.get(id);
      if (path === undefined) throw invalid(`the build client asked for file ${id}`);
      for await (const content of chunksOf(path)) {
        await exchange.send({ type: PACKET.data, id, data: content });
        bytes += content.length;
        progress(bytes);
      }
      await exchange.send({ type: PACKET.data, id });
    } else if (type === PACKET.end) {
      await exchange.send({ type: PACKET.end });
      exchange.end();
    }
  }
  return bytes;
}

/** Sends the list of files. Returns the paths of the files that have content, by their index in the list. */
async function listFiles(
  exchange: FileExchange,
  folder: string,
  epoch: number | undefined,
): Promise<Map<number, Buffer>> {
  const files = new Map<number, Buffer>();
  let number = 0;
  for (const item of itemsOf(nameOf(folder), { whiteouts: false })) {
    const stat = statOf(item, epoch);
    if (stat === undefined) continue;
    if (item.entry.type === 'file') files.set(number, pathOf(`${nameOf(folder)}/${item.entry.name}`));
    await exchange.send({ type: PACKET.stat, stat });
    number += 1;
    if (number % LISTED_AT_ONCE === 0) await yieldToEventLoop();
  }
  await exchange.send({ type: PACKET.stat });
  return files;
}

function statOf({ entry }: TreeItem, epoch = entry.mtime): BuildInput<'Stat'> | undefined {
  const { type, mode, uid, gid, size } = entry;
  if (type === 'char' || type === 'block') return undefined;
  const linkname = pathOf(entry.linkName);
  const attributes = { uid, gid, size, linkname, modTime: Math.round(epoch * 1e9) };
  return { path: pathOf(entry.name), mode: goMode(type === 'link' ? 'file' : type, mode), ...attributes };
}

import { createHash } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import { decodeFileName, type TarEntry, type TarSink } from '#agent/core/image/tar/entry.ts';
import { TarReader } from '#agent/core/image/tar/reader.ts';

/** What two images must have in common to count as equal, without times and ids of the build. */
export interface ImageSummary {
  /** Container defaults and other fields of the image configuration. */
  readonly config: Readonly<Record<string, unknown>>;
  /** Number of layers after those of the base image. */
  readonly layers: number;
  /** Steps after those of the base image; `-` marks those without a layer. */
  readonly history: readonly string[];
  /** Type, mode, owner, modification time and content of the files in the layers after the base image. */
  readonly files: Readonly<Record<string, string>>;
}

interface Config {
  readonly config?: Readonly<Record<string, unknown>>;
  readonly author?: string;
  readonly os: string;
  readonly rootfs: { readonly diff_ids: readonly string[] };
  readonly history?: readonly { created_by?: string; comment?: string; empty_layer?: boolean }[];
}

/** Files with a later modification time were made by the build. The time is then left out. */
const BUILT_AFTER = Date.UTC(2025, 0) / 1000;
const TEXT_MAX = 100;
/** Folders in which engines put files and mounts of their own while a command runs. */
const MOUNT_POINTS: readonly string[] = ['/dev', '/etc', '/proc', '/sys'];

/** Summarizes the single image in an archive of `docker save`. `baseDiffIds` are the layers of base images. */
export function summaryOf(archive: Buffer, baseDiffIds: ReadonlySet<string>): ImageSummary {
  const files = contentOf(archive);
  const [image] = JSON.parse(textIn(files, 'manifest.json')) as { Config: string; Layers: string[] }[];
  if (!image) throw new Error('the archive contains no image');
  const { config = {}, author, os, rootfs, history = [] } = JSON.parse(textIn(files, image.Config)) as Config;
  const changed = image.Layers.filter((_layer, at) => !baseDiffIds.has(rootfs.diff_ids[at] ?? ''));
  const isFromBase = changed.length < image.Layers.length;
  return {
    config: { os, ...(author && { author }), ...withoutEmpty(config) },
    layers: changed.length,
    history: history
      .slice(isFromBase ? 1 : 0)
      .map(({ created_by = '', empty_layer }) => `${empty_layer ? '- ' : ''}${created_by}`),
    files: filesIn(changed.map((layer) => files.get(layer)?.data ?? Buffer.alloc(0))),
  };
}

function withoutEmpty(config: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const isSet = (value: unknown): boolean =>
    value !== null && value !== '' && value !== false && JSON.stringify(value) !== '[]';
  return Object.fromEntries(
    Object.entries(config)
      .filter(([, value]) => isSet(value))
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  );
}

interface ArchiveFile {
  readonly entry: TarEntry;
  readonly data: Buffer;
}

function contentOf(archive: Buffer): Map<string, ArchiveFile> {
  const files = new Map<string, ArchiveFile>();
  let chunks: Buffer[] = [];
  let open: TarEntry | undefined;
  const sink: TarSink = {
    entry(entry) {
      open = entry;
      chunks = [];
    },
    data: (bytes) => void chunks.push(Buffer.from(bytes)),
    hole: (bytes) => void chunks.push(Buffer.alloc(bytes)),
    endEntry() {
      if (open) files.set(open.name.replace(/\/$/, ''), { entry: open, data: Buffer.concat(chunks) });
    },
  };
  const reader = new TarReader(sink);
  const isCompressed = archive[0] === 0x1f && archive[1] === 0x8b;
  reader.write(isCompressed ? gunzipSync(archive) : archive);
  reader.end();
  return files;
}

function textIn(files: ReadonlyMap<string, ArchiveFile>, name: string): string {
  const file = files.get(name);
  if (!file) throw new Error(`the archive lacks ${name}`);
  return file.data.toString();
}

/** Joins layers: a file of a later layer replaces one of the same name. */
function filesIn(layers: readonly Buffer[]): Record<string, string> {
  const found = new Map<string, string>();
  for (const layer of layers.filter(({ length }) => length > 0))
    for (const [name, file] of contentOf(layer)) found.set(`/${decodeFileName(name)}`, describe(file));
  for (const path of MOUNT_POINTS) found.delete(path);
  return Object.fromEntries([...found].sort(([a], [b]) => (a < b ? -1 : 1)));
}

function describe({ entry, data }: ArchiveFile): string {
  if (/(^|\/)\.wh\.[^/]*$/.test(entry.name)) return 'whiteout';
  const { type, mode, uid, gid, mtime, linkName } = entry;
  const time = mtime < BUILT_AFTER ? new Date(mtime * 1000).toISOString().slice(0, 19) : undefined;
  const target = type === 'link' || type === 'symlink' ? `-> ${linkName}` : undefined;
  const content = type === 'file' ? contentText(data) : undefined;
  const xattrs = [...entry.xattrs].map(([name, value]) => `${name}=${value.toString('hex')}`);
  const words = [type, mode.toString(8), `${uid}:${gid}`, time, target, content, ...xattrs];
  return words.filter((word) => word !== undefined).join(' ');
}

function contentText(data: Buffer): string {
  const text = data.toString('latin1');
  if (text.length <= TEXT_MAX && /^[\t\n -~]*$/.test(text)) return JSON.stringify(text);
  return `sha256:${createHash('sha256').update(data).digest('hex').slice(0, 16)}`;
}

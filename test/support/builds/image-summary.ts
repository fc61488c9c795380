import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { TarReader } from '#agent/core/image/tar/reader.ts';
import { decodeFileName, pathOf, type TarEntry, type TarSink } from '#proto/image/tar-entry.ts';

/** What two images must have in common to count as equal, without times and ids of the build. */
export interface ImageSummary {
  /** Container defaults and other fields of the image configuration. */
  readonly config: Readonly<Record<string, unknown>>;
  /** Number of layers after that of the base image. */
  readonly layers: number;
  /** Instructions after that of the base image; `-` marks those without a layer. */
  readonly history: readonly string[];
  /** Type, mode, owner, modification time and content of each file that is not as in the base image, or `removed`. */
  readonly files: Readonly<Record<string, string>>;
}

/** A part of the reply to `GET /images/NAME/json`. */
export interface ImageDetails {
  readonly Os: string;
  readonly Author?: string;
  readonly Config: Readonly<Record<string, unknown>> | null;
  readonly RootFS: { readonly Layers?: readonly string[] | null };
}

interface Config {
  readonly config?: Readonly<Record<string, unknown>>;
  readonly author?: string;
  readonly os: string;
  readonly rootfs: { readonly diff_ids?: readonly string[] | null };
  readonly history?: readonly { created_by?: string; empty_layer?: boolean }[];
}

interface ArchiveFile {
  readonly entry: TarEntry;
  readonly data: Buffer;
}

/** Files by their absolute path. Hard links share one value. */
type Tree = Map<string, ArchiveFile>;

/** Files with a later modification time were made by the build. The time is then left out. */
const BUILT_AFTER = Date.UTC(2025, 0) / 1000;
const TEXT_MAX = 60;
const HASHED_BYTES_MAX = 100_000;
const XZ_MAGIC = '\xfd7zXZ';
/** Folders in which engines put files and mounts of their own while a command runs. */
const MOUNT_POINTS: readonly string[] = ['/dev', '/etc', '/proc', '/sys'];
const WHITEOUT = '.wh.';
const OPAQUE_WHITEOUT = '.wh..wh..opq';

/** Summarizes the single image in an archive of `docker save`. `baseDiffIds` are the layers of base images. */
export function summaryOf(archive: Buffer, baseDiffIds: ReadonlySet<string>): ImageSummary {
  const files = contentOf(archive);
  const [image] = jsonIn(files, '/manifest.json') as { Config: string; Layers: string[] | null }[];
  if (!image) throw new Error('the archive contains no image');
  const { config = {}, author, os, rootfs, history = [] } = jsonIn(files, `/${image.Config}`) as Config;
  const bottom = rootfs.diff_ids?.[0] ?? '';
  const baseLayers = Number(baseDiffIds.has(bottom));
  const layers = (image.Layers ?? []).map((name, at) => {
    const read = (): Tree => contentOf(dataIn(files, `/${name}`));
    return at < baseLayers ? baseTreeOf(bottom, read) : read();
  });
  return {
    config: { os, ...(author && { author }), ...withoutEmpty(config) },
    layers: layers.length - baseLayers,
    history: history
      .slice(baseLayers)
      .map(({ created_by = '', empty_layer }) => `${empty_layer ? '- ' : ''}${created_by}`),
    files: changesBetween(joined(layers.slice(0, baseLayers)), joined(layers)),
  };
}

/** Summarizes an image without layers, leaving out its history. */
export function summaryOfEmptyImage({ Os: os, Author: author, Config }: ImageDetails): ImageSummary {
  const config = { os, ...(author && { author }), ...withoutEmpty(Config ?? {}) };
  return { config, layers: 0, history: [], files: {} };
}

/** The layers of base images by their digest. Unpacking one takes longer than the rest of a summary. */
const baseTrees = new Map<string, Tree>();

function baseTreeOf(diffId: string, read: () => Tree): Tree {
  const tree = baseTrees.get(diffId) ?? read();
  baseTrees.set(diffId, tree);
  return tree;
}

/** Summarizes a tar archive of exported files. */
export function summaryOfFiles(archive: Buffer): ImageSummary {
  return { config: {}, layers: 0, history: [], files: changesBetween(new Map(), contentOf(archive)) };
}

function withoutEmpty(config: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const isSet = (value: unknown): boolean => !/^(null|""|false|\[\]|\{\})$/.test(JSON.stringify(value));
  return sorted(Object.entries(config).filter(([, value]) => isSet(value)));
}

function sorted<T>(entries: readonly (readonly [string, T])[]): Record<string, T> {
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function contentOf(archive: Buffer): Tree {
  const files: Tree = new Map();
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
      if (!open) return;
      const original = open.type === 'link' ? files.get(posix.resolve('/', open.linkName)) : undefined;
      files.set(posix.resolve('/', open.name), original ?? { entry: open, data: Buffer.concat(chunks) });
    },
  };
  if (archive.length === 0) return files;
  const reader = new TarReader(sink);
  const isCompressed = archive[0] === 0x1f && archive[1] === 0x8b;
  reader.write(isCompressed ? gunzipSync(archive) : archive);
  reader.end();
  files.delete('/');
  return files;
}

function dataIn(files: Tree, path: string): Buffer {
  const file = files.get(path);
  if (!file) throw new Error(`the archive lacks ${path}`);
  const { type, linkName } = file.entry;
  return type === 'symlink' ? dataIn(files, posix.resolve(posix.dirname(path), linkName)) : file.data;
}

function jsonIn(files: Tree, path: string): unknown {
  return JSON.parse(dataIn(files, path).toString());
}

/** Returns the files that a container with these layers sees. */
function joined(layers: readonly Tree[]): Tree {
  const tree: Tree = new Map();
  const removeBelow = (folder: string): void => {
    for (const path of tree.keys()) if (path.startsWith(posix.join(folder, '/'))) tree.delete(path);
  };
  for (const layer of layers) {
    for (const [path, { entry }] of layer) {
      const { dir, base } = posix.parse(path);
      const replaced = posix.join(dir, base.startsWith(WHITEOUT) ? base.slice(WHITEOUT.length) : base);
      if (base === OPAQUE_WHITEOUT) removeBelow(dir);
      else if (entry.type !== 'directory' && tree.delete(replaced)) removeBelow(replaced);
    }
    for (const [path, file] of layer) if (!posix.basename(path).startsWith(WHITEOUT)) tree.set(path, file);
  }
  return tree;
}

function changesBetween(base: Tree, tree: Tree): Record<string, string> {
  const [before, after] = [descriptionsOf(base), descriptionsOf(tree)];
  const paths = [...new Set([...before.keys(), ...after.keys()])];
  return sorted(
    paths
      .filter((path) => before.get(path) !== after.get(path) && !MOUNT_POINTS.includes(path))
      .map((path) => [readable(path), after.get(path) ?? 'removed']),
  );
}

function descriptionsOf(tree: Tree): Map<string, string> {
  const firstPaths = new Map<ArchiveFile, string>();
  const described = new Map<string, string>();
  for (const [path, file] of Object.entries(sorted([...tree]))) {
    const first = firstPaths.get(file);
    if (first === undefined) firstPaths.set(file, path);
    described.set(path, describe(path, file) + (first === undefined ? '' : ` = ${readable(first)}`));
  }
  return described;
}

function readable(name: string): string {
  const escaped = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16)}`;
  return isUtf8(pathOf(name)) ? decodeFileName(name) : name.replace(/[\x80-\xff]/g, escaped);
}

function describe(path: string, { entry, data }: ArchiveFile): string {
  const { type, mode, uid, gid, mtime, linkName } = entry;
  const time = mtime < BUILT_AFTER ? new Date(mtime * 1000).toISOString().slice(0, 10) : undefined;
  const target = type === 'link' || type === 'symlink' ? `-> ${readable(linkName)}` : undefined;
  const content = type === 'file' ? contentText(path, data) : undefined;
  const xattrs = [...entry.xattrs].map(([name, value]) => `${name}=${value.toString('hex')}`);
  const words = [type, mode.toString(8), `${uid}:${gid}`, time, target, content, ...xattrs];
  return words.filter((word) => word !== undefined).join(' ');
}

function contentText(path: string, data: Buffer): string {
  // Programs, and the output of xz, differ between machines.
  if (data.length > HASHED_BYTES_MAX) return 'large';
  if (data.toString('latin1', 0, XZ_MAGIC.length) === XZ_MAGIC) return 'xz';
  const isShown = isUtf8(data) && (data.length <= TEXT_MAX || posix.basename(path).startsWith('seen-'));
  if (isShown) return JSON.stringify(data.toString());
  return `sha256:${createHash('sha256').update(data).digest('hex').slice(0, 12)}`;
}

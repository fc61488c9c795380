import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { posix } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { nameOf, pathOf, type TarEntry } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import type { CaseFile, CaseFiles, Compression } from './build-case.ts';

/** Modification time of all files of a case, in seconds. */
export const FILE_TIME = Date.UTC(2020, 0, 2, 3, 4, 5) / 1000;
const FOLDER: CaseFile = { folder: 0o755 };

const COMPRESSORS: Readonly<Record<Compression, (input: Buffer) => Buffer>> = {
  gzip: (input) => gzipSync(input),
  zstd: (input) => zstdCompressSync(input),
  bzip2: (input) => execFileSync('bzip2', { input }),
  xz: (input) => execFileSync('xz', ['-0'], { input }),
};

/** Returns the same files, each after its parent folders. */
export function withParents(files: CaseFiles): Map<string, CaseFile> {
  const all = new Map<string, CaseFile>();
  const add = (path: string): void => {
    const parent = posix.dirname(path);
    if (parent !== '.' && !all.has(parent)) add(parent);
    all.set(path, files[path] ?? FOLDER);
  };
  for (const path of Object.keys(files)) add(path);
  return all;
}

/** Returns a tar archive of the files. */
export function archiveOf(files: CaseFiles): Buffer {
  return packed(entriesOf(files));
}

/** Returns a tar archive of regular files with this content. */
export function archiveOfBytes(files: Readonly<Record<string, Buffer>>): Buffer {
  return packed(Object.entries(files).map(([name, data]) => ({ ...EMPTY_FILE_ENTRY, name, data })));
}

/** Returns the modification time of a file with this content, in seconds. */
export type TimeOf = (content: Buffer) => number;

/** Creates a folder with the files. The folder itself keeps the current time. */
export function writeFiles(folder: string, files: CaseFiles, timeOf: TimeOf = () => FILE_TIME): void {
  const inFolder = (name: string): Buffer => pathOf(`${nameOf(folder)}/${name}`);
  const entries = entriesOf(files);
  fs.mkdirSync(folder);
  for (const { name, type, linkName, data, uid, gid, mode } of entries) {
    const path = inFolder(name);
    if (type === 'symlink') fs.symlinkSync(pathOf(linkName), path);
    else if (type === 'link') fs.linkSync(inFolder(linkName), path);
    else {
      if (type === 'directory') fs.mkdirSync(path);
      else fs.writeFileSync(path, data);
      fs.chownSync(path, uid, gid);
      fs.chmodSync(path, mode);
    }
  }
  for (const { name, type, data } of entries)
    if (type !== 'link') fs.lutimesSync(inFolder(name), timeOf(data), timeOf(data));
}

interface Entry extends TarEntry {
  readonly data: Buffer;
}

function packed(entries: readonly Entry[]): Buffer {
  const parts = entries.flatMap(({ data, ...entry }) => [
    headerOf({ ...entry, size: data.length }),
    data,
    paddingOf(data.length),
  ]);
  return Buffer.concat([...parts, TAR_END]);
}

/** Returns the archive entries of the files, each after its parent folders. */
export function entriesOf(files: CaseFiles): Entry[] {
  const defaults = { ...EMPTY_FILE_ENTRY, mtime: FILE_TIME, data: Buffer.alloc(0) };
  return [...withParents(files)].map(([path, file]) => ({
    ...defaults,
    name: tarNameOf(path),
    ...fieldsOf(file, files),
  }));
}

function fieldsOf(file: CaseFile, files: CaseFiles): Partial<Entry> {
  if (typeof file === 'string') return { data: Buffer.from(file) };
  if ('link' in file) return { type: 'symlink', mode: 0o777, linkName: tarNameOf(file.link) };
  if ('hardLink' in file) {
    const original = fieldsOf(files[file.hardLink] ?? '', files);
    return { ...original, type: 'link', linkName: tarNameOf(file.hardLink), data: Buffer.alloc(0) };
  }
  if ('program' in file) return { mode: 0o755, data: fs.readFileSync(file.program) };
  if ('archive' in file) {
    const plain = archiveOf(file.archive);
    return { data: file.compression === undefined ? plain : COMPRESSORS[file.compression](plain) };
  }
  const [uid, gid] = file.owner ?? [0, 0];
  if ('folder' in file) return { type: 'directory', mode: file.folder, uid, gid };
  const xattrs = new Map(
    Object.entries(file.xattrs ?? {}).map(([name, hex]) => [name, Buffer.from(hex, 'hex')]),
  );
  return { data: Buffer.from(file.content), mode: file.mode ?? EMPTY_FILE_ENTRY.mode, uid, gid, xattrs };
}

function tarNameOf(path: string): string {
  const bytesOf = (character: string): string =>
    character.isWellFormed() ? nameOf(character) : String.fromCharCode(character.charCodeAt(0) & 0xff);
  return Array.from(path, bytesOf).join('');
}

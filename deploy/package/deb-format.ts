import { constants, gzipSync, zstdCompressSync } from 'node:zlib';
import { nameOf, type TarEntry } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY, gnuHeaderOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import { type Content, FOLDER_MODE, foldersOf, modeOf, type Tree } from './tree.ts';

/* The format of deb(5): an ar archive with a version and two tar archives. */

/** The time of all files. It is fixed, so that the same files give the same package on every machine. */
export const PACKAGE_DATE = new Date('2026-01-01T00:00:00Z');
const MTIME = PACKAGE_DATE.getTime() / 1_000;

/** zstd is several times faster, and dpkg reads it, but Debian's policy and its tools for repositories do not allow it. */
export type Compression = 'gzip' | 'zstd' | 'none';

export function encodeDeb(control: Tree, data: Tree, compression: Compression): Buffer {
  return Buffer.concat([
    Buffer.from('!<arch>\n'),
    ...member('debian-binary', Buffer.from('2.0\n')),
    ...tarMember('control', control, compression),
    ...tarMember('data', data, compression),
  ]);
}

function member(name: string, content: Buffer): Buffer[] {
  const fields = [
    [name, 16],
    [MTIME, 12],
    [0, 6],
    [0, 6],
    ['100644', 8],
    [content.length, 10],
  ] as const;
  const header = fields.map(([value, width]) => `${value}`.padEnd(width)).join('');
  return [Buffer.from(`${header}\`\n`), content, Buffer.alloc(content.length % 2, '\n')];
}

function tarMember(name: string, tree: Tree, compression: Compression): Buffer[] {
  const folders = foldersOf(tree).map((path) => header(path, { type: 'directory', mode: FOLDER_MODE }));
  const files = [...tree].sort(([a], [b]) => (a < b ? -1 : 1)).flatMap(blocksOf);
  const tar = Buffer.concat([...folders, ...files, TAR_END]);
  if (compression === 'none') return member(`${name}.tar`, tar);
  if (compression === 'gzip') return member(`${name}.tar.gz`, gzipSync(tar));
  const params = { [constants.ZSTD_c_checksumFlag]: 1 };
  return member(`${name}.tar.zst`, zstdCompressSync(tar, { params }));
}

function blocksOf([path, content]: readonly [string, Content]): Buffer[] {
  if ('linkTo' in content) return [header(path, { type: 'symlink', mode: 0o777, linkName: content.linkTo })];
  return [
    header(path, { size: content.length, mode: modeOf(path, content) }),
    content,
    paddingOf(content.length),
  ];
}

function header(path: string, entry: Partial<TarEntry>): Buffer {
  return gnuHeaderOf({
    ...EMPTY_FILE_ENTRY,
    name: path === '.' ? path : nameOf(`./${path}`),
    mtime: MTIME,
    ...entry,
  });
}

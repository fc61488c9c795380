import { posix } from 'node:path';
import type { CaseFile, CaseFiles, Compression } from '../build-case.ts';
import { withParents } from '../case-files.ts';
import type { Choices } from './choices.ts';
import type { Paths } from './draft.ts';

const FILE_MODES = [0o600, 0o755, 0o444, 0o666, 0o4755, 0o2750];
const FOLDER_MODES = [0o700, 0o775, 0o1777, 0o2755, 0o555];
const LINKS_MAX = 4;

/** Groups of related files. An empty text stands for a regular file with random attributes. */
const GROUPS: readonly CaseFiles[] = [
  { 'app-1.0.jar': '', 'b.txt': '', '.hidden': '' },
  { 'src/main.c': '', 'src/deep/er/x.txt': '', 'src/empty': { folder: 0o755 } },
  { 'package.json': '', 'pkg/a/package.json': '', 'pkg/b/c/package.json': '', 'pkg/a/x.md': '' },
  { 'real/a.so': '', 'real/b.so': { link: 'a.so' }, soft: { link: 'real' } },
  { 'dir/in.txt': '', 'dir/up': { link: '../a.txt' }, 'to-in': { link: 'dir/in.txt' } },
  {
    'dir/sub/f': '',
    'dir/abs': { link: '/a.txt' },
    'dir/out': { link: '../../../a.txt' },
    sub: { link: '/dir/sub' },
  },
  { 'broken/f': '', 'broken/dangling': { link: 'nowhere' }, 'broken/loop': { link: 'loop' } },
  { 'rootfs/lib/new.so': '', 'rootfs/etc/app.conf': '', 'rootfs/srv/data/own.txt': '' },
  { 'rootfs/bin/tool': '', 'rootfs/var/run/pid': '', 'rootfs/tmp/t': '' },
  { 'clash/srv/data': '', 'clash/app': { link: 'srv' }, 'clash/a.txt/f': '' },
  { 'twins/one': '', 'twins/two': { hardLink: 'twins/one' } },
];

const ODD_NAMES = [
  ...['with blank', 'ü日本.txt', 'a[1].txt', 'st*r', 'q?', '$A', '-dash', "it's", 'quo"te', 'back\\slash'],
  ...[
    '#hash',
    '!bang',
    'a:b',
    'a,b',
    '..dots',
    '\udcff\udcfe.txt',
    'new\nline',
    'caf\udce9',
    'n'.repeat(120),
  ],
];

const ARCHIVE_NAMES: readonly (readonly [string, Compression?])[] = [
  ['p.tar'],
  ['p.tar.gz', 'gzip'],
  ['p.tar.bz2', 'bzip2'],
  ['p.tar.xz', 'xz'],
  ['p.tar.zst', 'zstd'],
  ['packed.bin', 'gzip'],
];

/** Returns the files of a small context. */
export function contextFiles(choose: Choices, groupsMax = 3): CaseFiles {
  const odd = choose.maybe(0.2, () => ({ [choose.oneOf(['', 'odd/']) + choose.oneOf(ODD_NAMES)]: '' }));
  const groups = choose.several(1, groupsMax, () => choose.oneOf(GROUPS));
  const all = withParents(Object.assign({ 'a.txt': '' }, ...groups, ...odd) as CaseFiles);
  return Object.fromEntries([...all].map(([path, file], at) => [path, withAttributes(choose, file, at)]));
}

function withAttributes(choose: Choices, file: CaseFile, number: number): CaseFile {
  const owner = choose.chance(0.15) ? { owner: [choose.oneOf([7, 101]), 8] as const } : {};
  const isPlain = choose.chance(0.7);
  if (file === '') {
    const content = choose.chance(0.05) ? '' : `${number}\n`;
    return isPlain ? content : { content, mode: choose.oneOf(FILE_MODES), ...owner };
  }
  if (typeof file === 'string' || !('folder' in file) || isPlain) return file;
  return { folder: choose.oneOf(FOLDER_MODES), ...owner };
}

/** Returns an archive for ADD, or a file that only has the name of one. */
export function archiveFile(choose: Choices): CaseFiles {
  if (choose.chance(0.08)) return { 'p.tar.gz': 'no archive\n' };
  const [name, compression] = choose.oneOf(ARCHIVE_NAMES);
  return { [name]: { archive: contextFiles(choose, 1), ...(compression && { compression }) } };
}

/** Returns the paths that lead to a file or folder, those through a link to a folder included. */
export function pathsOf(files: CaseFiles): Paths {
  const all = withParents(files);
  const paths: Paths = { files: [], folders: [] };
  for (const path of all.keys()) {
    const real = resolved(all, path);
    if (real === undefined) continue;
    (isFolder(all.get(real)) ? paths.folders : paths.files).push(path);
    if (real === path) continue;
    for (const [child, file] of all)
      if (posix.dirname(child) === real && !isFolder(file))
        paths.files.push(`${path}/${posix.basename(child)}`);
  }
  // A Dockerfile is UTF-8 text with one instruction on a line, so it cannot name the others.
  const isWritable = (path: string): boolean => path.isWellFormed() && !path.includes('\n');
  return { files: paths.files.filter(isWritable), folders: paths.folders };
}

function isFolder(file: CaseFile | undefined): boolean {
  return typeof file === 'object' && 'folder' in file;
}

function resolved(all: ReadonlyMap<string, CaseFile>, path: string, links = 0): string | undefined {
  const file = all.get(path);
  if (file === undefined || links > LINKS_MAX) return undefined;
  if (typeof file === 'string' || !('link' in file)) return path;
  return resolved(all, posix.resolve('/', posix.dirname(path), file.link).slice(1), links + 1);
}

/** Returns a pattern with wildcards that matches the path. */
export function wildcardFor(choose: Choices, path: string): string {
  const { dir, base, ext } = posix.parse(path.replace(/[^\w./-]+/gu, '*'));
  const [first = '', rest] = [base[0], base.slice(1)];
  const parents = dir === '' ? [] : dir.split('/');
  return choose.weighted(
    [4, () => posix.join(dir, `*${ext}`)],
    [2, () => posix.join(dir, `${first}*`)],
    [1, () => posix.join(dir, '*')],
    [1, () => posix.join(dir, `?${rest}`)],
    [1, () => posix.join(dir, `${choose.oneOf([`[${first}z]`, '[a-z]', '[^0-9]', '[!0-9]'])}${rest}`)],
    [2, () => posix.join(...parents.map((name) => choose.oneOf([name, '*', `${name[0]}*`])), `${base}*`)],
  );
}

/** Returns a pattern as ignore files, `--exclude` and `--parents` take them. */
export function patternFor(choose: Choices, path: string): string {
  const { dir, base, ext } = posix.parse(path.replace(/[^\w./-]+/gu, '*'));
  const [top = ''] = posix.join(dir, base).split('/');
  return choose.weighted(
    [3, () => posix.join(dir, base)],
    [3, () => wildcardFor(choose, path)],
    [3, () => `**/${choose.oneOf([base, `*${ext}`])}`],
    [2, () => choose.oneOf([`${top}/**`, `${top}/**/${base}`, `${top}/*`, `**${ext}`, base])],
  );
}

/** Returns the text of an ignore file for these paths. */
export function ignoreFile(choose: Choices, { files, folders }: Paths): string {
  const pattern = (): string => {
    const plain = patternFor(choose, choose.oneOf([...files, ...folders]));
    const forms = [`/${plain}`, `./${plain}`, `${plain}/`, `  ${plain}  `, `x/../${plain}`];
    return choose.chance(0.7) ? plain : choose.oneOf(forms);
  };
  const lines = [
    ...choose.maybe(0.15, () => choose.oneOf(['# a.txt', '', 'Dockerfile', '.dockerignore', '*', '**'])),
    ...choose.several(1, 2, pattern),
    ...choose.several(0, 2, () => `!${pattern()}`),
    ...choose.maybe(0.2, pattern),
    // The one file that instructions may rely on.
    '!a.txt',
  ];
  return (choose.chance(0.05) ? '\ufeff' : '') + lines.join(choose.chance(0.1) ? '\r\n' : '\n');
}

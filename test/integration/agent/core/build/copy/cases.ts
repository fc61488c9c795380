import { gzipSync } from 'node:zlib';
import { decodeFileName, type EntryType, nameOf, type TarEntry } from '#proto/image/tar-entry.ts';
import { type Item, tarOf } from '../../image/support.ts';

/**
 * The instructions of a stage that starts from `scratch`, and the files of its image as `describe` gives them, or the error.
 * dockerd 26.1 and 28.5 give the same, unless a comment says otherwise; BuildKit's source decides about `--parents`.
 */
export type CopyCase = readonly [instructions: string, expected: string | RegExp];

const file = (name: string, more: Partial<Item> = {}): Item => ({ name, content: '', ...more });
const link = (name: string, linkName: string): Item => ({ name, type: 'symlink', linkName });
const folder = (name: string, more: Partial<Item> = {}): Item => ({
  name,
  type: 'directory',
  mode: 0o755,
  ...more,
});

const SYSTEM = tarOf(
  ...[folder('etc'), folder('usr'), folder('usr/lib'), file('usr/lib/libz.so.1'), link('lib', 'usr/lib')],
  file('etc/passwd', { content: 'root:x:0:5:::\nweb:x:101:102:::\n' }),
  file('etc/group', { content: 'web:x:103:\n' }),
);
const OWNED = tarOf(
  folder('.', { mode: 0o700, uid: 7 }),
  folder('pkg', { mode: 0o750, uid: 7, gid: 8 }),
  file('pkg/own', { uid: 7, gid: 8 }),
);

/** The build context of all cases. */
export const CONTEXT: readonly Item[] = [
  ...[file('a.txt'), file('b.txt'), file('x.sh', { mode: 0o700 }), file('[x]'), file(nameOf('ü.md'))],
  ...[folder('pkg'), file('pkg/p.json'), folder('pkg/a'), file('pkg/a/p.json'), file('pkg/a/i.js')],
  ...[folder('pkg/b'), folder('pkg/b/c'), file('pkg/b/c/p.json')],
  ...[
    folder('links'),
    link('links/pkg', '../pkg'),
    link('links/up', '../../../a.txt'),
    link('links/abs', '/b.txt'),
  ],
  ...[folder('bad'), link('bad/dangling', '/etc/passwd'), link('bad/loop', 'loop')],
  ...[folder('rootfs'), folder('rootfs/lib'), file('rootfs/lib/new'), folder('flat'), file('flat/a')],
  ...[folder('hard'), file('hard/1'), { name: 'hard/2', type: 'link', linkName: 'hard/1' } as const],
  ...[
    folder('odd'),
    { name: 'odd/pipe', type: 'fifo', mode: 0o640 } as const,
    file('odd/suid', { mode: 0o4755 }),
  ],
  file('system.tar', { content: SYSTEM }),
  file('owned.tgz', { content: gzipSync(OWNED) }),
  file('up.tar', { content: tarOf(file('../../up')) }),
  file('rootfs.tar', { content: tarOf(folder('lib'), file('lib/new')) }),
  file('sgid.tar', { content: tarOf(folder('shared', { mode: 0o2775, gid: 9 })) }),
];

const WITH_SYSTEM = 'ADD system.tar /\n';
const ETC = 'etc/ etc/group etc/passwd';
const USR = 'usr/ usr/lib/ usr/lib/libz.so.1';
const FROM_SYSTEM = `${WITH_SYSTEM}ADD owned.tgz /\nFROM scratch\n`;

/** Cases in which both builders agree. */
const COMMON: readonly CopyCase[] = [
  ['COPY /a.txt ./b.txt pkg/../x.sh /', 'a.txt b.txt x.sh(700)'],
  ['COPY a.txt none* /o/', 'o/ o/a.txt'],
  ['COPY [[]x] ?.md [a-a].txt /', '[x] a.txt ü.md'],
  ['COPY pkg/*/p.json pkg/*/*/p* /', 'p.json'],
  ['COPY links/up links/abs /', 'abs up'],
  ['COPY links /', 'abs->/b.txt pkg->../pkg up->../../../a.txt'],
  ['COPY links/pkg/a /', 'i.js p.json'],
  ['COPY hard /', '1 2=>1'],
  ['COPY bad/dangling /', /not found|does not exist/],
  ['COPY bad/loop /', /too many links|forbidden path/],
  ['COPY a.txt /f\nCOPY pkg /f', /non-directory|not a directory/],
  ['COPY a.txt /f\nCOPY b.txt /f/g', /non-directory|not a directory/],
  ['COPY bad /\nCOPY a.txt /dangling', 'dangling->/etc/passwd etc/ etc/passwd loop->loop'],
  ['COPY bad /\nCOPY a.txt /loop', /too many links/],
  ['WORKDIR /w/x\nCOPY a.txt ..\nCOPY b.txt .', 'w/ w/a.txt w/x/ w/x/b.txt'],
  [`${WITH_SYSTEM}COPY flat /lib`, `${ETC} lib->usr/lib usr/ usr/lib/ usr/lib/a usr/lib/libz.so.1`],
  [`${WITH_SYSTEM}ADD rootfs.tar /`, `${ETC} lib/ lib/new ${USR}`],
  [`${FROM_SYSTEM}COPY --from=0 /pkg /o`, 'o/ o/own(7:8)'],
  [`${FROM_SYSTEM}COPY --from=0 --chown=1 /pkg/own /o/`, 'o/(1:1) o/own(1:1)'],
  ['ADD owned.tgz /o', 'o/ o/pkg/(750,7:8) o/pkg/own(7:8)'],
  // Debian's dockerd 28.5 refuses this archive.
  ['ADD up.tar /o/', 'o/ o/up'],
];

export const BUILDKIT: readonly CopyCase[] = [
  ...COMMON,
  ['COPY ../a.txt /../../b.txt ../pkg/a/*.js /', 'a.txt b.txt i.js'],
  ['COPY a.txt/ /f', 'f'],
  ['COPY a.txt /o/.\nCOPY a.txt /p/q/..', 'o/ o/a.txt p'],
  ['COPY links/pkg/*.json /', 'p.json'],
  ['COPY a.txt links/*/p.json /', 'a.txt'],
  [`${FROM_SYSTEM}COPY --from=0 /lib/libz.so* /`, 'libz.so.1'],
  ['COPY a.txt /\nCOPY none* /o/', 'a.txt'],
  ['COPY none/* /o/', /lstat .*\/none: no such file or directory/],
  ['COPY bad/d* /', /not found/],
  ['COPY [a-]* /', /syntax error in pattern/],
  ['COPY odd /', 'pipe|(640) suid(4755)'],
  [`${WITH_SYSTEM}COPY rootfs /`, /cannot copy to non-directory: .*\/lib/],
  [`${WITH_SYSTEM}COPY a.txt rootfs /`, /cannot copy to non-directory: .*\/lib/],
  ['COPY pkg /\nCOPY flat /', /cannot replace to directory .*\/a with file/],
  ['COPY pkg /\nCOPY flat/a /', /cannot replace to directory .*\/a with file/],
  ['COPY flat /\nCOPY pkg /', /cannot copy to non-directory: .*\/a/],
  ['ADD owned.tgz /\nCOPY --chown=1:2 flat /pkg', 'pkg/(750,7:8) pkg/a(1:2) pkg/own(7:8)'],
  ['COPY --chown=1:2 flat /o/p', 'o/(1:2) o/p/(1:2) o/p/a(1:2)'],
  ['ADD sgid.tar /\nCOPY a.txt /shared/o/', 'shared/(2775,0:9) shared/o/(2755,0:9) shared/o/a.txt'],
  [
    `${WITH_SYSTEM}COPY --chown=root a.txt /r\nCOPY --chown=web a.txt /s\nCOPY --chown=:web a.txt /t\nFROM scratch\nCOPY --from=0 /? /`,
    'r s(101:102) t(0:103)',
  ],
  ['COPY --chown=1: a.txt /', 'a.txt(1:0)'],
  ['COPY --chown=web a.txt /', /invalid user index/],
  ['COPY --chown=1:web a.txt /', /invalid user index/],
  ['COPY --chmod=9 none* /', /chmod/],
  ['COPY --chmod=000004711 hard links/pkg/b /', '1(4711) 2=>1(4711) c/(4711) c/p.json(4711)'],
  ['COPY <<a.txt x.sh /o\ntext\na.txt', 'o'],
  ['COPY http://localhost/a /', /source can't be a URL for COPY/],
  ['ADD --checksum=sha256:00 a.txt /', /checksum (requires|can't be specified for non-)/],
  ['ADD --checksum=sha256:00 a.txt b.txt /', /checksum can't be specified for multiple sources/],
  // dockerd 26.1 does not know the flags of these cases, or ignores `--chown` for archives.
  ['ADD --chown=1:2 owned.tgz /o', 'o/(1:2) o/pkg/(750,1:2) o/pkg/own(1:2)'],
  ['ADD --unpack=false up.tar /', 'up.tar'],
  ['COPY --chmod=g=u,o= a.txt x.sh /', 'a.txt(660) x.sh(770)'],
  ['COPY --exclude=1 hard /', '2'],
  ['COPY --exclude=[ a.txt /', /syntax error in pattern/],
  ['COPY --exclude=**.json --exclude=/a pkg /', 'a/ a/i.js b/ b/c/'],
  ['COPY --exclude=* --exclude=!b/c/p.json pkg /', 'b/ b/c/ b/c/p.json'],
  ['COPY --exclude=*.txt *.txt /', 'a.txt b.txt'],
  [`${WITH_SYSTEM}COPY --exclude=lib rootfs /`, `${ETC} lib->usr/lib ${USR}`],
  [`${WITH_SYSTEM}COPY --exclude=lib --exclude=!lib/new rootfs /`, /cannot copy to non-directory: .*\/lib/],
  ['COPY --parents ./**/p.json /', 'pkg/ pkg/a/ pkg/a/p.json pkg/b/ pkg/b/c/ pkg/b/c/p.json pkg/p.json'],
  ['COPY --parents pkg/*/p.json a.txt /o', 'o/ o/a.txt o/pkg/ o/pkg/a/ o/pkg/a/p.json'],
  ['COPY --parents pkg/./b/./c /', 'b/ b/c/ b/c/p.json'],
  ['COPY --parents p*/./**/c links/pkg/./a/*.js /', 'a/ a/i.js b/ b/c/ b/c/p.json'],
  ['COPY --parents links/up /', 'links/ links/up->../../../a.txt'],
  ['COPY --parents --exclude=**/*.js pkg/a/ /', 'pkg/ pkg/a/ pkg/a/p.json'],
  [`${FROM_SYSTEM}COPY --from=0 --parents /pkg/own /`, 'pkg/(750,7:8) pkg/own(7:8)'],
  [
    'ADD owned.tgz /\nCOPY --parents --chown=1:2 pkg/a/i.js /',
    'pkg/(7:8) pkg/a/(1:2) pkg/a/i.js(1:2) pkg/own(7:8)',
  ],
  // BuildKit 0.25 copies nothing in these cases, without an error.
  ['COPY --parents pkg/none /', /"\/pkg\/none": not found/],
  ['COPY --parents links/pkg/p.json /', /"\/links\/pkg\/p.json": not found/],
];

export const CLASSIC: readonly CopyCase[] = [
  ...COMMON,
  ['COPY ../a.txt /', /forbidden path outside the build context/],
  ['COPY none* other* /', /no source files were specified/],
  ['COPY none/* a.txt /', 'a.txt'],
  ['COPY *.txt .', /the destination must be a directory and end with a \//],
  [`${WITH_SYSTEM}COPY rootfs /`, `${ETC} lib/ lib/new ${USR}`],
  ['COPY pkg/b /a\nCOPY flat /', 'a'],
  ['COPY --chown=1:2 flat /o/p', 'o/ o/p/(1:2) o/p/a(1:2)'],
  ['ADD --chown=1:2 owned.tgz /o', 'o/ o/pkg/(750,7:8) o/pkg/own(7:8)'],
];

type Described = Pick<TarEntry, 'name' | 'type' | 'mode' | 'uid' | 'gid' | 'linkName'>;

/**
 * Describes files in one line: `folder/`, `fifo|`, `link->target`, `hard=>link`, and in brackets a mode or owner other than
 * the usual one.
 */
export function describe(entries: Iterable<Described>): string {
  return Array.from(entries, ({ name, type, mode, uid, gid, linkName }) => {
    const marks: Partial<Record<EntryType, string>> = {
      directory: '/',
      fifo: '|',
      symlink: '->',
      link: '=>',
    };
    const isUsual = type === 'symlink' || mode === (type === 'directory' ? 0o755 : 0o644);
    const facts = [...(isUsual ? [] : [mode.toString(8)]), ...(uid + gid === 0 ? [] : [`${uid}:${gid}`])];
    return decodeFileName(
      `${name}${marks[type] ?? ''}${linkName}${facts.length > 0 ? `(${facts.join()})` : ''}`,
    );
  }).join(' ');
}

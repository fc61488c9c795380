import type { CaseFiles } from './build-case.ts';

/* What builds find outside their case: base images, and files on a server. */

/**
 * The program `see NAME [PATH…]` writes what an instruction sees into /tmp/seen-NAME: user, folder and environment, and for each
 * path its files and whether they can be changed.
 */
const SEE = String.raw`#!/bin/sh
exec >"/tmp/seen-$1" 2>&1
shift
id
pwd
env | sort | sed -e '/^PWD=/d' -e '/^SHLVL=/d' -e '/^HOSTNAME=/s/=.*//' \
  -e 's|/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin|STANDARD|'
for path; do
  find -H "$path" -maxdepth 1 -exec stat -c '%n %A %u:%g' {} + 2>/dev/null | sort
  if [ -f "$path" ]; then head -c 40 "$path"; fi 2>/dev/null
  if [ -d "$path" ] && touch "$path/written" 2>/dev/null; then echo writable; fi
done
`;

const APPLETS =
  'sh cat chmod chown echo env false find grep head hostname id ln ls mkdir mkfifo mv pwd rm sed sort stat touch true';

/** The attribute that `setcap cap_net_bind_service=ep` writes. */
const NET_BIND_SERVICE = '0100000200040000000000000000000000000000';

function systemWith(bin: string): CaseFiles {
  return {
    [`${bin}/busybox`]: { program: '/bin/busybox' },
    [`${bin}/see`]: { content: SEE, mode: 0o755 },
    ...Object.fromEntries(APPLETS.split(' ').map((name) => [`${bin}/${name}`, { link: 'busybox' }])),
    'etc/passwd': 'root:x:0:0:root:/root:/bin/sh\nweb:x:101:102::/srv:/bin/sh\n',
    'etc/group': 'root:x:0:\nweb:x:102:\nother:x:200:web\n',
    tmp: { folder: 0o1777 },
    srv: { folder: 0o750, owner: [101, 102] },
    'srv/data/own.txt': { content: 'own\n', mode: 0o640, owner: [101, 200] },
    'srv/data/setuid': { content: 'setuid\n', mode: 0o4755 },
    'srv/data/capable': {
      content: 'capable\n',
      mode: 0o755,
      xattrs: { 'security.capability': NET_BIND_SERVICE },
    },
    'srv/data/twin': { hardLink: 'srv/data/setuid' },
    'srv/data/to-own': { link: 'own.txt' },
    'srv/shared': { folder: 0o2775, owner: [0, 200] },
  };
}

export interface BaseImage {
  readonly files: CaseFiles;
  readonly config: Readonly<Record<string, unknown>>;
}

/** Images by their name. Each has one layer. */
export const BASE_IMAGES = {
  busybox: { files: systemWith('bin'), config: { Cmd: ['sh'] } },
  /** Has links in place of /bin and /lib, like Debian, and settings to inherit. */
  linked: {
    files: {
      ...systemWith('usr/bin'),
      bin: { link: 'usr/bin' },
      lib: { link: 'usr/lib' },
      'usr/lib/libz.so.1': 'libz\n',
      'usr/lib/libz.so': { link: '/lib/libz.so.1' },
      run: { folder: 0o755 },
      'var/run': { link: '/run' },
    },
    config: {
      Env: ['PATH=/usr/bin', 'A=of-base'],
      WorkingDir: '/usr/src',
      Entrypoint: ['echo'],
      Cmd: ['base'],
      Labels: { base: 'linked' },
      ExposedPorts: { '80/tcp': {} },
      Volumes: { '/srv/shared': {} },
      StopSignal: 'SIGQUIT',
      Healthcheck: { Test: ['CMD', 'true'], Retries: 2 },
    },
  },
  triggers: {
    files: systemWith('bin'),
    config: { User: 'web', OnBuild: ['ARG B=of-trigger', 'ENV C=$B', 'WORKDIR /triggered'] },
  },
} as const satisfies Readonly<Record<string, BaseImage>>;

/** Ports on the loopback address of each engine's network namespace. Nothing listens on `closed`. */
export const PORTS = { files: 8080, git: 8081, closed: 1 } as const;

/** Files that are served over HTTP. */
export const SERVED_FILES = {
  'notes.txt': 'notes\n',
  'index.html': 'index\n',
  'with blank': 'blank\n',
  'pack.tar.gz': { archive: { 'packed/file': { content: 'packed\n', owner: [7, 8] } }, compression: 'gzip' },
} as const satisfies CaseFiles;

/** The files of the Git repository `repo.git`, on its branch `main` and under its tag `v1`. */
export const REPOSITORY_FILES: CaseFiles = {
  'readme.md': 'readme\n',
  'sub/run.sh': { content: 'run\n', mode: 0o755 },
  'sub/to-readme': { link: '../readme.md' },
};

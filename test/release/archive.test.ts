import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { releaseFile } from '#test/support/debian/release-files.ts';

const root = mkdtempSync(join(tmpdir(), 'shoal-archive-test-'));
test.after.always(() => rmSync(root, { recursive: true, force: true }));

/** Runs a command in a root folder that has only busybox: neither libraries nor a package manager. */
function inside(script: string): string {
  const { status, stdout, stderr } = spawnSync(
    '/usr/sbin/chroot',
    [root, '/bin/busybox', 'sh', '-euc', script],
    {
      env: { PATH: '/usr/local/bin:/bin' },
      encoding: 'utf8',
    },
  );
  if (status !== 0) throw new Error(`${script}: ${stdout}${stderr}`);
  return stdout;
}

function makeRoot(): void {
  for (const folder of ['bin', 'dev', 'etc', 'tmp', 'usr/bin'])
    mkdirSync(join(root, folder), { recursive: true });
  copyFileSync('/usr/bin/busybox', join(root, 'bin/busybox'));
  writeFileSync(join(root, 'dev/null'), '');
  const busybox = spawnSync('/usr/sbin/chroot', [root, '/bin/busybox', '--install', '-s', '/bin'], {
    encoding: 'utf8',
  });
  if (busybox.status !== 0) throw new Error(busybox.stderr);
}

function filesOf(...folders: readonly string[]): string[] {
  return folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
      .filter((entry) => !entry.isDirectory())
      .map((entry) => join(entry.parentPath, entry.name)),
  );
}

test('archive: installs into a root folder without libraries, is upgraded, and removed without a trace', (t) => {
  makeRoot();
  chmodSync(root, 0o755);
  const before = filesOf('bin', 'usr');
  const archive = releaseFile('archive', join(root, 'tmp'));
  inside(`cd /tmp && tar -xzf ${archive.slice(root.length)} && rm *.tar.gz`);

  t.regex(
    inside('umask 077; /tmp/shoal-*/install.sh'),
    /^Copying the program to \/opt\/shoal\n(.*\n)*Installed\./,
  );
  t.regex(inside('shoal --version'), /^\d+\.\d+\.\d+\n$/);
  t.is(inside('shoald --validate'), 'configuration OK\n');
  t.regex(inside('/usr/local/bin/nft --version; /usr/local/bin/ip -V'), /^nftables.*\nip utility/);
  const haproxy = inside('/usr/local/bin/setpriv --reuid=65530 /opt/shoal/linux/bin/haproxy -vv');
  t.regex(haproxy, /Built with OpenSSL.*Built with Lua/s);
  t.regex(
    inside('cd /opt/shoal/linux/licenses && cat haproxy liblua5* libssl3* SOURCES'),
    /package\/haproxy\//,
  );
  t.regex(inside('rsync --version'), /^rsync +version/);
  t.regex(inside('restic version'), /^restic \d/);
  t.regex(inside('cd /opt/shoal/linux/licenses && cat rsync restic SOURCES'), /package\/golang-[\d.]+\//);
  writeFileSync(join(root, 'etc/shoal/daemon.json'), '{"debug": true}');

  inside('/tmp/shoal-*/install.sh');
  t.is(inside('cat /etc/shoal/daemon.json'), '{"debug": true}');

  inside('/opt/shoal/install.sh --remove');
  t.deepEqual(filesOf('bin', 'usr'), before);
  t.false(existsSync(join(root, 'opt/shoal')));
  t.throws(() => inside('/tmp/shoal-*/install.sh --remove'), {
    message: /Shoal is not installed in \/opt\/shoal/,
  });
});

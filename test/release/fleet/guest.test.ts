import { chmodSync, copyFileSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { profileText } from '#agent/core/linux/security/default-profile.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { openFleet } from '#test/support/debian/fleet.ts';
import { startGuest } from '#test/support/debian/guest.ts';
import type { Laptop } from '#test/support/debian/laptop.ts';
import { releaseFile } from '#test/support/debian/release-files.ts';
import { leanArchive } from '#test/support/debian/root-folder.ts';
import { RECIPES } from '#test/support/gallery/recipes.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { Finished } from '../../support/debian/laptop.ts';

/** Emulation is slow. */
const HEARTBEAT = '90s';
const WRITES = [
  '/proc/sys/kernel/domainname',
  '/proc/sys/net/ipv4/ip_default_ttl',
  '/proc/sys/kernel/shmmni',
  '/proc/self/comm',
];
/** Prints the profile, what it has written, and whether it can mount. */
const PROBE = `cat /proc/self/attr/current
  for path in ${WRITES.join(' ')}; do ! echo 64 2>/dev/null >$path || echo wrote $path; done
  ! mount -t tmpfs none /tmp 2>/dev/null || echo mounted`;
/** Confines `wg` as Ubuntu does from 25.04 on: it may open no file outside /etc/wireguard. */
const WG_PROFILE = `abi <abi/4.0>,
include <tunables/global>
profile wg /usr/bin/wg flags=(attach_disconnected) {
  include <abstractions/base>
  /usr/bin/wg mr,
  /etc/wireguard/** rw,
  capability net_admin,
  network netlink, network inet, network inet6,
}`;
/** The system's profile names /usr/bin/crun, and so misses the path from which the daemon runs it. This one applies, the harder case. */
const CRUN_PROFILE = 'abi <abi/4.0>, profile crun /run/shoal/engine/crun.bin flags=(unconfined) { userns, }';
/** Each of the two needs a signal between PostgreSQL's processes. The holder keeps its lock until the other session waits for it. */
const LOCK_AND_CHECKPOINT = `export PATH=/usr/lib/postgresql/15/bin:$PATH PGDATA=/tmp/db PGHOST=/tmp
  cat /proc/self/attr/current
  initdb --no-sync >&2
  pg_ctl start -t 600 -o "-k /tmp -c fsync=off -c deadlock_timeout=1h" >&2
  sql() { timeout 240 psql -Atc "$1"; }
  await_lock() { echo "do 'begin while not exists (select from pg_locks where objid = 7 and $1) loop perform pg_sleep(0.2); end loop; end'"; }
  sql "select pg_advisory_lock(7); $(await_lock 'not granted')" >&2 &
  sql "$(await_lock granted)" >&2
  sql "select 'woken' from pg_advisory_lock(7)"
  sql checkpoint`;
const NO_NEW_PRIVILEGES = ['--security-opt', 'no-new-privileges'];

type Docker = (...args: string[]) => Promise<Finished>;

function loadCommand(profile: string): string {
  return `echo '${profile}' | apparmor_parser --replace`;
}

test.serial(
  "Debian's kernel: its WireGuard meets that of another node, AppArmor confines containers, and limits hold",
  async (t) => {
    t.timeout(40 * 60_000);
    const fleet = await openFleet(t, 1);
    const { lan, laptop, hosts } = fleet;
    const [address, deb] = [lan.addressOf(9), releaseFile('deb', lan.folder)];
    await using guest = await startGuest(fleet, address, deb);
    await laptop.output('shoal', 'cluster', 'create', '--yes', '--package', deb, ...hosts);
    await laptop.output('docker', 'swarm', 'update', '--dispatcher-heartbeat', HEARTBEAT);
    await laptop.output(
      'docker',
      'build',
      '-t',
      'app:1',
      busyboxContext(
        join(laptop.home, 'app'),
        'RUN mkdir -p /tmp /www && head -c 300000 /dev/zero >/www/large\n',
      ),
    );
    const inGuest = (script: string): Promise<string> => laptop.output('ssh', `root@${address}`, script);
    await guest.booted();
    await inGuest(loadCommand(WG_PROFILE));
    t.regex(await inGuest('wg set none private-key /etc/hostname 2>&1 | cat'), /Permission denied/);
    t.regex(
      await laptop.output('shoal', 'node', 'add', '--yes', '--package', deb, `root@${address}`),
      /turn AppArmor on/,
    );
    t.regex(await laptop.output('shoal', 'cluster', 'tunnels'), /^guest +kernel *$/m);

    const create = ['shoal', 'service', 'create', '--constraint', 'node.hostname==guest'];
    const limited = '--name web -p 8080:80 --limit-memory 32m --limit-cpu 0.5 app:1 httpd -f -h /www';
    await laptop.output(...create, ...limited.split(' '));
    t.is(
      (await laptop.output('curl', '-fsS', `http://${fleet.servers[0].address}:8080/large`)).length,
      300_000,
    );

    await checkContainers(t, laptop, address);
  },
);

async function checkContainers(t: ExecutionContext, laptop: Laptop, address: string): Promise<void> {
  const forward = laptop.start(
    'ssh',
    '-N',
    '-L',
    `${laptop.home}/guest.sock:/run/shoal/docker.sock`,
    `root@${address}`,
  );
  t.teardown(() => void forward.kill());
  await waitFor('the socket is forwarded', () => existsSync(`${laptop.home}/guest.sock`));
  const docker = (...args: string[]) =>
    laptop.run('docker', '-H', `unix://${laptop.home}/guest.sock`, ...args);
  const [task = '', image = ''] = (await docker('ps', '--format', '{{.ID}} {{.Image}}')).out
    .trim()
    .split(' ');
  const limits = 'cat /proc/self/attr/current /sys/fs/cgroup/memory.max /sys/fs/cgroup/cpu.max';
  t.is(
    (await docker('exec', task, 'sh', '-c', limits)).out,
    'shoal-default (enforce)\n33554432\n50000 100000\n',
  );
  t.is((await docker('inspect', '-f', '{{.AppArmorProfile}}', task)).out, 'shoal-default\n');
  t.is(
    (
      await docker(
        'run',
        '--rm',
        '-m',
        '16m',
        '--memory-swap',
        '16m',
        image,
        'dd',
        'if=/dev/zero',
        'of=/dev/null',
        'bs=64M',
        'count=1',
      )
    ).code,
    137,
  );

  await checkProfile(t, (...args) => docker('run', '--rm', ...args, image, 'sh', '-c', PROBE));
  t.is((await docker('stop', '-t', '1', task)).code, 0);
  const inGuest = (script: string): Promise<string> => laptop.output('ssh', `root@${address}`, script);
  await inGuest(loadCommand(CRUN_PROFILE));
  await checkPostgres(t, laptop, docker);
  await checkRenewal(t, docker, image, inGuest);
}

async function checkPostgres(t: ExecutionContext, { home }: Laptop, docker: Docker): Promise<void> {
  const archive = join(home, 'postgres.tar');
  copyFileSync(await leanArchive('postgres', RECIPES.postgres), archive);
  chmodSync(archive, 0o644);
  t.like(await docker('import', archive, 'postgres'), { code: 0 });
  const run = ['run', '--rm', '--pull', 'never', '--init', '--user', 'postgres', ...NO_NEW_PRIVILEGES];
  const { out, err } = await docker(...run, 'postgres', 'sh', '-ec', LOCK_AND_CHECKPOINT);
  t.regex(out, /^crun\/\/&shoal-default .*\nwoken\nCHECKPOINT\n$/, err);
}

/** A new daemon replaces the profile of an earlier release, also for containers that keep running. */
async function checkRenewal(
  t: ExecutionContext,
  docker: Docker,
  image: string,
  inGuest: (script: string) => Promise<string>,
): Promise<void> {
  // A task that starts would load the profile, too.
  await waitFor('the task runs again', async () => (await docker('ps', '-q')).out !== '');
  await docker('run', '-d', '--name', 'kept', ...NO_NEW_PRIVILEGES, image, 'sleep', '9999');
  const signal = (): Promise<Finished> => docker('exec', 'kept', 'sh', '-c', 'kill -CONT 1');
  await inGuest(loadCommand(profileText(true).replaceAll(/.*crun\/\/&.*/g, '')));
  t.regex((await signal()).err, /Permission denied/);
  await inGuest('systemctl restart shoal');
  await waitFor('signals pass', async () => (await signal()).code === 0);
}

async function checkProfile(
  t: ExecutionContext,
  run: (...opts: string[]) => Promise<Finished>,
): Promise<void> {
  const strong = [
    '--cap-add',
    'SYS_ADMIN',
    '--cap-add',
    'NET_ADMIN',
    '--security-opt',
    'systempaths=unconfined',
  ];
  const probe = async (...opts: string[]): Promise<string[]> =>
    (await run(...strong, ...opts)).out.trim().split('\n');
  const written = WRITES.map((path) => `wrote ${path}`);
  t.deepEqual(await probe(), ['shoal-default (enforce)', ...written.slice(2)]);
  t.deepEqual((await probe('--security-opt', 'apparmor=unconfined')).slice(1), [...written, 'mounted']);
}

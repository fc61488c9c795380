import { chmodSync, copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { openFleet } from '#test/support/debian/fleet.ts';
import { startGuest } from '#test/support/debian/guest.ts';
import type { Laptop } from '#test/support/debian/laptop.ts';
import { releaseFile } from '#test/support/debian/release-files.ts';
import { leanArchive } from '#test/support/debian/root-folder.ts';
import { RECIPES } from '#test/support/gallery/recipes.ts';
import { waitFor } from '#test/support/wait-for.ts';

const HOST = 'shop.test';
/** The table fills the shared buffers, so that PostgreSQL has the largest processes of the server. */
const POSTGRES = `export PATH=/usr/lib/postgresql/15/bin:$$PATH PGDATA=/tmp/data/db
  [ -d $$PGDATA ] || initdb --no-sync; exec postgres -k /tmp -c fsync=off`;
const FILL =
  "create table filler as select repeat('x', 1500) from generate_series(1, 60000); create table ticks (at int)";
/** Six compilers, which each take memory until none is left. They start after OPEN_GATE. */
const GREEDY = `RUN touch gate; while [ -e gate ]; do sleep 1; done; \\
  for i in 1 2 3 4 5 6; do tail /dev/zero & all="$all $!"; done; for i in $all; do wait $i || exit; done\n`;
/** Runs on the server, and ends when the step has begun. */
const OPEN_GATE = 'until set -- /proc/[0-9]*/cwd/gate; [ -e "$1" ]; do sleep 1; done; rm -f "$@"';

function projectOf(web: object): string {
  const labels = { 'shoal.http.host': HOST, 'shoal.http.port': '80' };
  const [db, served] = [
    { image: 'postgres:15', user: 'postgres', command: ['sh', '-ec', POSTGRES], volumes: ['data:/tmp'] },
    { ...web, init: true, command: 'httpd -f -h /www', deploy: { labels } },
  ];
  return JSON.stringify({
    name: 'shop',
    services: { db: { ...db, restart: 'always' }, web: served },
    volumes: { data: {} },
  });
}

test.serial(
  '1 GB and cgroups v2: a build that takes all memory fails with its cause, and PostgreSQL and a route answer',
  async (t) => {
    t.timeout(40 * 60_000);
    const fleet = await openFleet(t, 0);
    const { lan, laptop } = fleet;
    const [address, deb] = [lan.addressOf(9), releaseFile('deb', lan.folder)];
    await using guest = await startGuest(fleet, address, deb, { memory: '1G' });
    const inGuest = (script: string): Promise<string> => laptop.output('ssh', `root@${address}`, script);
    await guest.booted();
    t.is(await inGuest('stat -fc %T /sys/fs/cgroup'), 'cgroup2fs');
    await laptop.output('shoal', 'cluster', 'create', '--yes', '--package', deb, `root@${address}`);
    await laptop.output('docker', 'swarm', 'update', '--dispatcher-heartbeat', '90s');
    await installImages(laptop);
    const file = join(laptop.home, 'compose.yaml');
    const deploy = (web: object) => {
      writeFileSync(file, projectOf(web));
      return laptop.run('shoal', 'deploy', '--yes', '-f', file);
    };
    t.like(await deploy({ image: 'app:1' }), { code: 0 });

    const db = (await laptop.output('docker', 'ps', '-q', '-f', 'name=shop_db')).trim();
    const sql = (query: string) =>
      laptop.output('docker', 'exec', db, '/usr/lib/postgresql/15/bin/psql', '-h', '/tmp', '-XqAtc', query);
    const page = () =>
      laptop.output('curl', '-fksSm', '60', '--resolve', `${HOST}:443:${address}`, `https://${HOST}/`);
    await waitFor('PostgreSQL answers', () => sql('select 1'));
    await waitFor('the route answers', page);
    await sql(FILL);
    const tasks = await laptop.output('docker', 'ps', '-q');

    busyboxContext(join(laptop.home, 'greedy'), GREEDY);
    const building = deploy({ build: 'greedy' });
    // buildx gives its first call 15 s, which the emulated CPU can miss while it also serves the inserts and pages.
    await Promise.race([building, inGuest(OPEN_GATE)]);
    const [inserts, pages] = await Promise.all([
      repeatUntil(building, () => sql('insert into ticks values (1)')),
      repeatUntil(building, page),
    ]);
    const { code, out, err } = await building;
    t.log(
      `${inserts.count} inserts and ${pages.count} pages during the build`,
      err.split('\n').at(-2),
      await inGuest('free -m; journalctl -u shoal -n 30 -o cat'),
    );
    t.is(inserts.failure ?? pages.failure, undefined);
    t.not(code, 0);
    t.regex(
      out + err,
      /out of memory: the step could use at most [\d.]+MB, which is what this node can spare/,
    );
    t.is(await sql('select count(*) from ticks'), String(inserts.count));
    t.is(await laptop.output('docker', 'ps', '-q'), tasks);
    const victims = await inGuest(
      "dmesg | sed -n 's/.*Killed process [0-9]* (\\(.*\\)) total.*/\\1/p' | sort -u",
    );
    t.is(victims, 'tail');
  },
);

async function installImages(laptop: Laptop): Promise<void> {
  const archive = join(laptop.home, 'postgres.tar');
  copyFileSync(await leanArchive('postgres', RECIPES.postgres), archive);
  chmodSync(archive, 0o644);
  await laptop.output('docker', 'import', archive, 'postgres:15');
  const context = busyboxContext(join(laptop.home, 'app'), 'RUN mkdir /www && echo shop >/www/index.html\n');
  await laptop.output('docker', 'build', '-t', 'app:1', context);
}

/** Repeats `ask` until `end` has settled. Returns a failure instead of throwing it, so that the test can log the journal. */
async function repeatUntil(end: Promise<unknown>, ask: () => Promise<unknown>) {
  let [count, hasEnded] = [0, false];
  void end.finally(() => (hasEnded = true));
  try {
    for (; !hasEnded; count++) await ask();
    return { count };
  } catch (failure) {
    return { count, failure };
  }
}

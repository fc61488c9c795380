import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import test from 'ava';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { COUNTER_HOST, visit, writeCounterApp } from '#test/support/debian/counter-app.ts';
import type { DebianServer } from '#test/support/debian/debian-server.ts';
import {
  brokenPackage,
  openFleet,
  releasedPackage,
  requestThroughBalancer,
} from '#test/support/debian/fleet.ts';
import { releaseFile } from '#test/support/debian/release-files.ts';
import { RowWriter } from '#test/support/debian/row-writer.ts';
import {
  deployDatabase,
  PASSWORD,
  protectedServer,
  volumeOf,
  WAIT_MS_MAX,
} from '#test/support/debian/standby-database.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { PREVIOUS_RELEASE } from '#test/support/releases.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { Fleet } from '../../support/debian/fleet.ts';

function versionsOf(servers: readonly DebianServer[]): Promise<string[]> {
  return Promise.all(
    servers.map(async (server) => /shoal\.([\d.]+)/.exec(await server.run('shoal info'))?.[1] ?? ''),
  );
}

/** On a busy machine, a daemon may need more than three default heartbeats to restart, and its tasks would move. */
async function allowSlowRestarts({ socket }: DebianServer): Promise<void> {
  using docker = new DockerCli('upgrade');
  await docker.output(socket, ['swarm', 'update', '--dispatcher-heartbeat', '30s']);
}

async function formCluster(servers: Fleet['servers'], released: string): Promise<void> {
  const [first, ...others] = servers;
  for (const server of servers) {
    await server.copy(released, 'old.deb');
    await server.run('apt-get install ./old.deb haproxy rsync restic; rm old.deb');
  }
  await first.run('shoal swarm init');
  const token = await first.run('shoal swarm join-token -q manager');
  for (const server of others) await server.run(`shoal swarm join --token ${token} ${first.address}`);
}

test.serial(
  'upgrade from the last release under requests: a broken package stops at the first node, a good one reaches all',
  async (t) => {
    t.timeout(30 * MINUTE_MS);
    const [released, fleet] = [await releasedPackage(), await openFleet(t, 3, { bare: 1 })];
    const { lan, laptop, servers, hosts } = fleet;
    const [first] = servers;
    await formCluster(servers, released);
    writeCounterApp(laptop);
    const shoal = ['shoal', '-H', `ssh://${hosts[0]}`];
    await laptop.output(...shoal, 'deploy', '--yes');
    t.is(await visit(laptop, first.address), 1);
    const containers = (): Promise<string[]> =>
      Promise.all(servers.map((server) => server.run('shoal ps -q | sort')));
    const requests = requestThroughBalancer(t, fleet, COUNTER_HOST);

    const good = releaseFile('deb', lan.folder);
    const applying = (deb: string, named: readonly string[] = hosts) =>
      laptop.run(...shoal, 'upgrade', 'apply', '--yes', '--package', deb, ...named);
    t.regex(
      (await applying(good, hosts.slice(0, 2))).err,
      /^server3: it is not known how to reach this node by SSH/m,
    );
    await servers[2]?.run(`echo '{"no-such-setting": 1}' >/etc/shoal/daemon.json`);
    t.regex((await applying(good)).err, /^root@10\.0\.0\.3: .*no-such-setting[\s\S]*No node was upgraded/m);
    await servers[2]?.run('echo {} >/etc/shoal/daemon.json');

    const failed = await applying(await brokenPackage(good, join(lan.folder, 'broken')));
    t.log(failed.out, failed.err);
    t.is(failed.code, 1);
    t.is(/^(\S+) does not work/m.exec(failed.err)?.[1], /^1 +(\S+)/m.exec(failed.out)?.[1]);
    t.regex(
      failed.err,
      /^server\d does not work with [\s\S]*planted fault[\s\S]*It runs [\d.]+ again\.\nNo further node was upgraded/m,
    );
    t.deepEqual(await versionsOf(servers), Array(3).fill(PREVIOUS_RELEASE));

    await allowSlowRestarts(first);
    // A daemon that does not start leaves its node down, so tasks may have moved until now.
    const running = await containers();
    const upgraded = await applying(good);
    t.log(upgraded.out, upgraded.err);
    t.is(upgraded.code, 0);
    t.deepEqual(await versionsOf(servers), [SHOAL_VERSION, SHOAL_VERSION, SHOAL_VERSION]);
    t.deepEqual(await containers(), running);
    t.is((await applying(good, [])).out, `All nodes run ${SHOAL_VERSION}.\n`);
    t.regex((await applying(released, [])).err, /which is newer than the package/);
    const [, backup, keeper] = /^Backup: (\S+) on root@(\S+),/m.exec(upgraded.out) ?? [];
    const holder = servers.find(({ address }) => address === keeper) as DebianServer;
    t.notRegex(await holder.run('ls /var/backups/shoal'), /passphrase/);
    await holder.write('phrase', await laptop.output('sh', '-c', 'cat ~/shoal-upgrade-passphrase'));
    await holder.run(`shoal swarm restore --dry-run --passphrase-file phrase ${backup}`);

    for (const server of servers) await server.run('apt-get install wireguard-tools wireguard-go');
    await laptop.output(...shoal, 'cluster', 'encrypt');
    t.is(await visit(laptop, first.address), 2);
    const { answered, failures } = await requests.stop();
    t.log(`${answered} requests`);
    t.true(answered > 200);
    t.deepEqual(failures, []);
  },
);

/** The daemon's next start creates /run/waiting, and then waits for /run/open. */
const GATE = `mkdir -p /etc/systemd/system/shoal.service.d
cat >/etc/systemd/system/shoal.service.d/gate.conf <<'END'
[Service]
TimeoutStartSec=infinity
ExecStartPre=/bin/sh -c 'touch /run/waiting; until [ -e /run/open ]; do sleep 1; done'
END
systemctl daemon-reload`;

async function killUpgradeWhen(
  client: ChildProcess,
  what: string,
  check: () => Promise<unknown>,
): Promise<void> {
  let errors = '';
  client.stderr?.on('data', (chunk) => (errors += chunk));
  const ended = once(client, 'exit');
  try {
    await waitFor(what, async () => client.exitCode !== null || (await check()), 10 * MINUTE_MS);
  } finally {
    client.kill('SIGKILL');
  }
  if ((await ended)[1] !== 'SIGKILL') throw new Error(`the upgrade has ended before ${what}: ${errors}`);
}

test.serial(
  'a standby database loses no row, although the client is killed and a daemon stays away',
  async (t) => {
    t.timeout(30 * MINUTE_MS);
    const [released, fleet] = [await releasedPackage(), await openFleet(t, 3)];
    const { laptop, servers, hosts } = fleet;
    await laptop.output('shoal', 'cluster', 'create', '--yes', '--package', released, ...hosts);
    await deployDatabase(fleet);
    await using rows = new RowWriter(fleet, PASSWORD);
    await rows.start();
    const keeper = await protectedServer(fleet, rows);
    const other = servers.find((server) => server !== keeper) as DebianServer;
    const { NodeID, Generation, Settings } = await volumeOf(fleet);

    const deb = releaseFile('deb', fleet.lan.folder);
    const apply = ['shoal', 'upgrade', 'apply', '--yes', '--package', deb];
    await keeper.run(GATE);
    await killUpgradeWhen(laptop.start(...apply), "the database's daemon has stopped", () =>
      keeper.run('ls /run/waiting'),
    );
    const decision = await waitFor(
      'the leader has decided about the volume',
      async () => {
        const { CannotMove, Operation } = await volumeOf(fleet, other);
        return Operation?.Kind ?? CannotMove;
      },
      WAIT_MS_MAX,
    );
    t.regex(decision, /only its daemon was stopped/);
    await keeper.run('touch /run/open');
    t.log(await laptop.output(...apply));

    t.deepEqual(await versionsOf(servers), [SHOAL_VERSION, SHOAL_VERSION, SHOAL_VERSION]);
    await protectedServer(fleet, rows);
    t.deepEqual(await rows.missing(), []);
    t.log(`${rows.confirmed.length} rows`);
    const after = await volumeOf(fleet);
    t.deepEqual([after.NodeID, after.Generation, after.Settings], [NodeID, Generation, Settings]);
  },
);

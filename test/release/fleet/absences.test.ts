import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { buildDeb } from '#deploy/package/deb.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { DebianServer } from '#test/support/debian/debian-server.ts';
import { type Fleet, openFleet } from '#test/support/debian/fleet.ts';
import { buildGuestbookBases } from '#test/support/debian/guestbook-images.ts';
import { RowWriter } from '#test/support/debian/row-writer.ts';
import { pageBlocks } from '#test/support/page-steps.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Three managers with systemd. PostgreSQL has the labels of docs/start/production.md, and a client writes all the time. */

const REPO = join(import.meta.dirname, '../../..');
const PASSWORD = 'horse';
const WAIT_MS_MAX = 4 * MINUTE_MS;
const PROJECT = `services:
  db:
    image: postgres:17
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/password }
    secrets: [password]
    ports: ["5432:5432"]
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: { test: pg_isready -h 127.0.0.1, interval: 5s, start_period: 5m }
volumes:
  data:
    labels: { shoal.volume.standby: 1m, shoal.volume.on-node-loss: standby }
secrets:
  password: { file: password }
`;

async function deployDatabase({ lan, laptop, hosts }: Fleet): Promise<void> {
  const deb = buildDeb(REPO, lan.folder, { compression: 'none' });
  await laptop.output('shoal', 'cluster', 'create', '--yes', '--package', deb, ...hosts);
  await buildGuestbookBases(laptop);
  mkdirSync(join(laptop.home, 'shop'));
  writeFileSync(join(laptop.home, 'shop/compose.yaml'), PROJECT);
  writeFileSync(join(laptop.home, 'shop/password'), PASSWORD);
  await laptop.output('env', '-C', 'shop', 'shoal', 'deploy', '--yes');
}

async function volumeOf({ servers }: Fleet): Promise<VolumeView> {
  const [reply] = await once(
    get({ socketPath: servers[0].socket, path: '/shoal/volumes/shop_data' }),
    'response',
  );
  return (await json(reply)) as VolumeView;
}

/** Returns the server with the data, once a failover would come, and would lose a row. */
async function protectedServer(fleet: Fleet, rows: RowWriter): Promise<DebianServer> {
  const sinceMs = Date.now();
  const node = await waitFor(
    'a new copy permits a failover',
    async () => {
      const { Node, Standby } = await volumeOf(fleet);
      return Standby?.Automatic && Date.parse(Standby.At ?? '') > sinceMs && Node;
    },
    WAIT_MS_MAX,
  );
  await waitFor('the status has no problem', () => fleet.laptop.output('shoal', 'status'), WAIT_MS_MAX);
  await rows.untilNextRow();
  return fleet.servers[Number(node.at(-1)) - 1] as DebianServer;
}

async function writeFor(rows: RowWriter, ms: number): Promise<void> {
  const untilMs = Date.now() + ms;
  do await rows.untilNextRow();
  while (Date.now() < untilMs);
}

const ABSENCES: Record<string, (server: DebianServer, rows: RowWriter) => Promise<unknown>> = {
  async poweroff(server, rows) {
    await server.switchOff('poweroff');
    await rows.untilNextRow();
    await server.switchOn();
  },
  async 'a reboot of three minutes'(server, rows) {
    await server.switchOff('reboot');
    await writeFor(rows, 3 * MINUTE_MS);
    await server.switchOn();
  },
  async 'a daemon stopped for two minutes'(server, rows) {
    await server.run('systemctl stop shoal.socket shoal');
    await writeFor(rows, 2 * MINUTE_MS);
    await server.run('systemctl start shoal');
  },
};

async function recoverFromPowerCut(t: ExecutionContext, fleet: Fleet, rows: RowWriter): Promise<void> {
  const server = await protectedServer(fleet, rows);
  const cutAtMs = Date.now();
  await server.switchOff('power cut');
  await rows.untilNextRow(WAIT_MS_MAX);
  await server.switchOn();
  const missing = await rows.missing();
  const { From, Until = '' } = await waitFor('the loss names its folder', async () =>
    (await volumeOf(fleet)).Losses?.find(({ Path }) => Path),
  );
  t.log(
    `a power cut: ${rows.longestGapMs(cutAtMs)} ms without a row, ${missing.length} missing; reported ${From} to ${Until}`,
  );
  t.not(missing.length, 0);
  t.deepEqual(
    missing.filter((row) => !(row.confirmedAtMs >= Date.parse(From) && row.sentAtMs <= Date.parse(Until))),
    [],
  );
  t.regex((await fleet.laptop.run('shoal', 'status')).out, /shop_data may lack the writes/);
  for (const block of pageBlocks('guides/lost-writes.md').get('Copy the missing rows') ?? [])
    await fleet.laptop.output('bash', '-ec', block);
  t.deepEqual(await rows.missing(), []);
  t.notRegex((await fleet.laptop.run('shoal', 'status')).out, /may lack/);
}

test('announced absences lose no row, and the manual recovers those of a power cut', async (t) => {
  t.timeout(45 * MINUTE_MS);
  const fleet = await openFleet(t, 3);
  await deployDatabase(fleet);
  await using rows = new RowWriter(fleet, PASSWORD);
  await rows.start();
  for (const [name, goAway] of Object.entries(ABSENCES)) {
    const server = await protectedServer(fleet, rows);
    const sinceMs = Date.now();
    await goAway(server, rows);
    t.log(`${name}: ${rows.longestGapMs(sinceMs)} ms without a row, ${rows.confirmed.length} rows so far`);
    t.deepEqual(await rows.missing(), [], name);
  }
  await recoverFromPowerCut(t, fleet, rows);
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { VolumeView } from '#proto/api/volumes.ts';
import type { DebianServer } from '#test/support/debian/debian-server.ts';
import { type Fleet, openFleet, requestThroughBalancer } from '#test/support/debian/fleet.ts';
import { buildGuestbookBases } from '#test/support/debian/guestbook-images.ts';
import type { Finished } from '#test/support/debian/laptop.ts';
import { acmeOptions } from '#test/support/e2e/https/authority.ts';
import { pageBlocks } from '#test/support/page-steps.ts';
import { startPebble } from '#test/support/servers/pebble.ts';
import { waitFor } from '#test/support/wait-for.ts';

/*
 * Runs the commands of docs/start/production.md on servers with systemd. Its addresses are theirs. The laptop has no terminal,
 * so questions are answered by --yes; and no root, so the test's own setup takes the place of deploy/setup.
 */

const REPO = join(import.meta.dirname, '../../..');
const SITE = 'guestbook.example.com';
const BLOCKS = pageBlocks('start/production.md');
const STANDBY_MS_MAX = 180_000;

class Reader {
  /** The server that the page calls server2. */
  lost = 'server2';
  readonly unread = new Set([...BLOCKS.values()].flat());
  readonly #t: ExecutionContext;
  readonly #fleet: Fleet;

  constructor(t: ExecutionContext, fleet: Fleet) {
    this.#t = t;
    this.#fleet = fleet;
  }

  /** Runs the next block of a section, and expects this exit status. Returns all output. */
  async follow(title: string, code = 0, folder = '~/guestbook'): Promise<string> {
    const block = BLOCKS.get(title)?.find((one) => this.unread.delete(one));
    if (block === undefined) throw new Error(`the page has no further commands below ${title}`);
    const commands = block
      .replace('deploy/setup\n', '')
      .replaceAll(/shoal (cluster create|node add)/g, '$& --yes')
      .replaceAll('server2', this.lost);
    const script = `export PATH=${REPO}/deploy/bin:$PATH; cd ${folder}\n${commands}`;
    const { out, err, code: found }: Finished = await this.#fleet.laptop.run('bash', '-ec', script);
    this.#t.log(commands, out, err);
    if (found !== code) throw new Error(`${title}: expected exit status ${code}, found ${found}`);
    return out + err;
  }
}

/** Lets pebble stand in for Let's Encrypt, and the laptop's curl find and trust the site. */
async function replaceInternet(t: ExecutionContext, { lan, laptop, servers }: Fleet): Promise<void> {
  const pebble = await startPebble({
    netns: lan.netns,
    address: lan.address,
    hostAddress: servers[0].address,
    httpPort: 80,
  });
  t.teardown(() => pebble[Symbol.asyncDispose]());
  const addresses = servers.slice(0, 3).map(({ address }) => address);
  const curlrc = `cacert ${laptop.home}/root.pem\nresolve ${SITE}:443:${addresses.join()}\nconnect-timeout 8\n`;
  for (const [name, text] of Object.entries({
    'pebble.pem': pebble.directoryRoot,
    'root.pem': pebble.root,
    '.curlrc': curlrc,
  }))
    writeFileSync(join(laptop.home, name), text);
  await laptop.output('shoal', 'config', 'create', 'pebble', 'pebble.pem');
  await laptop.output(
    'shoal',
    'swarm',
    'update',
    '--label-rm=shoal.acme.accept-terms',
    ...acmeOptions(pebble, 'pebble'),
  );
  await laptop.output('shoal', 'swarm', 'update', '--label-add=shoal.acme.accept-terms=true');
  await buildGuestbookBases(laptop);
}

async function openStorage({ laptop }: Fleet, server: DebianServer): Promise<void> {
  await server.run(
    'useradd -m storage; install -D -o storage key.pub ~storage/.ssh/authorized_keys; chown storage ~storage/.ssh',
  );
  await laptop.output('mkdir', '.ssh');
}

async function databaseVolume({ laptop }: Fleet): Promise<VolumeView> {
  const volumes: VolumeView[] = JSON.parse(await laptop.output('shoal', 'volume', 'ls', '--json'));
  return volumes.find(({ Name }) => Name === 'guestbook_data') as VolumeView;
}

test('the guide leads to production, and its site survives a change, a failed change and a lost server', async (t) => {
  const fleet = await openFleet(t, 5);
  const { laptop, servers } = fleet;
  const reader = new Reader(t, fleet);
  const sql = (query: string): Promise<string> =>
    laptop.output('shoal', 'service', 'exec', 'guestbook_db', '--', 'psql', '-U', 'postgres', '-Atc', query);
  await reader.follow('From a laptop to production', 0, REPO);
  await reader.follow('The cluster');
  await replaceInternet(t, fleet);
  await reader.follow('The application');
  t.regex(await reader.follow('The application'), /<p>Hello<\/p>/);
  const signedAtMs = Date.now();

  await openStorage(fleet, servers[3] as DebianServer);
  await reader.follow('Backups');
  t.not(await servers[3]?.run('ls ~storage/guestbook/snapshots'), '');

  const requests = requestThroughBalancer(
    t,
    { ...fleet, servers: [servers[0], ...servers.slice(1, 3)] },
    SITE,
  );
  t.regex(await reader.follow('A change'), /<h1>Our guestbook<\/h1>.*<p>Hello/s);
  t.is(await sql('select count(written) from entries'), '1');
  t.regex(await reader.follow('A failed change', 1), /No module named 'no_such_module'/);
  t.regex(await reader.follow('A failed change'), /rolled-back.*<h1>Our guestbook/s);
  const { answered, failures } = await requests.stop();
  t.true(answered > 0);
  t.deepEqual(failures, []);

  const hasEntry = async (): Promise<boolean> =>
    Date.parse((await databaseVolume(fleet)).Standby?.At ?? '') > signedAtMs;
  await waitFor('the standby copy has the entry', hasEntry, STANDBY_MS_MAX);
  await reader.follow('A lost server');
  reader.lost = (await databaseVolume(fleet)).Node as string;
  await servers[Number(reader.lost.at(-1)) - 1]?.[Symbol.asyncDispose]();
  const lostAtMs = Date.now();
  const afterLoss = await reader.follow('A lost server', 1);
  t.regex(afterLoss, new RegExp(`<p>Hello</p>.*manager ${reader.lost} is down`, 's'));
  t.notRegex(afterLoss, /is split/);
  t.log(`the site was back after ${Date.now() - lostAtMs} ms`);
  await reader.follow('A lost server');
  await waitFor('the cluster has three nodes again', async () =>
    /^Nodes: +3 ready; managers/m.test((await laptop.run('shoal', 'status')).out),
  );
  t.is(await sql('select text from entries'), 'Hello');
  t.deepEqual([...reader.unread], []);
});

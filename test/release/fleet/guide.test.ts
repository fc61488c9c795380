import { loadavg } from 'node:os';
import test, { type ExecutionContext } from 'ava';
import type { VolumeView } from '#proto/api/volumes.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { BareLaptop, Tools } from '#test/support/debian/bare-laptop.ts';
import { type Fleet, requestThroughBalancer } from '#test/support/debian/fleet.ts';
import {
  type GuideNetwork,
  openGuideNetwork,
  rentServer,
  type ServerKind,
  SITE,
  usePebble,
} from '#test/support/debian/guide-network.ts';
import { preparedRoot, sshRoot } from '#test/support/debian/root-folder.ts';
import { TerminalSession } from '#test/support/debian/terminal-session.ts';
import { checkPageOutput } from '#test/support/page-output.ts';
import { pageBlocks } from '#test/support/page-steps.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Types every line of docs/start/production.md into one terminal of a bare laptop. The log has the seconds of each. */

const PAGE = 'start/production.md';
const BLOCKS = pageBlocks(PAGE);
/** Bytes of several packets. The guestbook takes no more. */
const LONG_ENTRY = 'x'.repeat(1_990);

class Reader {
  /** The server that the page calls server3. */
  lost = 'server3';
  readonly unread = new Set([...BLOCKS.values()].flat());
  readonly #times: { readonly line: string; readonly seconds: number; readonly load: number }[] = [];
  readonly #t: ExecutionContext;
  readonly #terminal: TerminalSession;

  constructor(t: ExecutionContext, terminal: TerminalSession) {
    this.#t = t;
    this.#terminal = terminal;
  }

  /** Types the next block of a section, whose last line must end with one of `lastCodes`. Returns all output. */
  async follow(title: string, lastCodes = [0]): Promise<string> {
    const block = BLOCKS.get(title)?.find((one) => this.unread.delete(one));
    if (block === undefined) throw new Error(`the page has no further commands below ${title}`);
    const lines = block.replaceAll('server3', this.lost).trim().split('\n');
    let output = '';
    for (const [at, line] of lines.entries())
      output += await this.#type(line, at === lines.length - 1 ? lastCodes : [0]);
    this.#t.notThrows(() => checkPageOutput(PAGE, block, output));
    return output;
  }

  /** Logs the lines since the last call. */
  logTimes(title: string): void {
    const times = this.#times.splice(0);
    const sum = times.reduce((all, { seconds }) => all + seconds, 0);
    const rows = times.map(
      ({ line, seconds, load }) => `${seconds.toFixed(1).padStart(6)} s, load ${load.toFixed(1)}: ${line}`,
    );
    this.#t.log([`${title}: ${times.length} lines, ${sum.toFixed(0)} s`, ...rows].join('\n'));
  }

  async #type(line: string, expected: readonly number[]): Promise<string> {
    const { code, seconds, screen, output } = await this.#terminal.type(line);
    this.#t.log(screen);
    this.#times.push({ line, seconds, load: loadavg()[0] ?? 0 });
    if (!expected.includes(code))
      throw new Error(`${line}: expected exit status ${expected.join(' or ')}, found ${code}`);
    return output;
  }
}

interface Scene extends GuideNetwork, Pick<Fleet, 'servers'> {
  readonly reader: Reader;
}

function sql(laptop: BareLaptop, query: string): Promise<string> {
  return laptop.output(`shoal service exec guestbook_db -- psql -U postgres -Atc '${query}'`);
}

async function databaseVolume(laptop: BareLaptop): Promise<VolumeView> {
  const volumes: VolumeView[] = JSON.parse(await laptop.output('shoal volume ls --json'));
  return volumes.find(({ Name }) => Name === 'guestbook_data') as VolumeView;
}

async function checkMachines(t: ExecutionContext, { laptop, servers }: Scene, tools: Tools): Promise<void> {
  const absent = `shoal sudo git strip ar make cc zstd ${tools === 'BusyBox' ? 'dpkg dpkg-deb apt-get bash perl' : ''}`;
  t.is(await laptop.output(`for name in ${absent}; do [ ! -e /usr/bin/$name ] || echo $name; done`), '');
  t.regex(await laptop.output('test ! -e shoal/node_modules; id -un; node --version'), /^user\nv20\./);
  for (const name of ['sed', 'tar', 'cp'])
    t.regex(await laptop.output(`${name} --help 2>&1`), new RegExp(tools));
  const facts = await Promise.all(
    servers.map((server) => server.run('realpath /usr/bin/sha256sum; cat /sys/class/net/eth0/mtu')),
  );
  t.deepEqual(facts.sort(), [
    '/usr/bin/coreutils\n1500',
    '/usr/bin/sha256sum\n1450',
    '/usr/bin/sha256sum\n1500',
  ]);
}

async function reachFirstPage(t: ExecutionContext, scene: Scene): Promise<void> {
  const { reader, laptop, servers } = scene;
  await reader.follow('Install the client');
  await reader.follow('Create the cluster');
  await usePebble(scene);
  await reader.follow('Deploy the application');
  t.regex(await reader.follow('Deploy the application'), /<p>Hello<\/p>/);
  reader.logTimes('To the first HTTPS page');
  t.regex(await reader.follow('Deploy the application'), /web\.3/);
  for (const [at, { address }] of servers.entries()) {
    const page = await laptop.output(
      `curl -fsSL -m 60 --resolve ${SITE}:443:${address} --data text=${LONG_ENTRY} https://${SITE}`,
    );
    t.is(page.split(LONG_ENTRY).length - 1, at + 1);
  }
  await sql(laptop, 'delete from entries where length(text) > 100');
}

async function change(t: ExecutionContext, scene: Scene): Promise<void> {
  const { reader, laptop } = scene;
  const requests = requestThroughBalancer(t, scene, SITE);
  t.regex(await reader.follow('Deploy a change with zero downtime'), /<h1>Our guestbook<\/h1>.*<p>Hello/s);
  t.is(await sql(laptop, 'select count(written) from entries'), '1');
  t.regex(await reader.follow('See an automatic rollback', [1]), /No module named 'no_such_module'/);
  t.regex(await reader.follow('See an automatic rollback'), /rolled-back.*<h1>Our guestbook/s);
  const { answered, failures } = await requests.stop();
  t.true(answered > 0);
  t.deepEqual(failures, []);
}

async function loseServer(t: ExecutionContext, { reader, laptop, servers }: Scene): Promise<void> {
  reader.lost = await waitFor('the volume says "no loss"', async () => {
    const { Node, Standby } = await databaseVolume(laptop);
    return Standby?.NoLoss && Node;
  });
  await reader.follow('Test the failover');
  await sql(laptop, 'insert into entries (text) values (42)');
  await servers[Number(reader.lost.at(-1)) - 1]?.switchOff('power cut');
  const afterLoss = await reader.follow('Test the failover', [1, 2]);
  t.regex(afterLoss, new RegExp(`<p>Hello</p>.*manager ${reader.lost} is down`, 's'));
  t.notRegex(afterLoss, /is split|acknowledge/);
  await waitFor(
    'status has only warnings',
    async () => (await laptop.output('shoal status >/dev/null || echo $?')) === '1',
  );
}

async function replaceServer(t: ExecutionContext, { reader, laptop }: Scene): Promise<void> {
  await reader.follow('Replace a lost server');
  const status = await waitFor('the cluster has three nodes again', async () => {
    const text = await laptop.output('shoal status || true');
    return /^Nodes: +3 ready; managers/m.test(text) && text;
  });
  t.log(status);
  t.is(await sql(laptop, 'select text from entries order by id'), 'Hello\n42');
}

const SERVERS: Record<Tools, readonly [ServerKind, ServerKind, ServerKind]> = {
  GNU: ['plain', 'uutils', 'nat'],
  BusyBox: ['nat', 'plain', 'uutils'],
};

async function openScene(t: ExecutionContext, tools: Tools, rootOf: () => Promise<string>): Promise<Scene> {
  t.timeout(25 * MINUTE_MS);
  const closing = new AsyncDisposableStack();
  t.teardown(() => closing.disposeAsync());
  const network = await openGuideNetwork(closing, tools);
  const [first, second, third] = SERVERS[tools];
  const servers = [
    await rentServer(network, 1, first, rootOf),
    await rentServer(network, 2, second, rootOf),
    await rentServer(network, 3, third, rootOf),
  ] as const;
  const terminal = closing.use(new TerminalSession(network.laptop));
  const scene = { ...network, servers, reader: new Reader(t, terminal) };
  await checkMachines(t, scene, tools);
  await terminal.type('cd shoal');
  return scene;
}

async function turnOnBackups(t: ExecutionContext, { reader, storage }: Scene): Promise<void> {
  await reader.follow('Turn on backups');
  t.not(await storage.run('ls ~storage/guestbook/volumes/snapshots'), '');
}

test.serial(
  'GNU: the guide leads to production, and its site survives a change, a failed change and a lost server',
  async (t) => {
    const scene = await openScene(t, 'GNU', sshRoot);
    await rentServer(scene, 5, 'nat');
    await reachFirstPage(t, scene);
    await turnOnBackups(t, scene);
    await change(t, scene);
    await loseServer(t, scene);
    await replaceServer(t, scene);
    scene.reader.logTimes('The rest');
    t.deepEqual([...scene.reader.unread], []);
  },
);

test.serial(
  'BusyBox: the guide leads to a site with backups, whose first server is behind NAT',
  async (t) => {
    const scene = await openScene(t, 'BusyBox', preparedRoot);
    await reachFirstPage(t, scene);
    await turnOnBackups(t, scene);
  },
);

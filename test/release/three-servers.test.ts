import { join } from 'node:path';
import test from 'ava';
import { runCommand } from '#deploy/local/run.ts';
import { buildDeb } from '#deploy/package/deb.ts';
import { DebianServer } from '#test/support/debian/debian-server.ts';
import { HeldConnection } from '#test/support/debian/held-connection.ts';
import { LanRegistry } from '#test/support/debian/lan-registry.ts';
import { type DebianRelease, debianRoot } from '#test/support/debian/root-folder.ts';
import { ServerLan } from '#test/support/debian/server-lan.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { pageSteps } from '#test/support/page-steps.ts';
import { waitFor } from '#test/support/wait-for.ts';

/*
 * Runs the commands of docs/three-servers.md as they are, on three clean Debian servers with systemd. A registry in their network
 * has small images in place of the published ones.
 *
 *   SHOAL_TEST_DEBIAN=trixie       the release, by default bookworm
 *   SHOAL_TEST_TRAEFIK=PROGRAM     the real Traefik in place of a stand-in that only checks its files
 */

const REPO = join(import.meta.dirname, '../..');
const RELEASE = (process.env['SHOAL_TEST_DEBIAN'] ?? 'bookworm') as DebianRelease;
const TRAEFIK = process.env['SHOAL_TEST_TRAEFIK'];
const SITE = 'www.example.com';
const STEPS = new Map(pageSteps('three-servers.md'));

const SERVE = `cd /bin && ./busybox mkdir /www && echo 'Welcome to nginx!' >/www/index.html && exec ./busybox httpd -f -h /www -p`;
const LOOKUPS = 'while /bin/busybox usleep 20000; do /bin/busybox nslookup lookups 2>&1; done';
const TRAEFIK_STAND_IN = `[ -S /var/run/docker.sock ] && [ -s /run/secrets/site.key ] && [ -s /certificates.yml ] && ${SERVE} 443`;

const closing = new AsyncDisposableStack();
const servers: DebianServer[] = [];
let lan: ServerLan;
let registry: LanRegistry;

test.before(async () => {
  lan = closing.use(await ServerLan.open());
  registry = closing.use(await LanRegistry.open(lan));
  await registry.add({ name: 'nginx:1.29-alpine', script: `${SERVE} 80` });
  await registry.add({ name: 'echo:1', script: 'exec /bin/busybox nc -ll -p 7000 -e /bin/busybox cat' });
  await registry.add({ name: 'lookups:1', script: LOOKUPS });
  await registry.add({
    name: 'traefik:v3.6',
    script: TRAEFIK === undefined ? TRAEFIK_STAND_IN : 'exec /bin/traefik "$@"',
    ...(TRAEFIK !== undefined && { files: { '/bin/traefik': TRAEFIK } }),
  });
  const root = await debianRoot(RELEASE);
  const deb = buildDeb(REPO, lan.folder, { compression: 'none' });
  const booting = [1, 2, 3].map(async (number) => {
    const server = await DebianServer.boot(lan, number, root);
    servers.push(closing.use(server));
  });
  const failed = (await Promise.allSettled(booting)).find(({ status }) => status === 'rejected');
  if (failed?.status === 'rejected') throw failed.reason;
  servers.sort((a, b) => a.address.localeCompare(b.address));
  for (const server of servers) await server.copy(deb, 'shoal_0_test.deb');
});

test.after.always(() => closing.disposeAsync());

/** Runs the commands of a section of the page on each of these servers, and returns what they print. */
async function follow(title: string, on: readonly DebianServer[]): Promise<string[]> {
  const commands = STEPS.get(title);
  if (commands === undefined || commands === '') throw new Error(`the page has no commands below ${title}`);
  return await Promise.all(on.map((server) => server.run(commands)));
}

/** Returns what a web server answers to a client outside the servers. */
async function ask(url: string, ...opts: readonly string[]): Promise<string> {
  return await runCommand([...lan.enter, 'curl', '-fsS', '--max-time', '60', ...opts, url]);
}

test.serial('install: the daemon runs, and reads its settings again on reload', async (t) => {
  await follow('Install on every server', servers);
  const settings = JSON.stringify({ 'registry-mirrors': [registry.url] });
  for (const server of servers) {
    t.is(await server.run('systemctl is-active shoal.service shoal.socket'), 'active\nactive');
    await server.write('/etc/shoal/daemon.json', settings);
    await server.run('systemctl reload shoal');
    await waitFor('the daemon has the new settings', async () => {
      return (await server.run('shoal info')).includes(registry.url);
    });
  }
});

/** On a busy machine, joining may take longer than the client waits for it. */
async function joinBy(server: DebianServer, command: string): Promise<void> {
  await server.run(command).catch((error: Error) => {
    if (!error.message.includes('will continue in the background')) throw error;
  });
  await waitFor('the server is a manager', () => server.run('shoal node ls'));
}

test.serial('cluster: three managers behind a firewall find each other', async (t) => {
  await follow('Firewall on every server', servers);
  const [first, ...others] = servers as [DebianServer, ...DebianServer[]];
  const [printed = ''] = await follow('Cluster on the first server', [first]);
  const join = printed.split('\n').findLast((line) => line.includes('swarm join --token'));
  for (const server of others) await joinBy(server, join ?? '');
  for (const found of await follow('Check on every server', servers)) {
    t.regex(found, /all 3 nodes answer and have the same version/);
    t.notRegex(found, /ERROR/);
  }
});

test.serial('service: its port answers on every server', async (t) => {
  await follow('Service on the first server', servers.slice(0, 1));
  for (const { address } of servers) t.is(await ask(`http://${address}:8080`), 'Welcome to nginx!\n');
});

test.serial('TLS: the site answers on every server', async (t) => {
  const [first] = servers as [DebianServer];
  const at = (name: string): string => join(lan.folder, name);
  await runCommand([
    ...(['openssl', 'req', '-x509', '-nodes', '-newkey', 'rsa:2048', '-subj', `/CN=${SITE}`] as const),
    ...['-addext', `subjectAltName=DNS:${SITE}`, '-keyout', at('privkey.pem'), '-out', at('fullchain.pem')],
  ]);
  for (const name of ['privkey.pem', 'fullchain.pem']) await first.copy(at(name), name);
  await follow('TLS on the first server', [first]);
  for (const { address } of servers) {
    const trusted = ['--cacert', at('fullchain.pem'), '--resolve', `${SITE}:443:${address}`];
    const answer = (): Promise<string> =>
      TRAEFIK === undefined ? ask(`http://${address}:443`) : ask(`https://${SITE}`, ...trusted);
    t.is(await waitFor('the site answers', answer), 'Welcome to nginx!\n');
  }
});

test.serial(
  'restart, crash, upgrade and stop of the daemon: connections to containers continue, DNS queries wait',
  async (t) => {
    const [first] = servers as [DebianServer];
    // Not a task: if the daemon is away for long, as on a busy machine, the managers replace its tasks.
    using cli = new DockerCli('servers');
    await cli.output(first.socket, ['run', '--detach', '--publish', '7000:7000', 'echo:1']);
    await cli.output(first.socket, ['network', 'create', 'names']);
    const lookups = ['--name', 'lookups', '--network', 'names', 'lookups:1'];
    await cli.output(first.socket, ['run', '--detach', ...lookups]);
    await using connection = new HeldConnection(lan, first.address, 7000);
    t.is(await connection.echo('before'), 'before');
    const daemon = (): Promise<string> => first.run('systemctl show --property MainPID --value shoal');
    for (const change of [
      'systemctl restart shoal',
      'systemctl kill --signal KILL shoal',
      'apt install --reinstall ./shoal_*.deb',
    ]) {
      const before = await daemon();
      await first.run(change);
      await waitFor('another daemon is ready', async () => {
        return (await first.run('systemctl is-active shoal')) === 'active' && (await daemon()) !== before;
      });
      t.is(await connection.echo(change), change);
    }
    const answers = await cli.output(first.socket, ['logs', 'lookups']);
    t.regex(answers, /^Name:\s+lookups$/m);
    t.false(answers.includes('refused'), 'no query came when the sockets were closed');
    await first.run('systemctl stop shoal');
    t.regex(await first.run('systemctl status shoal || true'), /Containers that keep running: [1-9]/);
    t.is(await connection.echo('after'), 'after');
    t.regex(await first.run('shoal node ls'), /Leader/, 'the socket starts the daemon');
    t.is(await connection.echo('again'), 'again');
  },
);

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { bridgeName, runCommand } from '#deploy/local/lan.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { nameserver, OUTSIDE } from '#test/support/servers/nameserver.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit } from '#test/support/wait-for.ts';

/* The nameservers that containers get from their machine. The daemon sees the test's own resolv.conf. */

const name = uniqueName('ns');
const daemon = new LoneDaemon(name);
const cli = new DockerCli(name);
const SERVER6 = 'fd5e:0:0:53::254';
const OWN = join(daemon.folder, 'resolv.conf');
const SYSTEMD = join(daemon.folder, 'systemd');

test.before(async () => {
  const mounts =
    'mount --bind "$1" /etc/resolv.conf && mount --mkdir --bind "$2" /run/systemd && shift 2 && exec "$@"';
  daemon.launcher = ['unshare', '--mount', 'sh', '-c', mounts, 'sh', OWN, SYSTEMD];
  await daemon.up(timeLimit(), () => {
    mkdirSync(join(SYSTEMD, 'resolve'), { recursive: true });
    writeFileSync(OWN, '');
    return [];
  });
  await runCommand(['ip', 'addr', 'add', `${SERVER6}/64`, 'dev', bridgeName(name), 'nodad']);
  const inside = ['ip', '-n', daemon.namespace, 'addr', 'add', 'fd5e:0:0:53::1/64', 'dev', 'eth0', 'nodad'];
  await runCommand(inside as [string, ...string[]]);
  await docker('build', '-q', '-t', 'box', busyboxContext(join(daemon.folder, 'context')));
  await docker('network', 'create', 'mine');
});

test.after.always(async () => {
  cli[Symbol.dispose]();
  await daemon.down();
});

function docker(...args: readonly string[]): Promise<string> {
  return cli.output(daemon.socket, args);
}

const sh = (line: string, ...flags: string[]): Promise<string> =>
  docker('run', '--rm', ...flags, 'box', 'sh', '-c', `${line} 2>&1 || true`);

test.serial('systemd-resolved: containers on all networks use its nameservers', async (t) => {
  const server = daemon.hostAddress;
  using _server = await nameserver(server);
  writeFileSync(OWN, 'nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch wrong\n');
  writeFileSync(join(SYSTEMD, 'resolve/resolv.conf'), `nameserver ${server}\nsearch corp.test\n`);
  t.is(await sh('cat /etc/resolv.conf'), `nameserver ${server}\nsearch corp.test`);
  for (const network of ['bridge', 'mine']) {
    t.true((await sh('nslookup -type=a printer', '--network', network)).includes(OUTSIDE), network);
  }
  const withNdots = await sh(
    'nslookup -type=a printer 127.0.0.11',
    '--network',
    'mine',
    '--dns-opt',
    'ndots:1',
  );
  t.false(withNdots.includes(OUTSIDE), 'with ndots, a name without a dot stays here');
});

test.serial('IPv6 nameserver: the node forwards queries, also for containers without IPv6', async (t) => {
  using _server = await nameserver(SERVER6);
  writeFileSync(OWN, `nameserver ${SERVER6}\n`);
  for (const network of ['bridge', 'mine']) {
    t.is(await sh('grep nameserver /etc/resolv.conf', '--network', network), 'nameserver 127.0.0.11');
    t.true((await sh('nslookup -type=a example.test', '--network', network)).includes(OUTSIDE), network);
  }
});

test.serial('no nameservers: outside names get a server failure, not "unknown name"', async (t) => {
  writeFileSync(OWN, '');
  t.regex(await sh('nslookup -type=a example.test', '--network', 'mine'), /SERVFAIL/);
});

import { once } from 'node:events';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { runCommand } from '#deploy/local/lan.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { COUNTER_HOST, visit, writeCounterApp } from '#test/support/debian/counter-app.ts';
import type { DebianServer } from '#test/support/debian/debian-server.ts';
import { type Fleet, openFleet, requestThroughBalancer } from '#test/support/debian/fleet.ts';
import { releaseFile } from '#test/support/debian/release-files.ts';
import { waitFor } from '#test/support/wait-for.ts';

const REPO = join(import.meta.dirname, '../../..');
const folder = mkdtempSync(join(tmpdir(), 'shoal-fleet-'));
let deb: string;

test.before(() => {
  chmodSync(folder, 0o755);
  deb = releaseFile('deb', folder);
});
test.after.always(() => rmSync(folder, { recursive: true, force: true }));

function creating(hosts: readonly string[]): string[] {
  return ['shoal', 'cluster', 'create', '--yes', '--package', deb, ...hosts];
}

/** Returns what identifies the state of a server: a second run must leave it alone. */
function stateOf(server: DebianServer): Promise<string> {
  return server.run('systemctl show -P MainPID shoal; cat /var/log/dpkg.log /etc/shoal/daemon.json | cksum');
}

async function nodeRows({ laptop }: Fleet, ...opts: readonly string[]): Promise<string[]> {
  const nodes: NodeJson[] = JSON.parse(await laptop.output('shoal', ...opts, 'node', 'ls', '--json'));
  return nodes.map(({ Description, Spec, Status }) => `${Description.Hostname} ${Spec.Role} ${Status.State}`);
}

const THREE_MANAGERS = [1, 2, 3].map((number) => `server${number} manager ready`);

test.serial(
  'two commands lead to an application with a database on HTTPS, and reboots lose no request',
  async (t) => {
    const fleet = await openFleet(t, 3);
    const { laptop, servers, hosts } = fleet;
    writeCounterApp(laptop);
    const created = await laptop.run(...creating(hosts));
    t.log(created.out, created.err);
    t.is(created.code, 0);
    t.regex(created.out, /^Console: +https:\/\/10\.0\.0\.1:2443\//m);
    await laptop.output('shoal', 'deploy', '--yes');
    for (const [at, { address }] of servers.entries()) t.is(await visit(laptop, address), at + 1);
    t.deepEqual(await nodeRows(fleet), THREE_MANAGERS);

    const before = await Promise.all(servers.map(stateOf));
    t.notRegex(await laptop.output(...creating(hosts).filter((word) => word !== '--yes')), /Logged in/);
    t.deepEqual(await Promise.all(servers.map(stateOf)), before);

    const requests = requestThroughBalancer(t, fleet, COUNTER_HOST);
    const volumeNode = async (): Promise<string> =>
      JSON.stringify(
        JSON.parse(await laptop.output('shoal', 'volume', 'ls', '--json')).map(
          ({ Node }: VolumeView) => Node,
        ),
      );
    const place = await volumeNode();
    t.is(await laptop.output('shoal', 'node', 'reboot', '--needed'), 'No node needs a reboot.');
    for (const server of servers) await server.run('touch /run/reboot-required');
    await waitFor('all nodes need a reboot', async () =>
      (await laptop.output('shoal', 'status')).includes('needed by server1, server2, server3'),
    );
    const rebooted = await laptop.run('shoal', 'node', 'reboot', '--needed', '--yes');
    t.log(rebooted.out, rebooted.err);
    t.is(rebooted.code, 0);
    t.regex(rebooted.err, /these services are interrupted: counter_db/);
    t.deepEqual(
      servers.map(({ reboots }) => reboots),
      [1, 1, 1],
    );
    t.is(await volumeNode(), place);
    t.is(await visit(laptop, servers[0].address), 4);

    await laptop.output('shoal', 'service', 'update', '--force', 'counter_web');
    await servers[0].run('systemctl --no-block reboot');
    await waitFor('the server is back', () => servers[0].reboots === 2);
    const { answered, failures } = await requests.stop();
    t.log(`${answered} requests`);
    t.true(answered > 200);
    t.deepEqual(failures, []);
    t.notRegex(await waitFor('there is no problem', () => laptop.output('shoal', 'status')), /reboot/i);
  },
);

test.serial(
  'with sudo, a jump host, a banner, ufw limit, the lock of apt held and Docker; then a further node',
  async (t) => {
    const fleet = await openFleet(t, 4, { bare: 2 });
    const { laptop, servers } = fleet;
    const [first, second, third, fourth] = servers as [
      DebianServer,
      DebianServer,
      DebianServer,
      DebianServer,
    ];
    for (const server of servers)
      await server.run(`echo 'Authorized use only' >/etc/banner; echo 'Banner /etc/banner' >/etc/ssh/sshd_config.d/banner.conf
      sed -i '1i echo Welcome' ~dev/.bashrc; systemctl restart ssh
      ufw limit 22/tcp; ufw --force enable`);
    await second.run('apt-get install docker.io');
    laptop.configureSsh(`Host third\nHostName ${third.address}\nUser dev\nProxyJump dev@${fourth.address}`);
    await first.run(
      `systemd-run --unit holder sh -c 'apt-get -o DPkg::Pre-Invoke::="while [ ! -e /run/free ]; do sleep 1; done" install procps'`,
    );
    const created = laptop.run(...creating([`dev@${first.address}`, `dev@${second.address}`, 'third']));
    await waitFor('the others have Shoal', () =>
      Promise.all([second, third].map((server) => server.run('shoal version'))),
    );
    await first.run('! command -v shoal; touch /run/free');
    const { code, out, err } = await created;
    t.is(code, 0, out + err);
    t.deepEqual(await nodeRows(fleet), THREE_MANAGERS);

    const adding = ['shoal', 'node', 'add', '--yes', '--package', deb, `dev@${fourth.address}`];
    t.regex(await laptop.output(...adding), /^Ready: server4\. A packet of full size/m);
    t.regex(await laptop.output(...adding), /is a worker already/);
    t.notRegex(await first.run('shoal doctor || true'), /ERROR|firewall/);

    writeCounterApp(laptop);
    const logins = async (): Promise<number> =>
      Number(await second.run('journalctl -u ssh | grep -c Accepted'));
    const before = await logins();
    await laptop.output('shoal', '-H', `ssh://dev@${second.address}`, 'deploy', '--yes');
    t.is(await logins(), before + 1);
    t.is(await visit(laptop, fourth.address), 1);
  },
);

test.serial(
  'what stands in the way is named with its host, and nothing is changed before all hosts are checked',
  async (t) => {
    const { lan, laptop, servers, hosts } = await openFleet(t, 3);
    const [first, second, third] = servers as [DebianServer, DebianServer, DebianServer];
    const refusal = async (names = hosts): Promise<string> => {
      const { code, err } = await laptop.run(...creating(names));
      t.is(code, 1, err);
      return err;
    };
    await third.run('hostname server1');
    t.regex(await refusal(), /^root@10\.0\.0\.3: it has the host name server1, as root@10\.0\.0\.1 has: /m);
    await third.run('hostname server3; rm /etc/sudoers.d/dev');
    t.regex(await refusal([`dev@${third.address}`]), /^dev@10\.0\.0\.3: the user dev is not root/m);
    t.regex(
      await refusal(['root@10.0.0.9']),
      /^root@10\.0\.0\.9: cannot log in by ssh: .*(No route|timed out)/m,
    );

    await second.run('rm /etc/ssh/ssh_host_*; ssh-keygen -A; systemctl restart ssh');
    t.regex(
      await refusal(),
      /^root@10\.0\.0\.2: cannot log in by ssh: [\s\S]*HOST IDENTIFICATION HAS CHANGED/m,
    );
    rmSync(join(laptop.home, 'known_hosts'));
    for (const server of servers) await server.run('! ls /var/cache/shoal /etc/shoal 2>/dev/null');

    t.regex(await laptop.output(...creating(hosts.slice(2))), /The cluster has one node/);
    t.regex(
      await laptop.output(...creating(hosts), '--dry-run'),
      /server1 .*join as a manager\n.*\n.*is a manager already/,
    );
    await third.run('shoal swarm update --label-rm shoal.founder');
    t.regex(await refusal(), /^root@10\.0\.0\.3: it is a manager of another cluster: /m);
    await third.run('shoal swarm leave --force');

    const provider = `table bridge provider { chain forward { type filter hook forward priority 0; ip daddr ${third.address} udp dport 51820 drop; }; }`;
    await runCommand([...lan.enter, '/usr/sbin/nft', '-f', '-'], provider);
    t.regex(
      await refusal(),
      /^server3: no packet of full size comes back from server\d, server\d: if Shoal runs there, allow UDP port 51820 /m,
    );
    await runCommand([...lan.enter, '/usr/sbin/nft', 'delete', 'table', 'bridge', 'provider']);
    t.regex(await laptop.output(...creating(hosts)), /The 3 nodes are ready/);
    t.regex(await first.run('ps -e -o comm'), /^shoald$/m);
  },
);

test.serial('the client is killed at each step, and the next run goes on', async (t) => {
  const fleet = await openFleet(t, 3, { bare: 1 });
  const { laptop, servers, hosts } = fleet;
  const [first, second, third] = servers as [DebianServer, DebianServer, DebianServer];
  const isMember = 'test -e /var/lib/shoal/swarm/settings.json';
  const moments: [DebianServer, string][] = [
    [first, 'test -d /var/cache/shoal/packages'],
    [first, 'test -e /run/shoal-install.lock'],
    [second, 'test -d /usr/lib/shoal'],
    [first, isMember],
    [first, 'ip link show shoal-wg'],
    [second, isMember],
    [third, isMember],
    [first, 'shoal access status | grep Fingerprint'],
  ];
  for (const [server, reached] of moments) {
    const client = laptop.start(...creating(hosts));
    const ended = once(client, 'exit');
    let output = '';
    client.stderr?.on('data', (data) => (output += data));
    await waitFor(
      reached,
      async () => client.exitCode !== null || (await server.run(reached).then(() => true)),
    );
    client.kill('SIGKILL');
    t.not((await ended)[0], 1, output);
  }
  await laptop.output(...creating(hosts));
  t.deepEqual(await nodeRows(fleet), THREE_MANAGERS);
  await waitFor(
    'no ssh of a killed client is left',
    async () => (await first.run('pgrep -c sshd-session || true')) === '0',
  );
});

test.serial(
  'from a checkout it makes the package; managers serve the client; the package can be removed and comes back',
  async (t) => {
    const { laptop, servers, hosts } = await openFleet(t, 1);
    const [server] = servers;
    const out = await laptop.output(join(REPO, 'deploy/bin/shoal'), 'cluster', 'create', '--yes', ...hosts);
    const fingerprint = /^Fingerprint: +(\w+)/m.exec(out)?.[1] ?? '';
    const steps =
      /```sh\n(curl[^`]*shoal\.tgz[^`]*)```/.exec(
        readFileSync(join(REPO, 'docs/start/install.md'), 'utf8'),
      )?.[1] ?? 'false';
    const install = (expected: string) =>
      laptop.run(
        'env',
        `SHOAL_FINGERPRINT=${expected}`,
        `npm_config_prefix=${laptop.home}/ci`,
        'sh',
        '-ec',
        steps.replaceAll('cluster.example.com', server.address),
      );
    t.is((await install('0'.repeat(64))).code, 1);
    t.false(readdirSync(laptop.home).includes('ci'));
    t.like(await install(fingerprint), { code: 0 });
    t.regex(await laptop.output('ci/bin/shoal', 'node', 'ls'), /server1/);

    await server.run('cp /var/cache/shoal/packages/shoal_*.deb shoal.deb; apt-get remove shoal');
    t.notRegex(await server.run('ip -o link; nft list tables'), /shoal/);
    await server.run('apt-get install ./shoal.deb; shoal node ls');

    // More failed starts than the limit of systemd's defaults.
    await server.run(
      'cp /etc/shoal/daemon.json good; echo { >/etc/shoal/daemon.json; ! systemctl restart shoal',
    );
    await waitFor(
      'it has failed six times',
      async () => Number(await server.run('systemctl show -P NRestarts shoal')) >= 6,
    );
    await server.run('cp good /etc/shoal/daemon.json');
    await waitFor(
      'it starts by itself',
      async () => (await server.run('systemctl is-active shoal || true')) === 'active',
    );
  },
);

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { buildDeb } from '#deploy/package/deb.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { COUNTER_HOST, visit, writeCounterApp } from '#test/support/debian/counter-app.ts';
import { openFleet, requestByDns } from '#test/support/debian/fleet.ts';
import { NameServer } from '#test/support/dns/name-server.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

const REPO = join(import.meta.dirname, '../../..');
/** Longer than a server needs to hand over its tasks, so requests fail if a reboot does not wait for it. */
const TTL = '30s';

test('a reboot of all three servers fails no request of a client that obeys the TTL', async (t) => {
  t.timeout(40 * MINUTE_MS);
  const { lan, laptop, servers, hosts } = await openFleet(t, 3);
  await using dns = await NameServer.start({
    program: 'knot',
    zones: [COUNTER_HOST],
    netns: lan.netns,
    address: lan.address,
    port: 53,
  });
  const addresses = servers.map(({ address }) => address);
  const deb = buildDeb(REPO, lan.folder, { compression: 'none' });
  await writeCounterApp(laptop);
  await laptop.output('shoal', 'cluster', 'create', '--yes', '--package', deb, ...hosts);
  await laptop.output('shoal', 'deploy', '--yes');
  writeFileSync(join(laptop.home, 'shoal.key'), dns.keyFile);
  const login = ['rfc2136', '--secret-file', 'shoal.key', '--server', lan.address];
  t.log(await laptop.output('shoal', 'dns', 'enable', ...login, '--ttl', TTL, '--yes'));
  await eventually(t, () => dns.values(COUNTER_HOST, 'A'), addresses);

  const requests = requestByDns(t, lan, COUNTER_HOST, dns.server);
  for (const address of addresses) await visit(laptop, address);
  const serial = await dns.serial(COUNTER_HOST);
  const rebooted = await laptop.run('shoal', 'node', 'reboot', '--yes', 'server1', 'server2', 'server3');
  t.log(rebooted.out, rebooted.err);
  t.is(rebooted.code, 0);
  t.deepEqual(
    servers.map(({ reboots }) => reboots),
    [1, 1, 1],
  );
  await eventually(t, () => dns.values(COUNTER_HOST, 'A'), addresses);
  const { answered, failures } = await requests.stop();
  const changes = (await dns.serial(COUNTER_HOST)) - serial;
  t.log(`${answered} requests, ${changes} changes of the zone`);
  t.deepEqual(failures, []);
  t.true(answered > 1_000);
  t.true(changes <= 2 * servers.length, 'each address leaves and returns once');
  await waitFor('there is no problem', () => laptop.output('shoal', 'status'));
});

import test from 'ava';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { MANAGERS, withDnsCluster, ZONE } from '#test/support/dns/dns-cluster.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';
import { Server } from '../../chaos/server.ts';

async function secondsOf(work: Promise<unknown>): Promise<string> {
  const startMs = performance.now();
  await work;
  return ((performance.now() - startMs) / 1_000).toFixed(1);
}

test("a server that loses power, also the leader's, leaves DNS and returns, with one change each", async (t) => {
  t.timeout(20 * MINUTE_MS);
  await withDnsCluster(t, 'bind', async ({ cluster, dns, listed }) => {
    for (const role of ['follower', 'leader']) {
      const leader = await cluster.leader('m1');
      const lost = MANAGERS.find((name) => (name === leader) === (role === 'leader')) as string;
      const others = MANAGERS.filter((name) => name !== lost);
      const server = new Server(cluster.node(lost), {
        disk: undefined,
        lan: cluster.lan,
        folder: cluster.folder,
      });
      const serial = await dns.serial(ZONE);
      const [gone] = await Promise.all([secondsOf(eventually(t, listed, others)), server.powerOff()]);
      t.log(`${role}: gone ${gone} s after the power cut (goal: 30 s)`);
      await server.powerOn();
      await waitFor(
        'the server is healthy',
        async () => (await fetch(`http://${server.node.address}/.shoal/health`)).ok,
      );
      t.deepEqual(await listed(), others);
      t.log(
        `${role}: back ${await secondsOf(eventually(t, listed, MANAGERS))} s after it was healthy (goal: a minute)`,
      );
      t.is(await dns.serial(ZONE), serial + 2);
    }
  });
});

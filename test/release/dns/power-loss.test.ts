import test from 'ava';
import type { NodeJson } from '#proto/api/docker.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { MANAGERS, withDnsCluster, ZONE } from '#test/support/dns/dns-cluster.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';
import { Server } from '../../chaos/server.ts';

async function secondsOf(work: Promise<unknown>): Promise<string> {
  const startMs = performance.now();
  await work;
  return ((performance.now() - startMs) / 1_000).toFixed(1);
}

async function demote(cluster: E2eCluster, name: string, leader: string): Promise<void> {
  await cluster.docker(leader, 'node', 'demote', name);
  await waitFor(`${name} is a worker`, async () => {
    const { ManagerStatus } = await cluster.get<NodeJson>(leader, `/nodes/${name}`);
    const isManager = await cluster.docker(name, 'info', '--format={{.Swarm.ControlAvailable}}');
    return !ManagerStatus && isManager === 'false' && (await cluster.allReady(leader));
  });
}

test("a server that loses power, also the leader's, leaves DNS and returns, with one change each", async (t) => {
  t.timeout(20 * MINUTE_MS);
  await withDnsCluster(t, 'bind', async ({ cluster, dns, listed }) => {
    for (const role of ['follower', 'leader', 'worker']) {
      const leader = await cluster.leader('m1');
      const lost = MANAGERS.find((name) => (name === leader) === (role === 'leader')) as string;
      // No Raft peer misses a worker, so its loss is noticed in another way.
      if (role === 'worker') await demote(cluster, lost, leader);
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

import test from 'ava';
import type { NodeJson } from '#proto/api/docker.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { type DnsCluster, HOST, MANAGERS, withDnsCluster, ZONE } from '#test/support/dns/dns-cluster.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';
import { dropArriving, inNode } from '../../chaos/links.ts';

/** Twice the time within which a lost server must be gone. */
const WATCH_MS = MINUTE_MS;

/** Returns every list of nodes that the host has during WATCH_MS. */
async function watch({ listed }: DnsCluster): Promise<string[]> {
  const [seen, untilMs] = [new Set<string>(), performance.now() + WATCH_MS];
  await waitFor('the watch is over', async () => {
    seen.add((await listed()).join());
    return performance.now() > untilMs;
  });
  return [...seen];
}

async function rolesOf({ cluster }: DnsCluster): Promise<[leader: string, string, string]> {
  const leader = await cluster.leader('m1');
  return [leader, ...(MANAGERS.filter((name) => name !== leader) as [string, string])];
}

test.serial('a server whose daemon alone has stopped or crashed stays in DNS', async (t) => {
  t.timeout(15 * MINUTE_MS);
  await withDnsCluster(t, 'knot', async (lab) => {
    const { cluster, dns } = lab;
    const serial = await dns.serial(ZONE);
    for (const end of ['stop', 'kill'] as const) {
      const [leader, other] = await rolesOf(lab);
      await cluster[end](leader);
      t.deepEqual(await watch(lab), [MANAGERS.join()]);
      await eventually(
        t,
        async () => (await cluster.get<NodeJson>(other, `/nodes/${leader}`)).Status.State,
        'down',
      );
      await cluster.start(leader);
      await waitFor('all nodes are ready', () => cluster.allReady('m1'));
    }
    t.is(await dns.serial(ZONE), serial);
  });
});

test.serial('a leader that reaches the name server but no other manager changes nothing', async (t) => {
  t.timeout(15 * MINUTE_MS);
  await withDnsCluster(t, 'knot', async (lab) => {
    const { cluster, dns, listed } = lab;
    const [leader, ...others] = await rolesOf(lab);
    const addresses = others.map((name) => cluster.node(name).address);
    const serial = await dns.serial(ZONE);
    {
      await using _partition = await dropArriving(cluster.node(leader), `ip saddr { ${addresses.join()} }`);
      await eventually(t, listed, others);
      t.deepEqual(await watch(lab), [others.join()]);
      const seenByLeader = await inNode(cluster.node(leader), [
        'kdig',
        `@${dns.server.replace(':', '@')}`,
        '+tcp',
        '+short',
        HOST,
      ]);
      t.deepEqual(seenByLeader.trim().split('\n').sort(), addresses);
      t.is(await dns.serial(ZONE), serial + 1, "the only change is the new leader's");
    }
    await eventually(t, listed, MANAGERS);
    t.is(await dns.serial(ZONE), serial + 2);
  });
});

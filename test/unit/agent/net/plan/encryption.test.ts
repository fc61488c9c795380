import test from 'ava';
import { makePlan, type Plan } from '#agent/net/plan/plan.ts';
import { ENCRYPTED } from '#proto/types/encryption.ts';
import { WIREGUARD_PORT, WIREGUARD_STAGES, type WireguardStage } from '#proto/types/wireguard.ts';
import { Cluster, NETWORK } from '#test/support/net/cluster.ts';
import { containerOnOverlay, itemText, planInputOf } from '#test/support/net/plan-input.ts';

/** Returns the plan of a node with a container on an encrypted network. */
function planAt(stage: WireguardStage | undefined, mtu?: string): Plan {
  const cluster = new Cluster([1, 2]);
  const options = { encrypted: '', ...(mtu && { 'com.docker.network.driver.mtu': mtu }) };
  cluster.networks.set(NETWORK.id, { ...NETWORK, options, encryption: ENCRYPTED });
  cluster.wireguard = stage && { port: WIREGUARD_PORT, stage };
  return makePlan(planInputOf(cluster.stateFor(1), [containerOnOverlay('a', '10.0.1.11', 1)]));
}

function routerItems({ fragments }: Plan, start: string): string[] {
  const parts = [...fragments.values()].flatMap((fragment) => fragment.get(`net-${NETWORK.id}`) ?? []);
  return parts.flatMap(({ items }) => items.map(itemText)).filter((item) => item.startsWith(start));
}

test('encrypted network: sends to the tunnel addresses of peers in every stage, and nowhere without a tunnel', (t) => {
  const targetsAt = (stage?: WireguardStage) =>
    routerItems(planAt(stage), 'fdb').map((item) => /dst (\S+)/.exec(item)?.[1]);
  for (const stage of WIREGUARD_STAGES) t.deepEqual(targetsAt(stage), ['100.64.32.2']);
  t.deepEqual(targetsAt(), []);
});

test('encrypted network: its packets are dropped beside the tunnel in every stage, and without one', (t) => {
  for (const stage of [undefined, ...WIREGUARD_STAGES]) {
    const table = planAt(stage).fragments.get('node')?.get('node')?.base ?? '';
    t.regex(table, /udp dport 4791 iifname != "\S+" drop/);
    t.regex(table, /udp dport 4791 ip daddr \S+ oifname != "\S+" drop/);
  }
});

test('MTU of an encrypted network: leaves room for WireGuard, and a chosen one can only be smaller', (t) => {
  const mtuOf = (mtu?: string) =>
    /mtu (\d+)/.exec(routerItems(planAt('require', mtu), 'link set dev vx0').join())?.[1];
  t.deepEqual([mtuOf(), mtuOf('1300'), mtuOf('9000')], ['1370', '1300', '1370']);
});

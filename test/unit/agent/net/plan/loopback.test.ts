import test from 'ava';
import { planDifference } from '#agent/net/plan/change.ts';
import { makePlan, type Plan, type PlanInput } from '#agent/net/plan/plan.ts';
import type { SandboxRecord } from '#agent/net/plan/sandbox-record.ts';
import type { ServiceInfo } from '#proto/types/assignments.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { formatLoopbackPorts, LOOPBACK_PORTS } from '#proto/types/settings/loopback-ports.ts';
import { Cluster } from '#test/support/net/cluster.ts';
import { BRIDGE, containerOnBridge, planInputOf } from '#test/support/net/plan-input.ts';

/** Adds a service with one task. Services are as old as their order. The task's mesh address ends with `.N.16` for the Nth. */
function add(cluster: Cluster, name: string, node: number, ports = '127.0.0.1:3000:80'): Cluster {
  const number = cluster.services.size + 1;
  cluster.service(name, `10.0.1.${200 + number}`, []);
  const id = name as ServiceId;
  const loopbackPorts = LOOPBACK_PORTS.parse(ports) ?? [];
  cluster.services.set(id, {
    ...(cluster.services.get(id) as ServiceInfo),
    loopbackPorts,
    createdAtMs: number,
  });
  const sandbox = { meshAddr: `100.64.${number}.16` };
  cluster.endpoint(name, { id: name as TaskId, name, node, address: `10.0.1.${number}`, sandbox });
  return cluster;
}

function planOf(
  cluster: Cluster,
  facts: Partial<PlanInput['facts']> = {},
  sandboxes: SandboxRecord[] = [],
): Plan {
  const input = planInputOf(cluster.stateFor(1), sandboxes, [BRIDGE]);
  return makePlan({ ...input, facts: { ...input.facts, ...facts } });
}

/** Returns `SET KEY > ADDRESSES` for each loopback port of node 1. */
function published({ fragments }: Plan): string[] {
  const { elements = [], chains = [] } = fragments.get('loopback')?.get('node') ?? {};
  return elements.map(({ set, key }, at) => `${set} ${key} > ${chains[at]?.to?.addresses ?? 'no task'}`);
}

test('loopback label: accepts only loopback addresses, and each port once', (t) => {
  const text = '127.0.0.1:8080:80,127.0.0.1:8080:53/udp,[::1]:8080:80/host';
  t.is(formatLoopbackPorts(LOOPBACK_PORTS.parse(text) ?? []), text);
  const many = Array.from({ length: 257 }, (_, at) => `127.0.0.1:${at + 1}:80`).join();
  const addresses = ['0.0.0.0', '10.0.0.1', '127.0.0.11', '127.0.0.256', '[::]', ''];
  const ports = ['0:80', '80:65536', '80', '80:80/icmp', '80:80,', '80:80,127.0.0.1:80:81/tcp'];
  for (const bad of [
    many,
    ...addresses.map((each) => `${each}:80:80`),
    ...ports.map((each) => `127.0.0.1:${each}`),
  ])
    t.is(LOOPBACK_PORTS.parse(bad), undefined, bad);
});

test('loopback port: is published at its address on a node without a task; in mode host it has no task there', (t) => {
  const cluster = add(new Cluster([1, 2]), 'web', 2, '127.0.0.1:3000:80,127.0.0.2:53:53/udp/host');
  t.deepEqual(published(planOf(cluster)), [
    'ports_ip 127.0.0.1 . tcp . 3000 > 100.64.1.17',
    'ports_ip 127.0.0.2 . udp . 53 > no task',
  ]);
});

test('loopback port of two services: leads to the oldest with a task on the node, and to none elsewhere', (t) => {
  const cluster = add(add(new Cluster([1, 2]), 'z', 2), 'y', 2);
  t.deepEqual(published(planOf(cluster)), []);
  const plan = planOf(add(add(cluster, 'x', 1), 'w', 1));
  t.deepEqual(published(plan), ['ports_ip 127.0.0.1 . tcp . 3000 > 100.64.3.17']);
  t.regex(
    plan.loopback.problems.join('\n'),
    /^service w does not get 127.0.0.1:3000\/tcp.*service x uses[^\n]*$/,
  );
});

test('loopback port: yields to a program, a container and a public port', (t) => {
  const cluster = add(new Cluster([1]), 'web', 1);
  const ports = [{ protocol: 'tcp', hostIp: '127.0.0.1', hostPort: 3000, containerPort: 80 }] as const;
  const plans = {
    'another program': planOf(cluster, { busyLoopbackPorts: ['127.0.0.1:3000/tcp'] }),
    'container name-a': planOf(cluster, {}, [{ ...containerOnBridge('a', '172.18.0.2'), ports }]),
  };
  cluster.service('open', '10.0.1.250', [{ publishedPort: 3000 }]);
  for (const [owner, plan] of Object.entries({ ...plans, 'service open': planOf(cluster) })) {
    t.deepEqual(published(plan), []);
    t.regex(plan.loopback.problems.join(), new RegExp(`${owner} uses the port`));
  }
});

test('loopback port ::1: needs the translation of IPv6', (t) => {
  const cluster = add(new Cluster([1]), 'web', 1, '[::1]:3000:80');
  t.regex(planOf(cluster).loopback.problems.join(), /has no IPv6/);
  t.regex(published(planOf(cluster, { translates: true })).join(), /^ports_ip ::1 \. tcp \. 3000 > 64:ff9b:/);
});

test('loopback port: a task without a mesh address is a problem', (t) => {
  const cluster = add(new Cluster([1]), 'web', 1);
  cluster.endpoint('web', { id: 'web' as TaskId, name: 'web', node: 1, address: '10.0.1.1', sandbox: {} });
  t.regex(planOf(cluster).loopback.problems.join(), /does not reach the task of service web/);
});

test('loopback port: a change of tasks replaces only chains', (t) => {
  const cluster = add(new Cluster([1, 2]), 'web', 2);
  const before = planOf(cluster);
  cluster.endpoints.clear();
  const after = makePlan(planInputOf(cluster.stateFor(1), [], [BRIDGE]), before);
  const { namespaces } = planDifference(before.fragments, after.fragments, new Map(), 'shoal');
  t.like(namespaces.get('node')?.table, { chains: [{ name: 'l_127_0_0_1_tcp_3000', to: undefined }] });
});

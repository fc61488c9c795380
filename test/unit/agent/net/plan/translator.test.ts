import test from 'ava';
import { dnatRule } from '#agent/net/plan/balancing.ts';
import { makePlan, type Plan, type PlanInput } from '#agent/net/plan/plan.ts';
import type { SandboxRecord } from '#agent/net/plan/sandbox-record.ts';
import { TRANSLATED_PREFIX, translated } from '#agent/net/plan/translator.ts';
import { ipBytes } from '#proto/base/ip.ts';
import { Cluster } from '#test/support/net/cluster.ts';
import { BRIDGE, containerOnBridge, planInputOf } from '#test/support/net/plan-input.ts';

/* Published ports for IPv6 clients of containers that only have IPv4. */

function translating(input: PlanInput): PlanInput {
  return { ...input, facts: { ...input.facts, translates: true } };
}

function webCluster(...nodes: readonly number[]): Cluster {
  const cluster = new Cluster([1, 2]);
  cluster.service('web', '10.0.1.200', [{ publishedPort: 8080 }]);
  for (const node of nodes)
    cluster.endpoint('web', {
      ...{ id: `t${node}` as never, name: `web.${node}`, node, address: `10.0.1.${node}1` },
      sandbox: { meshAddr: `100.64.${16 * node}.16` },
    });
  return cluster;
}

function publishing(hostIp: string): SandboxRecord {
  const port = { protocol: 'tcp', containerPort: 80, hostPort: 8080, hostIp } as const;
  return { ...containerOnBridge('c', '172.18.0.2'), ports: [port] };
}

/** Returns the node's IPv6 chains and elements, as text. */
function rules6(plan: Plan): string[] {
  return [...plan.fragments.values()].flatMap((fragment) => {
    const { chains = [], elements = [] } = fragment.get('node') ?? {};
    return [
      ...chains
        .filter(({ family }) => family === 'ip6')
        .map(({ name, to }) => `${name}: ${to ? dnatRule(to) : ''}`),
      ...elements
        .filter(({ family }) => family === 'ip6')
        .map(({ set, key, value }) => `${set}[${key}] = ${value}`),
    ];
  });
}

test('translated address: contains the IPv4 address, and its other words add up to 0 in checksums', (t) => {
  t.is(translated('100.64.16.17'), '64:ff9b:1:fffe::6440:1011');
  const prefix = ipBytes(TRANSLATED_PREFIX);
  const sum = [0, 2, 4, 6, 8, 10].reduce((total, at) => total + prefix.readUInt16BE(at), 0);
  t.is(sum % 0xffff, 0);
});

test('service: its port is balanced for IPv6 clients too, unless a container has published it for IPv6', (t) => {
  const cluster = webCluster(1, 2).stateFor(1);
  t.deepEqual(rules6(makePlan(planInputOf(cluster))), []);
  t.deepEqual(rules6(makePlan(translating(planInputOf(cluster)))), [
    'p_web_tcp_8080: meta l4proto tcp dnat to numgen inc mod 2 map ' +
      '{ 0 : 64:ff9b:1:fffe::6440:1011 . 80, 1 : 64:ff9b:1:fffe::6440:2011 . 80 }',
    'ports[tcp . 8080] = goto p_web_tcp_8080',
  ]);
  const taken = makePlan(translating(planInputOf(cluster, [publishing('::')], [BRIDGE])));
  t.deepEqual(rules6(taken), [
    'c_cccccccccccc_0: meta l4proto tcp dnat to [64:ff9b:1:fffe::ac12:2]:80',
    'ports[tcp . 8080] = goto c_cccccccccccc_0',
  ]);
  const one = makePlan(translating(planInputOf(webCluster(2).stateFor(1))));
  t.is(rules6(one)[0], 'p_web_tcp_8080: meta l4proto tcp dnat to [64:ff9b:1:fffe::6440:2011]:80');
});

test('container: a port published at IPv6 has no effect while the node cannot translate', (t) => {
  t.deepEqual(rules6(makePlan(planInputOf(undefined, [publishing('::')], [BRIDGE]))), []);
});

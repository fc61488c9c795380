import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import { attachmentId, type NetworkId, type NodeId } from '#proto/types/ids.ts';
import { networkRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const BACK = 'net-back' as NetworkId;

function cluster(subnet = '10.7.0.0/28'): SimulatedCluster {
  const sim = new SimulatedCluster();
  sim.node('a');
  const network = networkRow('back', { attachable: true, ipam: { configs: [{ subnet }] } });
  sim.commit([{ kind: 'putNetwork', network }]);
  return sim;
}

function attach(container: string, requestedAddress?: string, node = 'a'): Change {
  const attachment = {
    id: attachmentId(container, BACK),
    networkId: BACK,
    nodeId: node as NodeId,
    names: [container],
    ...(requestedAddress === undefined ? {} : { requestedAddress }),
  };
  return { kind: 'putAttachment', attachment };
}

function addresses(sim: SimulatedCluster): Record<string, string | undefined> {
  return Object.fromEntries([...sim.view.attachments.all()].map(({ names, address }) => [names[0], address]));
}

test('attachments: containers and tasks get different addresses of one network', (t) => {
  const sim = cluster();
  sim.commit([attach('c1'), attach('c2', '10.7.0.4')]);
  sim.settle();
  const task = { container: { image: 'web:1' }, networks: [{ target: BACK }] };
  const web = sim.service('web', { task, mode: { kind: 'replicated', replicas: 3 } });
  sim.settle();
  sim.commit([attach('c3')]);
  sim.settle();
  const taskAddresses = sim.running(web).map(({ networks }) => networks[0]?.addresses[0]);
  const all = [...Object.values(addresses(sim)), ...taskAddresses, sim.get(web).endpoint?.vips[0]?.addr];
  t.is(addresses(sim)['c2'], '10.7.0.4/28');
  t.is(new Set(all).size, 7);
  t.false(all.includes(undefined));
});

test('attachments: one that cannot have its address is deleted', (t) => {
  const sim = cluster();
  sim.commit([attach('c1', '10.7.0.4'), attach('c2', '10.7.0.4'), attach('c3', '10.7.0.1')]);
  sim.commit([attach('c4', '10.9.0.1')]);
  sim.settle();
  t.deepEqual(addresses(sim), { c1: '10.7.0.4/28' });
});

test('attachments: the network is full, the next container waits for none and an address is free after a detach', (t) => {
  const sim = cluster('10.7.0.0/29');
  const names = ['c1', 'c2', 'c3', 'c4', 'c5'];
  sim.commit(names.map((name) => attach(name)));
  sim.settle();
  t.is(sim.view.attachments.size, 5);
  sim.commit([attach('c6')]);
  sim.settle();
  t.is(sim.view.attachments.size, 5);
  sim.commit([{ kind: 'delete', table: 'attachment', id: attachmentId('c3', BACK) }, attach('c6')]);
  sim.settle();
  t.is(addresses(sim)['c6'], '10.7.0.4/29');
});

test('attachments: more attach and detach cycles than the subnet has addresses leak none', (t) => {
  const sim = cluster('10.7.0.0/29');
  for (let round = 0; round < 50; round++) {
    sim.commit([attach(`c${round}`)]);
    sim.settle();
    t.is(sim.view.attachments.size, 1);
    sim.commit([{ kind: 'delete', table: 'attachment', id: attachmentId(`c${round}`, BACK) }]);
  }
});

test('attachments: a removed node gives up those of its containers', (t) => {
  const sim = cluster();
  sim.node('b');
  sim.commit([attach('c1'), attach('c2', undefined, 'b')]);
  sim.settle();
  sim.removeNode('b');
  sim.settle();
  t.deepEqual(Object.keys(addresses(sim)), ['c1']);
});

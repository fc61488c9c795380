import test from 'ava';
import { arePeers } from '#manager/orchestrator/dependencies/peers.ts';
import { whyNotSpared } from '#manager/orchestrator/nodes/reboot-waits.ts';
import { whyStopWaits } from '#manager/orchestrator/volumes/operations/stop.ts';
import { assert } from '#proto/base/assert.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import { isAskedToStop } from '#proto/types/states.ts';
import { mount } from '../../orchestrator/volumes/reporting-cluster.ts';
import { app, MINUTE_MS, running, Stack } from './compose-stack.ts';

const NAMES = ['a', 'b', 'c'];

function servers(
  tag: string,
  { peers = 'a=http://a:2380,b=http://b:2380,c=http://c:2380', after = '' } = {},
) {
  return NAMES.map((name) => {
    const mounts = [mount(`${name}-data`)];
    const container = { image: `etcd:${tag}`, env: [`PEERS=${peers}`], mounts };
    return app(name, { task: { container }, ...(name === 'a' && { after }) });
  });
}

for (const [title, opts, phases] of [
  ['peers are updated one at a time', {}, 'updating waiting waiting'],
  ['dependencies decide which peer is first', { after: 'c:healthy' }, 'waiting updating waiting'],
  ['services that only know one of them are no peers', { peers: 'a:2380' }, 'updating updating updating'],
] as const)
  test(title, (t) => {
    const sim = running(...servers('1', opts));
    sim.actsAs.set('etcd:2', 'stuck');
    sim.submit(servers('2', opts));
    sim.settle();
    t.is(
      sim
        .progress()
        .services.map(({ phase }) => phase)
        .join(' '),
      phases,
    );
    sim.actsAs.clear();
    t.is(sim.finish(), 'succeeded');
    t.is(sim.images(), 'etcd:2 etcd:2 etcd:2');
  });

test('a broken version stops only one peer', (t) => {
  const sim = running(...servers('1'));
  const others = () => ['b', 'c'].map((name) => sim.task(name).id);
  const before = others();
  sim.submit(servers('bad'));
  t.not(sim.finish(), 'succeeded');
  t.deepEqual(others(), before);
});

test('new peers start together, because none is healthy alone', (t) => {
  const sim = running(app('web:1'));
  sim.submit(servers('stuck'));
  sim.settle();
  t.deepEqual(sim.phases(), ['a updating 0/1', 'b updating 0/1', 'c updating 0/1']);
});

test('a peer that is down is updated before a healthy one stops', (t) => {
  const sim = running(...servers('1'));
  sim.turnUnhealthy('c');
  sim.submit(servers('stuck'));
  sim.settle();
  t.deepEqual(sim.phases(), ['a waiting 0/1', 'b waiting 0/1', 'c updating 0/1']);
});

function keepQuorum(sim: Stack): Stack {
  const serves = (name: string) => sim.running(sim.idOf(name)).some((task) => !isAskedToStop(task));
  sim.invariant = () => assert(NAMES.filter(serves).length >= 2, 'two peers run');
  return sim;
}

/** All peers run version 2, and the deployment observes them. */
function observed(): Stack {
  const sim = keepQuorum(running(...servers('1')));
  sim.submit(servers('2'), { observeMs: MINUTE_MS });
  sim.advance(20_000);
  assert(sim.images() === 'etcd:2 etcd:2 etcd:2', 'all peers are updated');
  return sim;
}

for (const [result, goBack] of Object.entries<(sim: Stack) => unknown>({
  aborted: (sim) => sim.abort(),
  'rolled-back': (sim) => sim.crash('c'),
  succeeded: (sim) => sim.submit(servers('1'), { restores: 1, replaces: true }),
}))
  test(`peers keep their quorum in a rollback that ends as ${result}`, (t) => {
    const sim = observed();
    sim.actsAs.set('etcd:1', 'stuck');
    goBack(sim);
    sim.advance(10_000);
    t.is(sim.phases().filter((phase) => phase.includes('waiting')).length, 2);
    sim.changeLeader();
    sim.actsAs.clear();
    t.deepEqual([sim.finish(), sim.images()], [result, 'etcd:1 etcd:1 etcd:1']);
  });

test('peers keep their quorum if the old version no longer runs', (t) => {
  const [aborted, crashed] = [observed(), observed()];
  for (const sim of [aborted, crashed]) sim.actsAs.set('etcd:1', 'bad');
  aborted.abort();
  t.deepEqual([aborted.finish(), aborted.images()], ['failed', 'etcd:2 etcd:2 etcd:2']);
  crashed.crash('c');
  t.deepEqual([crashed.finish(), crashed.progress().kept], ['failed', ['shop_a', 'shop_b']]);
});

test('stopped peers start together', (t) => {
  const sim = running(...servers('1'));
  sim.commit(NAMES.map((name) => ({ kind: 'setStopped', serviceId: sim.idOf(name), on: true })));
  t.is(sim.deploy(servers('stuck')), 'succeeded');
  sim.commit(NAMES.map((name) => ({ kind: 'setStopped', serviceId: sim.idOf(name), on: false })));
  sim.settle();
  t.deepEqual(
    NAMES.map((name) => sim.imageOf(sim.task(name))),
    ['etcd:stuck', 'etcd:stuck', 'etcd:stuck'],
  );
});

test('peers leave a drained node one at a time, and no reboot stops a second one', (t) => {
  const sim = new Stack();
  sim.node('b', { availability: 'pause' });
  sim.deploy(servers('1'));
  for (const name of ['b', 'c', 'd']) sim.node(name, { availability: 'active' });
  keepQuorum(sim).actsAs.set('etcd:1', 'stuck');
  const drained = sim.node('a', { availability: 'drain' });
  sim.advance(MINUTE_MS);
  const waits = [...sim.view.volumes.all()].map((each) => whyStopWaits(sim.view, each, sim.nowMs)?.reason);
  t.true(waits.includes('shop_a, another server of the same database, is down'));
  sim.actsAs.clear();
  sim.advance(MINUTE_MS);
  t.is(sim.images(), 'etcd:1 etcd:1 etcd:1');
  t.false(NAMES.some((name) => sim.task(name).nodeId === drained));
  sim.turnUnhealthy('a');
  const reasons = [...sim.view.nodes.all()].map((node) => whyNotSpared(sim.view, node, sim.nowMs));
  t.regex(reasons.join(), /shop_a, another server/);
});

test('peers may name each other by aliases, and differ in their tags', (t) => {
  const [a, b] = ['1', '2'].map((n) => {
    const container = {
      image: `hub:5000/etcd:${n}`,
      env: ['PEERS=n1:2380,n2:2380'],
      mounts: [mount('data')],
    };
    return app(n, { task: { container, networks: [{ target: 'net' as NetworkId, aliases: [`n${n}`] }] } });
  });
  t.true(a && b && arePeers(a, b));
});

import test from 'ava';
import { LostNodes } from '#agent/net/lost-nodes.ts';
import { lostFlows } from '#agent/net/plan/lost/nodes.ts';
import { makePlan } from '#agent/net/plan/plan.ts';
import { nullLog } from '#proto/base/log.ts';
import type { EndpointInfo, NetworkPeer } from '#proto/types/assignments.ts';
import { RESET_MARK, treatmentOf } from '#proto/types/flows.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { Cluster, nodeId } from '#test/support/net/cluster.ts';
import { containerOnOverlay, planInputOf } from '#test/support/net/plan-input.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const TASK = { id: 't2' as TaskId, name: 'web.2', node: 2, address: '10.0.1.21', sandbox: {} };
const PROBES = ['100.64.32.3:9', '10.90.0.2:4243'];
const MINUTE_MS = 60_000;
const { context } = makePlan(
  planInputOf(new Cluster([1, 2, 3]).stateFor(1), [containerOnOverlay('a', '10.0.1.11', 1)]),
);

/** Node 1 watches node 2, which is down. A probe takes 4 seconds. */
function watch(responding: readonly string[]) {
  const lab = { clock: new VirtualClock(), cluster: new Cluster([1, 2, 3]), responding, sweeps: 0 };
  lab.cluster.down.add(2);
  const nodes = new LostNodes({
    clock: lab.clock,
    log: nullLog,
    machine: { reaches: (address) => lab.clock.sleep(4_000).then(() => lab.responding.includes(address)) },
    flows: { remove: async () => void lab.sweeps++ },
    wanted: {
      get cluster() {
        return lab.cluster.stateFor(1);
      },
    },
  });
  nodes.follow(context);
  return Object.assign(lab, { nodes });
}

for (const address of PROBES)
  test(`down node that responds only at ${address}: keeps its connections until that ends`, async (t) => {
    const lab = watch([address]);
    await lab.clock.advance(10 * MINUTE_MS);
    t.is(lab.sweeps, 0);
    lab.responding = [];
    await lab.clock.advance(5_000);
    t.is(lab.sweeps, 1);
  });

test('node that returns during the probe: keeps its connections, and is watched when it is down again', async (t) => {
  const lab = watch([]);
  lab.cluster.down.clear();
  await lab.clock.advance(MINUTE_MS);
  t.is(lab.sweeps, 0);
  lab.cluster.down.add(2);
  lab.nodes.follow(context);
  lab.nodes.follow(context);
  await lab.clock.advance(MINUTE_MS);
  t.is(lab.sweeps, 3);
});

test('lost node: sweeps continue only while one of its tasks gets new connections', async (t) => {
  const lab = watch([]);
  lab.cluster.endpoint('web', TASK);
  await lab.clock.advance(MINUTE_MS);
  t.is(lab.sweeps, 12);
  lab.cluster.endpoint('web', TASK, false);
  await lab.clock.advance(MINUTE_MS);
  t.is(lab.sweeps, 15);
});

test('daemon that ends during a probe: ends no connection', async (t) => {
  const lab = watch([]);
  lab.nodes[Symbol.dispose]();
  await lab.clock.advance(MINUTE_MS);
  t.is(lab.sweeps, 0);
});

test("lost flows: those to the node's containers and routed ports, and no others", (t) => {
  const cluster = new Cluster([1, 2, 3]);
  cluster.endpoint('web', TASK);
  cluster.endpoint('web', { ...TASK, id: 't3' as TaskId, node: 3, address: '10.0.1.31' });
  const routeTarget = { hostAddr: '10.90.0.2', ports: [{ route: '', port: 81 }], isCanary: false };
  cluster.endpoints.set('t4' as TaskId, {
    ...(cluster.endpoints.get(TASK.id) as EndpointInfo),
    networks: [],
    routeTarget,
  });
  const state = cluster.stateFor(1);
  const all = lostFlows(context, state, state.peers.get(nodeId(2)) as NetworkPeer).flatMap(
    ({ addresses }) => [...addresses],
  );
  const lost = ['10.0.1.21', '10.90.0.2 81', '100.64.32.17', '100.64.47.241'];
  const others = ['10.0.1.31', '10.90.0.2', '100.64.32.2', '100.64.48.17'];
  t.deepEqual(
    [...lost, ...others].filter((address) => all.includes(address)),
    lost,
  );
});

test('entries: an open one of a lost node stays for one sweep, and a task that has closed causes no reset', (t) => {
  t.deepEqual(treatmentOf('lost', { state: 'ESTABLISHED' }), { resets: true, deletes: false });
  t.deepEqual(treatmentOf('lost', { state: 'ESTABLISHED', mark: RESET_MARK }), {
    resets: true,
    deletes: true,
  });
  t.deepEqual(treatmentOf('lost', { state: 'SYN_SENT' }), { resets: false, deletes: true });
  t.deepEqual(treatmentOf('ended', { state: 'CLOSE_WAIT' }), { resets: false, deletes: true });
  t.deepEqual(treatmentOf('all', { state: 'ESTABLISHED' }), { resets: false, deletes: true });
});

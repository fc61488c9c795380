import test from 'ava';
import { assignedHostnameOf, endpointInfo } from '#manager/dispatcher/plan/rows.ts';
import { defaultHostnameOf } from '#manager/orchestrator/hostnames/names.ts';
import { slotHostnameOf, writerHostnameOf } from '#manager/orchestrator/hostnames/slots.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import { namedContainerId } from '#proto/types/hostnames.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { NodeDescription, Task } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { subjectOf, tagsOf } from '#proto/types/volumes/backups.ts';
import { clusterRow, networkRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';
import { OperatedCluster, REPOSITORY } from './volumes/operations/operated-cluster.ts';

const LABELS = { [STACK_LABEL]: 'shop', 'shoal.names': 'compose' };
const OLD_NAME = 'a'.repeat(12);

/** A service of `shoal deploy` on two nodes. */
class Lab extends SimulatedCluster {
  readonly id: ServiceId;

  constructor(spec: Partial<ServiceSpec> = {}, taskHistoryPerSlot = 0) {
    super();
    const cluster = clusterRow();
    this.commit([
      { kind: 'putCluster', cluster: { ...cluster, spec: { ...cluster.spec, taskHistoryPerSlot } } },
    ]);
    for (const name of ['a', 'b']) this.node(name);
    this.id = this.deploy(spec);
  }

  deploy(spec: Partial<ServiceSpec> = {}): ServiceId {
    const endpoint = { ports: [{ protocol: 'tcp', targetPort: 80, publishMode: 'ingress' }] } as const;
    const id = this.service('shop_mq', { labels: LABELS, endpoint, ...spec });
    this.settle();
    return id;
  }

  get task(): Task {
    return this.running(this.id)[0] as Task;
  }

  get hostnames(): (string | undefined)[] {
    return this.running(this.id)
      .map((task) => slotHostnameOf(this.view, task))
      .sort();
  }

  runsIn(containerId: string, task = this.task): void {
    this.report(task, { state: TaskState.Running, container: { id: containerId } });
    this.settle();
  }

  crash(): void {
    this.report(this.task, { state: TaskState.Failed });
    this.advance(60_000);
  }
}

const EVENTS: Record<string, (lab: Lab) => unknown> = {
  'a crash': (lab) => lab.crash(),
  'an update': (lab) => lab.image(lab.id, 'mq:2'),
  'a start-first update': (lab) =>
    lab.deploy({ update: { order: 'start-first' }, task: { container: { image: 'mq:2' } } }),
  'a drain': (lab) => lab.node(lab.task.nodeId as NodeId, { availability: 'drain' }),
  'the loss of its node': (lab) => lab.nodeState(lab.task.nodeId as NodeId, 'down'),
  'scaling to 0 and back': (lab) => {
    for (const replicas of [0, 1]) lab.deploy({ mode: { kind: 'replicated', replicas } });
  },
  'the removal of its service': (lab) => {
    lab.removeService(lab.id);
    lab.settle();
    lab.deploy();
  },
};

for (const [event, happen] of Object.entries(EVENTS))
  test(`host names: a slot keeps its own or its inherited name through ${event}`, (t) => {
    const id = 'a'.repeat(64);
    for (const [containerId, name] of [
      [id, OLD_NAME],
      [namedContainerId(id), 'shop-mq-1'],
    ] as const) {
      const lab = new Lab();
      lab.runsIn(containerId);
      t.is(lab.view.hostnames.size, 0, 'an upgrade can still be undone');
      happen(lab);
      lab.advance(60_000);
      t.deepEqual([lab.task.status.container, lab.hostnames], [undefined, [name]]);
      lab.runsIn(namedContainerId('b'.repeat(64)));
      lab.crash();
      t.deepEqual(endpointInfo(lab.view, lab.task)?.names.slice(1), [...new Set([name, 'shop-mq-1'])]);
    }
  });

test('host names: if an older node has ignored the name, the slot keeps the one in use', (t) => {
  const lab = new Lab({}, 5);
  for (const digit of 'ba') {
    lab.runsIn(digit.repeat(64));
    lab.crash();
  }
  t.deepEqual(lab.hostnames, [OLD_NAME]);
});

test('host names: each node has its own for a global service', (t) => {
  const lab = new Lab({ mode: { kind: 'global' } });
  const before = lab.hostnames;
  lab.crash();
  t.deepEqual([lab.hostnames, new Set(before).size], [before, 2]);
});

test("host names: Swarm's rules, a name in the spec and the network of the host give none", (t) => {
  const container = { image: 'mq:1' };
  for (const spec of [
    { labels: { [STACK_LABEL]: 'shop' } },
    { task: { container: { ...container, hostname: 'mq' } } },
    { task: { container, networks: [{ target: networkRow('host').id }] }, endpoint: {} },
  ])
    t.deepEqual(new Lab(spec).hostnames, [undefined]);
});

test('host names: similar and long names of services give valid names that differ and never change', (t) => {
  const services = ['a_b', 'a-b', 'a.b', 'A-b', `${'x'.repeat(57)}1`, `${'x'.repeat(57)}2`];
  const names = services.flatMap((name) =>
    [1, 2].map((slot) => defaultHostnameOf({ name: `shop_${name}`, labels: LABELS }, { slot })),
  );
  for (const name of names) t.regex(name, /^[a-z0-9][a-z0-9-]{0,61}[a-z0-9]$/);
  t.is(new Set(names).size, names.length);
  t.is(names[0], 'shop-a-b-1-xzazeepohd');
});

test('host names: a service with data keeps the name that its node had before a renaming', (t) => {
  const namesAfterRenaming = (source?: string): unknown[] => {
    const mounts = source ? [{ type: 'volume', source, target: '/data' } as const] : [];
    const container = { image: 'mq:1', hostname: '{{.Node.Hostname}}', mounts };
    const lab = new Lab({ task: { container, placement: { constraints: ['node.id==a'] } } });
    const nodeId = 'a' as NodeId;
    const description = { ...(lab.view.nodes.get(nodeId)?.description as NodeDescription), hostname: 'new' };
    lab.commit([{ kind: 'setNodeStatus', nodeId, status: { state: 'ready' }, description }]);
    lab.crash();
    return [assignedHostnameOf(lab.view, lab.task).nodeHostname, endpointInfo(lab.view, lab.task)?.names[1]];
  };
  t.deepEqual(namesAfterRenaming('data-{{.Node.Hostname}}'), ['a', 'a']);
  t.deepEqual(namesAfterRenaming(), [undefined, 'new']);
});

test('host names: a backup records an inherited name, and its restore gives it to the slot for good', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], REPOSITORY, { labels: LABELS });
  const namesOf = (): unknown[] => cluster.running(db).map((task) => slotHostnameOf(cluster.view, task));
  t.is(writerHostnameOf(cluster.view, 'data'), undefined);
  for (const status of [{ hostname: OLD_NAME }, {}]) {
    cluster.stall('copy');
    cluster.request((view, context) =>
      beginRestore(view, { items: [{ volume: 'data', backupId: 'abc' }] }, context),
    );
    cluster.answer('data', status);
    t.deepEqual([namesOf(), writerHostnameOf(cluster.view, 'data')], [[OLD_NAME], OLD_NAME]);
  }
  const subject = { clusterId: 'c', epoch: 0, volume: { name: 'data', uid: 'u', generation: 1 } };
  t.is(subjectOf(tagsOf({ ...subject, hostname: OLD_NAME }))?.hostname, OLD_NAME);
});

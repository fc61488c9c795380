import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import type { LabelMap, Mount } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { nodeReady, placeTask, service } from '../../../support/store-changes.ts';
import { cluster, Listener } from './listener.ts';

const COMPOSE: LabelMap = { [STACK_LABEL]: 'shop', 'shoal.names': 'compose' };
const VOLUME: Mount = { type: 'volume', source: 'data', target: '/data' };
const EXPIRY: Change = { kind: 'putStack', stack: { id: 'shop', expiry: { lifetimeMs: 1e6, atMs: 1e15 } } };

/** Returns the class that a node is sent for a new task. */
async function classOf(labels: LabelMap, mounts: readonly Mount[], ...more: Change[]) {
  const change = service('s1', [], 'shop:1') as Change & { kind: 'putService' };
  const { spec } = change.service;
  const task = { ...spec.task, container: { ...spec.task.container, mounts } };
  const put = { ...change, service: { ...change.service, spec: { ...spec, labels, task } } };
  await using at = await cluster(nodeReady('n1'), { kind: 'keepRevisions' }, put, ...more);
  const id = await placeTask(at, { service: 's1', slot: 1, node: 'n1' });
  const node = new Listener(at, 'n1');
  node.next();
  return node.known.tasks.get(id)?.qosClass ?? 'docker';
}

test('qos: a task that writes to a named volume or a bind mount yields to no other', async (t) => {
  t.is(await classOf(COMPOSE, [VOLUME]), 'docker');
  t.is(await classOf(COMPOSE, [{ type: 'bind', source: '/srv/db', target: '/data' }]), 'docker');
});

test('qos: read-only mounts, anonymous volumes, tmpfs and sockets are no data', async (t) => {
  const mounts: Mount[] = [
    { ...VOLUME, readOnly: true },
    { type: 'volume', target: '/cache' },
    { type: 'tmpfs', target: '/tmp' },
    { type: 'bind', source: '/var/run/docker.sock', target: '/docker.sock' },
  ];
  t.is(await classOf(COMPOSE, mounts), 'stateless');
});

test('qos: in a stack that expires, a task with data or shoal.qos=off yields too', async (t) => {
  t.is(await classOf({ ...COMPOSE, 'shoal.qos': 'off' }, [], EXPIRY), 'expiring');
  t.is(await classOf(COMPOSE, [VOLUME], EXPIRY), 'expiring');
});

test("qos: tasks of docker stack deploy and with shoal.qos=off have Docker's priority", async (t) => {
  t.is(await classOf({ [STACK_LABEL]: 'shop' }, []), 'docker');
  t.is(await classOf({ ...COMPOSE, 'shoal.qos': 'off' }, []), 'docker');
});

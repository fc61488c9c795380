import test from 'ava';
import { localSwarmInfo } from '#deploy/node/swarm/lifecycle/info.ts';
import type { SwarmServices } from '#deploy/node/swarm/swarm-services.ts';
import type { NodeId } from '#proto/types/ids.ts';

const settings = {
  ...{ listen: { host: '0.0.0.0', port: 2377 }, raftPort: 2378, peerPort: 7946 },
  ...{ advertiseHost: '10.0.0.1', dataPathAddr: '10.0.0.1' },
};
const FOLDER = '/data/swarm';
const nodeId = 'n1' as NodeId;

const KNOWN = [{ nodeId: 'n2', addr: '10.0.0.2:2377' }, { addr: '10.0.0.3:2377' }];

function servicesWith(
  found: { readonly refusal?: string; readonly failure?: string },
  known = KNOWN,
): SwarmServices {
  const session = { status: () => ({ refusal: found.refusal }) };
  const agent = { membership: { session, managers: { all: () => known } } };
  return { agent, manager: { failure: found.failure } } as unknown as SwarmServices;
}

test('swarm info: a node in no swarm is inactive, without id or address', (t) => {
  t.deepEqual(localSwarmInfo({ kind: 'inactive' }, undefined, FOLDER), { state: 'inactive', managers: [] });
});

test('swarm info: pending and locked nodes show their id and address', (t) => {
  for (const kind of ['pending', 'locked'] as const) {
    const info = localSwarmInfo({ kind, settings }, nodeId, FOLDER);
    t.deepEqual(info, { state: kind, nodeId, nodeAddr: '10.0.0.1', managers: [] });
  }
});

test('swarm info: a failed node shows the reason, also without settings', (t) => {
  const info = localSwarmInfo({ kind: 'error', error: 'disk full', settings: undefined }, nodeId, FOLDER);
  t.deepEqual(info, { state: 'error', error: 'disk full', nodeId, managers: [] });
});

test('swarm info: an active node lists the managers whose id it knows', (t) => {
  const info = localSwarmInfo({ kind: 'active', settings, services: servicesWith({}) }, nodeId, FOLDER);
  const managers = [{ nodeId: 'n2' as NodeId, addr: '10.0.0.2:2377' }];
  t.deepEqual(info, { state: 'active', nodeId, nodeAddr: '10.0.0.1', managers });
});

test('swarm info: a node whose manager does not start stays active and shows the reason', (t) => {
  const services = servicesWith({ failure: 'the log is damaged' });
  t.like(localSwarmInfo({ kind: 'active', settings, services }, nodeId, FOLDER), {
    state: 'active',
    error: 'the log is damaged',
  });
});

test('swarm info: a worker that knows no manager is shown as failed, with the file', (t) => {
  const { state, error = '' } = localSwarmInfo(
    { kind: 'active', settings, services: servicesWith({}, []) },
    nodeId,
    FOLDER,
  );
  t.is(state, 'error');
  t.regex(error, /\/data\/swarm\/managers\.json is missing or damaged\. Copy it/);
});

test('swarm info: a node that the managers refuse is shown as failed, with the way to join again', (t) => {
  const services = servicesWith({
    refusal: 'node n1 is not part of the swarm',
    failure: 'no manager answers',
  });
  const { state, error = '' } = localSwarmInfo({ kind: 'active', settings, services }, nodeId, FOLDER);
  t.is(state, 'error');
  t.regex(error, /refuse this node: node n1 is not part of the swarm.*docker swarm leave --force/);
});

test('swarm info: a node that is refused while its clock is off names the clock, and is not told to leave', (t) => {
  const services = servicesWith({ refusal: 'certificate has expired' });
  const { error = '' } = localSwarmInfo(
    { kind: 'active', settings, services },
    nodeId,
    FOLDER,
    'the clock is behind',
  );
  t.regex(error, /the clock is behind/);
  t.notRegex(error, /leave/);
});

import test from 'ava';
import { applyDiff, NOTHING_ASSIGNED } from '#agent/session/assigned.ts';
import { splitDiff } from '#manager/dispatcher/agent-session.ts';
import { type AssignmentDiff, type NetworkPeer, NO_CHANGES } from '#proto/types/assignments.ts';
import type { NodeId, SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import type { Revision } from '#proto/types/objects.ts';

const EMPTY: AssignmentDiff = { ...NO_CHANGES, appliesTo: 3, version: 9 };

function peers(count: number): NetworkPeer[] {
  return Array.from({ length: count }, (_, i) => ({
    nodeId: `n${i}` as NodeId,
    meshIndex: i,
    dataPathAddr: '',
    addresses: [],
    peerAddr: '',
    up: true,
  }));
}

function revisions(count: number): Revision[] {
  const stored = { version: 1, createdAtMs: 1, updatedAtMs: 1 };
  return Array.from({ length: count }, (_, i) => ({
    ...stored,
    serviceId: `s${i}` as ServiceId,
    specVersion: 1,
    serviceName: `s${i}`,
    task: { container: { image: 'i' } },
  }));
}

test('split diff: a small diff stays whole', (t) => {
  t.deepEqual(splitDiff({ ...EMPTY, putPeers: peers(10) }), [{ ...EMPTY, putPeers: peers(10) }]);
});

test('split diff: a large diff is split into small messages that lead to the same state', (t) => {
  const diff: AssignmentDiff = {
    ...EMPTY,
    complete: true,
    appliesTo: 0,
    self: { nodeId: 'me' as NodeId, meshPool: '', meshIndex: 4, dataPathPort: 1 },
    putPeers: peers(4_500),
    putRevisions: revisions(250),
    removeServices: ['gone' as ServiceId],
  };
  const parts = splitDiff(diff);
  t.true(parts.length > 4);
  t.true(parts.every((part) => part.putPeers.length + 20 * part.putRevisions.length <= 2_000));
  t.deepEqual(
    parts.map(({ complete }) => complete),
    parts.map((_, i) => i === 0),
  );
  let known = NOTHING_ASSIGNED;
  for (const part of parts) known = applyDiff(known, part) ?? NOTHING_ASSIGNED;
  const whole = applyDiff(NOTHING_ASSIGNED, diff) ?? NOTHING_ASSIGNED;
  // The table of peers also remembers its changes, which may differ.
  t.deepEqual({ ...known, peers: new Map(known.peers) }, { ...whole, peers: new Map(whole.peers) });
});

test('split diff: secrets and configs count by their size, and each of the largest fits in a message', (t) => {
  const files = Array.from({ length: 9 }, (_, i) => ({
    id: `f${i}` as SecretOrConfigId,
    data: new Uint8Array(1_000_000),
    template: false,
  }));
  const parts = splitDiff({ ...EMPTY, putFiles: files });
  t.deepEqual(
    parts.map(({ putFiles }) => putFiles.length),
    [3, 3, 3],
  );
});

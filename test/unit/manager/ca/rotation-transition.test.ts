import test from 'ava';
import { clusterAfterTransition, rotationTransition } from '#manager/ca/rotation-transition.ts';
import type { Cluster, Node, NodeTls } from '#proto/types/objects.ts';
import type { NodeState } from '#proto/types/states.ts';
import { clusterRow, nodeRow } from '../leader/rows.ts';

const OLD = { certificate: 'old', digest: 'old' };
const NEXT = { certificate: 'next', digest: 'next', crossSigned: 'next by old' };
const SECRETS = { worker: 'w2', manager: 'm2' };

const stable = { ...clusterRow(), rootCa: OLD };
const distributing = { ...stable, rootRotation: { next: NEXT, joinSecrets: SECRETS } };
const issuing = { ...stable, rootRotation: { next: NEXT, joinSecrets: SECRETS, issuing: true } };
const finished: Omit<Cluster, 'version' | 'createdAtMs' | 'updatedAtMs'> = { ...stable, rootCa: NEXT };

function node(
  issuer: string,
  trusted: readonly string[],
  state: NodeState = 'ready',
): Pick<Node, 'description' | 'status'> {
  const { description } = nodeRow('n');
  const tls: NodeTls = { issuer, trusted, key: 'k' };
  return { status: { state }, ...(description && { description: { ...description, tls } }) };
}

const WITHOUT_BUNDLE = node('old', ['old']);
const WITH_BUNDLE = node('old', ['old', 'next']);
const RENEWED = node('next', ['old', 'next']);
const DONE = node('next', ['next']);
const DOWN = node('old', ['old'], 'down');
/** It has joined, but had no session yet. */
const NEW = { status: { state: 'unknown' } } as const;

const cases = [
  ['no rotation: nothing to do', stable, [WITHOUT_BUNDLE], undefined],
  [
    'a node does not trust the new root: no certificate is signed by it',
    distributing,
    [WITH_BUNDLE, WITHOUT_BUNDLE],
    undefined,
  ],
  [
    'every node trusts the new root: it signs certificates',
    distributing,
    [WITH_BUNDLE, WITH_BUNDLE],
    'issue',
  ],
  ['a node has a certificate of the old root: it stays trusted', issuing, [RENEWED, WITH_BUNDLE], undefined],
  [
    'every node has a certificate of the new root: the old one is dropped',
    issuing,
    [RENEWED, RENEWED],
    'finish',
  ],
  ['a node that is down does not hold up the new root', distributing, [WITH_BUNDLE, DOWN], 'issue'],
  ['a node that is down does not hold up the end', issuing, [RENEWED, DOWN, NEW], 'finish'],
  ['a node that is down needs the signatures of the old root', finished, [DONE, DOWN], undefined],
  ['a node still trusts the old root: its signatures stay', finished, [DONE, RENEWED], undefined],
  [
    'every node uses the new root alone: signatures of the old one are removed',
    finished,
    [DONE, DONE],
    'forget',
  ],
] as const;

for (const [title, cluster, nodes, expected] of cases)
  test(`root rotation, ${title}`, (t) => {
    t.is(rotationTransition(cluster, nodes), expected);
  });

test('root rotation: a node of an older release that is up holds it up', (t) => {
  const { description, status } = nodeRow('old-release');
  t.is(rotationTransition(distributing, [{ status, ...(description && { description }) }]), undefined);
});

test('root rotation: the transitions lead from the old root to the new one with its join secrets', (t) => {
  const signing = clusterAfterTransition(distributing, 'issue');
  t.deepEqual(signing, issuing);
  const ended = clusterAfterTransition(signing, 'finish');
  t.deepEqual(ended, { ...stable, rootCa: NEXT, joinSecrets: SECRETS });
  const { crossSigned: _, ...root } = NEXT;
  t.deepEqual(clusterAfterTransition(ended, 'forget').rootCa, root);
});

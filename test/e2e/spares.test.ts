import test from 'ava';
import type { RaftView } from '#manager/api/convert/raft-view.ts';
import { SwarmLab } from '#test/support/e2e/swarm-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* A lost manager is replaced by a worker that is labelled as a spare. */

/** Covers the time until the node is found down, and the delay from the label. */
const PATIENCE_MS = 300_000;

test('spare manager: replaces a lost manager, which returns as a worker', async (t) => {
  await using lab = await SwarmLab.open('esp', 3, 2);
  await lab.docker('m1', 'node', 'update', '--label-add', 'shoal.spare_manager=30', 'w1');
  t.regex(
    (await lab.docker('m1', 'info')).err,
    /node w1: unknown node label shoal.spare_manager: .* shoal.spare-manager/,
  );
  const labelled = await lab.docker('m1', 'node', 'update', '--label-add', 'shoal.spare-manager=30', 'w2');
  t.is(labelled.code, 0, labelled.err);
  await lab.kill('m3');
  await waitFor(
    'w2 votes in place of m3',
    async () => {
      const { Quorum, Members } = await lab.client('m1').call<RaftView>('GET', '/shoal/raft');
      const names = Members.map(({ Hostname }) => Hostname).sort();
      return Quorum.Reachable === 3 && Quorum.Voters === 3 && names.join() === 'm1,m2,w2';
    },
    PATIENCE_MS,
  );
  t.is((await lab.nodes('w2')).get('m3')?.Spec.Role, 'worker', 'and answers for the cluster');
  await lab.start('m3');
  await lab.untilNode('m1', 'm3', 'is back as a worker', ({ Status, ManagerStatus }) => {
    return Status.State === 'ready' && ManagerStatus === undefined;
  });
});

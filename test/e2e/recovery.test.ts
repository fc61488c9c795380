import test from 'ava';
import type { RaftView } from '#manager/api/convert/raft-view.ts';
import { SwarmLab } from '#test/support/e2e/swarm-lab.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Two of three managers are lost for good: the third continues the cluster. */

const isManager = ({ ManagerStatus }: { ManagerStatus?: { Reachability: string } }): boolean =>
  ManagerStatus?.Reachability === 'reachable';

test('force-new-cluster: the last manager continues alone, workers follow it, and the lost managers return as workers', async (t) => {
  await using lab = await SwarmLab.open('erv', 3, 1);
  const created = await lab.docker('m1', 'network', 'create', '-d', 'overlay', 'kept');
  t.is(created.code, 0, created.err);
  for (const name of ['m1', 'm2', 'm3'])
    await lab.untilNode('m3', name, 'is known by name', ({ Status }) => Status.State === 'ready');
  await lab.kill('m1');
  await lab.kill('m2');

  const refused = await lab.docker('m3', 'node', 'update', '--label-add', 'a=b', 'w1');
  t.regex(refused.err, /The swarm does not have a leader[\s\S]*shoal swarm recover/);
  const dry = await lab.shoal('m3', 'swarm', 'recover', '--dry-run');
  t.regex(dry.out, /m3 .* continues alone[\s\S]*Removed from the managers: m1 .*, m2/);

  const recovered = await lab.shoal('m3', 'swarm', 'recover', '--yes');
  t.is(recovered.code, 0, recovered.err);
  t.regex((await lab.docker('m3', 'network', 'ls')).out, /kept/, 'what was there is there');
  await lab.untilNode('m3', 'w1', 'follows', ({ Status }) => Status.State === 'ready');
  t.is((await lab.docker('m3', 'node', 'update', '--label-add', 'a=b', 'w1')).code, 0);

  await lab.start('m1');
  await lab.untilNode('m3', 'm1', 'returns as a worker', ({ Status, Spec, ManagerStatus }) => {
    return Status.State === 'ready' && Spec.Role === 'worker' && ManagerStatus === undefined;
  });
  await waitFor('m1 knows that it is a worker', async () => {
    return /Is Manager: false/.test((await lab.docker('m1', 'info')).out);
  });
  t.is((await lab.docker('m3', 'node', 'promote', 'm1')).code, 0);
  await waitFor('m1 votes again', async () => {
    const { Quorum } = await lab.client('m3').call<RaftView>('GET', '/shoal/raft');
    return Quorum.Voters === 2 && Quorum.Reachable === 2;
  });

  // Repeats the recovery with Docker's own command.
  await lab.kill('m1');
  await waitFor('m3 has no quorum', async () => (await lab.docker('m3', 'node', 'ls')).code !== 0);
  const forced = await lab.docker('m3', 'swarm', 'init', '--force-new-cluster');
  t.is(forced.code, 0, forced.err);
  t.regex((await lab.docker('m3', 'network', 'ls')).out, /kept/);
  t.false(isManager((await lab.nodes('m3')).get('m1') ?? {}));
});

releaseTest('force-new-cluster: refused while there is a quorum, and on workers', async (t) => {
  await using lab = await SwarmLab.open('erf', 1, 1);
  const refused = await lab.shoal('m1', 'swarm', 'recover', '--yes');
  t.is(refused.code, 1);
  t.regex(refused.out + refused.err, /there is nothing to recover/);
  const worker = await lab.shoal('w1', 'swarm', 'recover', '--yes');
  t.is(worker.code, 1);
  t.regex(worker.err, /This node is not a swarm manager/);
  t.regex(
    (await lab.docker('w1', 'swarm', 'init', '--force-new-cluster')).err,
    /only a manager can continue the swarm alone/,
  );
});

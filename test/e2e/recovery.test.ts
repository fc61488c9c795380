import type { RaftView } from '#proto/api/managers.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedManagers } from '#test/support/e2e/shared-cluster.ts';
import { SwarmLab } from '#test/support/e2e/swarm-lab.ts';
import { IS_RELEASE, releaseTest } from '#test/support/suite.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

/* Two of three managers are lost for good: the third continues the cluster. */

/** Returns what m3 reports of a node. */
function stateOf(cluster: E2eCluster, name: string): Promise<string> {
  const format = '{{.Status.State}} {{.Spec.Role}} {{with .ManagerStatus}}{{.Reachability}}{{end}}';
  return cluster.docker('m3', 'node', 'inspect', '-f', format, name);
}

releaseTest(
  'force-new-cluster: the last manager continues alone, workers follow it, and the lost managers return as workers',
  async (t) => {
    await withSharedManagers(t, async (cluster) => {
      const created = await cluster.try('m1', 'network', 'create', '-d', 'overlay', 'kept');
      t.is(created.code, 0, created.err);
      const codesOf = (...args: string[]) =>
        Promise.all(
          ['cluster', 'swarm'].map(async (noun) => (await cluster.tryShoal('m3', [noun, ...args])).code),
        );
      t.deepEqual(await codesOf('recover', '--dry-run'), [1, 1]);
      await cluster.kill('m1');
      await cluster.kill('m2');

      const refused = await cluster.try('m3', 'node', 'update', '--label-add', 'a=b', 'w1');
      t.regex(refused.err, /The swarm does not have a leader[\s\S]*shoal cluster recover/);
      t.deepEqual(await codesOf('status'), [1, 1]);
      const dry = await cluster.tryShoal('m3', ['swarm', 'recover', '--dry-run']);
      t.regex(dry.out, /m3 .* continues alone[\s\S]*Removed from the managers: m1 .*, m2/);

      const recovered = await cluster.tryShoal('m3', ['swarm', 'recover', '--yes']);
      t.is(recovered.code, 0, recovered.err);
      t.regex((await cluster.try('m3', 'network', 'ls')).out, /kept/, 'what was there is there');
      await eventually(t, () => stateOf(cluster, 'w1'), 'ready worker');
      t.is((await cluster.try('m3', 'node', 'update', '--label-add', 'a=b', 'w1')).code, 0);

      await cluster.start('m1');
      await eventually(t, () => stateOf(cluster, 'm1'), 'ready worker');
      await waitFor('m1 knows that it is a worker', async () => {
        return /Is Manager: false/.test((await cluster.try('m1', 'info')).out);
      });
      if (!IS_RELEASE) return;
      t.is((await cluster.try('m3', 'node', 'promote', 'm1')).code, 0);
      await waitFor('m1 votes again', async () => {
        const { Quorum } = await cluster.get<RaftView>('m3', '/shoal/raft');
        return Quorum.Voters === 2 && Quorum.Reachable === 2;
      });

      // Repeats the recovery with Docker's own command.
      await cluster.kill('m1');
      await waitFor('m3 has no quorum', async () => (await cluster.try('m3', 'node', 'ls')).code !== 0);
      const forced = await cluster.try('m3', 'swarm', 'init', '--force-new-cluster');
      t.is(forced.code, 0, forced.err);
      t.regex((await cluster.try('m3', 'network', 'ls')).out, /kept/);
      t.notRegex(await stateOf(cluster, 'm1'), / reachable/);
    });
  },
);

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

releaseTest(
  'new manager with a blocked Raft port: refuses a recovery, and joins after a kill and a second promotion',
  async (t) => {
    await using lab = await SwarmLab.open('erb', 1, 1);
    const nft = async (script: string) =>
      t.is((await lab.shell('w1', `/usr/sbin/nft '${script}'`, '/')).err, '');
    await lab.docker('m1', 'network', 'create', '-d', 'overlay', 'kept');
    await nft(
      'table inet cut { chain i { type filter hook input priority 0; tcp dport 2378 drop; tcp sport 2378 drop; }; }',
    );
    await lab.docker('m1', 'node', 'promote', 'w1');
    await waitFor('w1 names the cause', async () =>
      (await lab.shoal('w1', 'swarm', 'status')).out.includes('Raft port'),
    );
    t.regex((await lab.docker('w1', 'node', 'ls')).err, /has not received the whole state/);
    t.is((await lab.shoal('w1', 'swarm', 'recover', '--yes')).code, 1);
    t.regex((await lab.shoal('w1', 'swarm', 'recover', '--yes', '--force')).err, /its Raft log is empty/);
    t.regex((await lab.docker('w1', 'swarm', 'init', '--force-new-cluster')).err, /its Raft log is empty/);

    await lab.untilNode('m1', 'w1', 'is in the Raft group', (node) => node.ManagerStatus !== undefined);
    await lab.kill('w1');
    await waitFor('w1 is demoted', async () => (await lab.docker('m1', 'node', 'demote', 'w1')).code === 0);
    await lab.untilNode('m1', 'w1', 'has left the Raft group', (node) => node.ManagerStatus === undefined);
    await waitFor('w1 is promoted', async () => (await lab.docker('m1', 'node', 'promote', 'w1')).code === 0);
    await nft('delete table inet cut');
    await lab.start('w1');
    await lab.untilNode(
      'w1',
      'w1',
      'is reachable',
      (node) => node.ManagerStatus?.Reachability === 'reachable',
    );
    await waitFor('w1 has the state', async () =>
      (await lab.docker('w1', 'network', 'ls')).out.includes('kept'),
    );
  },
);

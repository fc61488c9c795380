import type { RaftView } from '#proto/api/managers.ts';
import { withSharedManagers } from '#test/support/e2e/shared-cluster.ts';
import { releaseTest } from '#test/support/suite.ts';
import { eventually } from '#test/support/wait-for.ts';

/* A lost manager is replaced by a worker that is labelled as a spare. */

releaseTest('spare manager: replaces a lost manager, which returns as a worker', async (t) => {
  await withSharedManagers(t, async (cluster) => {
    await cluster.docker('m1', 'node', 'update', '--label-add', 'shoal.spare_manager=30', 'w1');
    t.regex(
      (await cluster.try('m1', 'info')).err,
      /node w1: unknown node label shoal.spare_manager: .* shoal.spare-manager/,
    );
    await cluster.docker('m1', 'node', 'update', '--label-add', 'shoal.spare-manager=30', 'w1');
    await cluster.kill('m3');
    const voters = async () => {
      const { Quorum, Members } = await cluster.get<RaftView>('m1', '/shoal/raft');
      return [Quorum.Voters, Quorum.Reachable, ...Members.map(({ Hostname }) => Hostname).sort()];
    };
    await eventually(t, voters, [3, 3, 'm1', 'm2', 'w1']);
    const format = '{{.Spec.Role}} {{.Status.State}} {{json .ManagerStatus}}';
    t.regex(
      await cluster.docker('w1', 'node', 'inspect', '-f', format, 'm3'),
      /^worker /,
      'w1 answers for the cluster',
    );
    await cluster.start('m3');
    await eventually(
      t,
      () => cluster.docker('m1', 'node', 'inspect', '-f', format, 'm3'),
      'worker ready null',
    );
  });
});

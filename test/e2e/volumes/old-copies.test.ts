import { cpSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { JOURNAL_IMAGE, VolumeLab } from '#test/support/e2e/volume-lab.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Old files of a volume never pass for its data. */

releaseTest(
  'snapshot: the task waits, and starts with the older data only when that danger is accepted',
  async (t) => {
    await using lab = await VolumeLab.open('old');
    await lab.buildImage();
    await lab.create('db');
    const { node } = await lab.running('db');
    const [folder, snapshot] = [
      join(lab.swarm.node(node).dataRoot, 'volumes/db'),
      join(lab.folder, 'snapshot'),
    ];
    await lab.shoal('service scale db=0');
    cpSync(folder, snapshot, { recursive: true });
    await lab.shoal('service scale db=1');
    t.is((await lab.running('db')).journal.length, 2);
    await lab.shoal('service scale db=0');
    await lab.swarm.stop(node);
    renameSync(folder, `${folder}.newest`);
    cpSync(snapshot, folder, { recursive: true });
    rmSync(`${folder}.newest`, { recursive: true });
    await lab.swarm.start(node);
    await lab.docker('m1', 'service', 'scale', '-d', 'db=1');
    await waitFor('the task waits', async () =>
      (await lab.tasks('db')).some(({ Status }) => Status.Err?.includes('waiting for a decision')),
    );
    await waitFor('the volume is outdated', async () => (await lab.volume('db')).State === 'outdated');
    t.is(readFileSync(join(folder, '_data/journal'), 'utf8'), `${node}\n`);
    t.regex((await lab.swarm.shoal('m1', 'status')).out, /shoal volume keep db --accept old-data:db/);
    await t.throwsAsync(lab.shoal('volume keep db'), { message: /DANGER \(old-data:db\)/ });
    await lab.shoal('volume keep db --accept old-data:db');
    t.deepEqual((await lab.running('db')).journal, [node, node]);
  },
);

releaseTest('reset: a container that only reads gets the new files', async (t) => {
  await using lab = await VolumeLab.open('old');
  await lab.buildImage();
  await lab.create('files');
  const { node } = await lab.running('files');
  await lab.docker(node, 'run', '--rm', '-v', 'files:/data', JOURNAL_IMAGE, 'touch', '/data/old');
  const reader = ['--name', 'reader', '--stop-timeout', '0', '-v', 'files:/data:ro'];
  await lab.docker(node, 'run', '-d', ...reader, JOURNAL_IMAGE, 'sleep', '9999');
  const listing = async (): Promise<string> =>
    (await lab.swarm.docker(node, 'exec', 'reader', 'ls', '/data')).out.trim();
  t.is(await listing(), 'journal\nold');
  await lab.shoal('volume reset --yes files');
  await waitFor('the reader has the new files', async () => (await listing()) === 'journal');
});

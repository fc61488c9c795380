import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { JOURNAL_IMAGE, VolumeLab } from '#test/support/e2e/volume-lab.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Snapshots that also take the managers' records back, or that have only a volume's files. */

function copy(from: string, to: string): Promise<string> {
  return runCommand(['cp', '-aT', from, to]);
}

async function untilOutdated(lab: VolumeLab): Promise<string> {
  await waitFor('the volume is outdated', async () => (await lab.volume('db')).State === 'outdated');
  return (await lab.swarm.shoal('m1', 'status')).out;
}

/** Takes a snapshot of the only manager, which has the data, and returns to it after `change`. Returns the newest journal. */
async function returnAfter(lab: VolumeLab, change: () => Promise<unknown>): Promise<string[]> {
  await lab.buildImage();
  const options = ['--env', 'NODE={{.Node.Hostname}}', '--mount', 'src=db,dst=/data'];
  await lab.docker('m1', 'service', 'create', '-d', '--name', 'db', ...options, JOURNAL_IMAGE);
  if ((await lab.running('db')).node !== 'm1') await lab.shoal('volume move db m1');
  await lab.shoal('service scale db=0');
  const [{ dataRoot }, snapshot] = [lab.swarm.node('m1'), join(lab.folder, 'snapshot')];
  await lab.swarm.stop('m1');
  await copy(dataRoot, snapshot);
  await lab.swarm.start('m1');
  await lab.shoal('service scale db=1');
  await change();
  const { journal } = await lab.running('db');
  await lab.shoal('service scale db=0');
  await lab.swarm.stop('m1');
  rmSync(dataRoot, { recursive: true });
  await copy(snapshot, dataRoot);
  await lab.swarm.start('m1');
  await waitFor('the service is started', () => lab.docker('m1', 'service', 'scale', '-d', 'db=1'));
  return journal;
}

function journalOn(lab: VolumeLab, node: string): string[] {
  return readFileSync(join(lab.swarm.node(node).dataRoot, 'volumes/db/_data/journal'), 'utf8')
    .trim()
    .split('\n');
}

releaseTest(
  'snapshot of the only manager from before the first standby copy: that copy is offered',
  async (t) => {
    await using lab = await VolumeLab.open('snp');
    const newest = await returnAfter(lab, async () => {
      await lab.shoal('swarm update --label-add shoal.volume.standby=1h');
      await waitFor('there is a standby copy', async () => (await lab.volume('db')).Standby?.At);
    });
    t.regex(await untilOutdated(lab), /next: +shoal volume failover db/);
    t.deepEqual(journalOn(lab, 'm1'), newest.slice(0, -1), 'no task has started with the old data');
    await lab.shoal('volume failover db');
    const { node, journal } = await lab.running('db');
    t.deepEqual(journal, [...newest, node]);
  },
);

releaseTest(
  'snapshot of the only manager from before a move: the advice leads to the moved data',
  async (t) => {
    await using lab = await VolumeLab.open('snp');
    const newest = await returnAfter(lab, () => lab.shoal('volume move db w1'));
    t.regex(await untilOutdated(lab), /next: +docker swarm init --force-new-cluster/);
    await lab.docker('m1', 'swarm', 'init', '--force-new-cluster');
    t.deepEqual((await lab.running('db')).journal, [...newest, 'w1']);
  },
);

releaseTest('snapshot of the only manager from before a backup: that backup is offered', async (t) => {
  await using lab = await VolumeLab.open('snp');
  const [repository, password] = [join(lab.folder, 'repository'), join(lab.folder, 'password')];
  writeFileSync(password, 'a password for the backups');
  await lab.shoal(`backup enable ${repository} --password-file ${password} --schedule @yearly`);
  const newest = await returnAfter(lab, () => lab.shoal('volume backup db'));
  t.regex(await untilOutdated(lab), /next: +shoal volume restore db/);
  t.deepEqual(journalOn(lab, 'm1'), newest.slice(0, -1), 'no task has started with the old data');
  await lab.shoal('volume restore db --yes');
  const { node, journal } = await lab.running('db');
  t.deepEqual(journal, [...newest, node]);
});

releaseTest('snapshot of a disk that has only the files of a volume: the task waits', async (t) => {
  await using lab = await VolumeLab.open('snp');
  await lab.buildImage();
  await lab.create('db');
  const { node } = await lab.running('db');
  const data = join(lab.swarm.node(node).dataRoot, 'volumes/db/_data');
  await using mounts = new AsyncDisposableStack();
  /** Mounts a new disk with the files of a directory at `data`. */
  const mountDisk = async (name: string, files: string): Promise<void> => {
    const disk = join(lab.folder, name);
    mkdirSync(disk);
    await runCommand(['mount', '-t', 'tmpfs', 'tmpfs', disk]);
    await copy(files, disk);
    await runCommand(['mount', '--bind', disk, data]);
    await runCommand(['umount', disk]);
    mounts.defer(async () => void (await runCommand(['umount', '--lazy', data])));
  };
  const runOnce = async (): Promise<void> => {
    for (const replicas of [1, 0]) await lab.shoal(`service scale db=${replicas}`);
  };
  await lab.shoal('service scale db=0');
  await mountDisk('disk', data);
  await runOnce();
  await copy(data, join(lab.folder, 'snapshot'));
  await runOnce();
  await lab.swarm.stop(node);
  await mountDisk('older-disk', join(lab.folder, 'snapshot'));
  await lab.swarm.start(node);
  await lab.docker('m1', 'service', 'scale', '-d', 'db=1');
  t.regex(await untilOutdated(lab), /shoal volume keep db/);
  t.deepEqual(journalOn(lab, node), [node, node]);
  await lab.shoal('volume keep db --accept old-data:db');
  t.deepEqual((await lab.running('db')).journal, [node, node, node]);
  t.is(await runCommand(['ls', '-A', data]), 'journal\n');
});

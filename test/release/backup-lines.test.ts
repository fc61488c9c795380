import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { JOURNAL_IMAGE, VolumeLab } from '#test/support/e2e/volume-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* m1 is production, w1 has the drill, and w2 the real restore. */

/** A lock that has come and gone changes the time of its directory. */
function contentsOf(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .sort()
    .map((name) => `${name} ${statSync(join(folder, name)).mtimeMs}`);
}

test('a restored cluster writes nothing; promoted beside production it is a fork, and the chosen line returns', async (t) => {
  await using lab = await VolumeLab.open('rbl');
  const [repository, password] = [join(lab.folder, 'repository'), join(lab.folder, 'password')];
  const attempt = (node: string, command: string) => lab.swarm.shoal(node, ...command.split(' '));
  const shoal = async (node: string, command: string): Promise<string> => {
    const { code, out, err } = await attempt(node, command);
    if (code !== 0) throw new Error(`${command}: ${out}${err}`);
    return out + err;
  };
  const restoreOn = (node: string): string =>
    `swarm restore --repository ${repository} --password-file ${password} --advertise-addr ${lab.swarm.node(node).address}`;
  const inTask = (node: string, script: string): Promise<string> =>
    waitFor(`a task runs on ${node}`, async () => {
      const id = await lab.docker(node, 'ps', '-q');
      return id !== '' && (await lab.docker(node, 'exec', id, 'sh', '-c', script));
    });

  await lab.buildImage();
  for (const node of ['w1', 'w2']) {
    await lab.docker(node, 'swarm', 'leave');
    await lab.docker('m1', 'node', 'rm', '--force', node);
  }
  await lab.docker('m1', 'service', 'create', '-d', '--name=db', '--mount=src=db,dst=/data', JOURNAL_IMAGE);
  await inTask('m1', 'echo 10 >/data/rows');
  writeFileSync(password, 'secret');
  await shoal('m1', `backup enable ${repository} --password-file ${password} --schedule @yearly`);
  await shoal('m1', 'backup verify');

  const before = contentsOf(repository);
  t.regex(await shoal('w1', restoreOn('w1')), /It is a trial/);
  await shoal('w1', 'volume restore --lost --yes');
  t.is(await inTask('w1', 'cat /data/rows'), '10');
  t.is(await lab.docker('w1', 'node', 'ls', '--format={{.Hostname}}'), 'w1');
  await lab.swarm.stop('w1');
  await lab.swarm.start('w1');
  for (const command of ['swarm backup', 'volume backup db', 'backup verify', `backup enable ${repository}`])
    await t.throwsAsync(shoal('w1', command), { message: /this cluster is a trial/ });
  for (const command of ['status', 'swarm status']) t.regex((await attempt('w1', command)).out, /is a trial/);
  t.deepEqual(contentsOf(repository), before);

  await shoal('w1', 'swarm end-trial --yes');
  await shoal('w1', 'swarm backup');
  await inTask('m1', 'echo 1000 >/data/rows');
  await shoal('m1', 'volume backup db');
  await shoal('w1', 'volume backup db');
  for (const node of ['m1', 'w1']) await lab.swarm.stop(node);

  const { message } = await t.throwsAsync(shoal('w2', restoreOn('w2')), { message: /fork into 2 lines/ });
  const [, option] = /(--backup \w+) for cluster \w+: the original/.exec(message) ?? [];
  await shoal('w2', `${restoreOn('w2')} --production ${option}`);
  t.regex(await shoal('w2', 'volume restore --lost --yes'), /newer, but not in this cluster's line/);
  t.is(await inTask('w2', 'cat /data/rows'), '1000');
  t.regex(await shoal('w2', 'volume backups db'), /other line/);
});

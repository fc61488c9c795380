import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { troublesOf } from '#test/support/e2e/troubles.ts';
import { JOURNAL_IMAGE, otherWorker, VolumeLab } from '#test/support/e2e/volume-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Where `shoal deploy` runs the users of volumes and host folders, on real daemons. */

let lab: VolumeLab;

test.before(async () => {
  lab = await VolumeLab.open('plc');
  await lab.buildImage();
});

test.afterEach.always(async (t) => {
  if (!t.passed) for (const trouble of await troublesOf(lab.swarm.cluster.nodes)) t.log(trouble);
});

test.after.always(() => lab[Symbol.asyncDispose]());

/** Writes a file with the service `web` on the workers, and returns its path. */
function fileOf(stack: string, mount: string, deploy: object = {}, more: object = {}): string {
  const web = {
    image: JOURNAL_IMAGE,
    environment: ['NODE={{.Node.Hostname}}'],
    volumes: [`${mount}:/data`],
    deploy: { placement: { constraints: ['node.role==worker'] }, ...deploy },
    ...more,
  };
  const file = join(lab.folder, 'project', `${stack}.yaml`);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, JSON.stringify({ services: { web }, volumes: { files: {} } }));
  return file;
}

function deploy(stack: string, file: string): Promise<string> {
  return lab.shoal(`deploy --yes --observe 0s -f ${file} ${stack}`);
}

async function taskIds(service: string): Promise<string[]> {
  return (await lab.tasks(service)).map(({ ID }) => ID).sort();
}

test.serial(
  'split volume: a deployment leaves it, the status names it, and a merge gives all replicas all files',
  async (t) => {
    const apart = fileOf('split', 'files', { replicas: 2, labels: { 'shoal.volume.shared': 'false' } });
    await lab.docker('m1', 'stack', 'deploy', '--detach', '-c', apart, 'split');
    const file = fileOf('split', 'files', { replicas: 2 });
    for (const slot of [1, 2]) {
      const { node, container } = await lab.running('split_web', slot);
      await lab.docker(
        node,
        'exec',
        container,
        'sh',
        '-c',
        `mkdir /data/up; echo ${node} >/data/up/${node}; echo same >/data/same`,
      );
    }
    const before = await taskIds('split_web');
    t.regex(await deploy('split', file), /several nodes have one already/);
    t.deepEqual(await taskIds('split_web'), before);
    const status = async (): Promise<string> => (await lab.swarm.shoal('m1', 'status')).out;
    await waitFor('the status has the sizes', async () =>
      /split_files is split: it has directories on w1 \(\d.*w2 \(\d/.test(await status()),
    );

    await t.throwsAsync(lab.shoal('volume merge split_files'), {
      message: /shoal service scale split_web=0/,
    });
    await lab.shoal('service scale split_web=0');
    const output = await waitFor('the merge', () => lab.shoal('volume merge split_files'));
    t.regex(output, /1 of them differ.*: journal$/m);
    await deploy('split', file);

    for (const slot of [1, 2]) {
      const { node, container } = await lab.running('split_web', slot);
      t.is(await lab.docker(node, 'exec', container, 'cat', '/data/up/w1', '/data/up/w2'), 'w1\nw2');
    }
    t.notRegex(await status(), /is split/);
    const other = otherWorker((await lab.running('split_web')).node);
    t.is(
      await lab.docker(
        other,
        'run',
        '--rm',
        '-v',
        'split_files.aside-1:/old',
        JOURNAL_IMAGE,
        'cat',
        '/old/journal',
      ),
      other,
    );
    await lab.shoal(`volume rm --node ${other} split_files`);
  },
);

test.serial(
  'replicas: update start-first beside each other, and leave a drained node with their files',
  async (t) => {
    const settings = { replicas: 2, update_config: { order: 'start-first', parallelism: 0 } };
    await deploy('both', fileOf('both', 'files', settings));
    await deploy('both', fileOf('both', 'files', settings, { user: '0' }));
    const { node } = await lab.running('both_web');
    await lab.shoal(`node update --availability drain ${node}`);
    await lab.shoal(`node update --availability active ${node}`);
    const other = otherWorker(node);
    await Promise.all([1, 2].map((slot) => lab.running('both_web', slot)));
    t.deepEqual((await lab.running('both_web', 2)).journal, [node, node, node, node, other, other]);
  },
);

test.serial("a project's folder is not copied while a plain container writes to it", async (t) => {
  const file = fileOf('copied', './db');
  await lab.docker('m1', 'run', '-d', '--name', 'local', '-v', `${dirname(file)}/db:/data`, JOURNAL_IMAGE);
  await t.throwsAsync(deploy('copied', file), {
    message: /container local on m1 writes to the project's directory/,
  });
  await lab.docker('m1', 'stop', 'local');
  t.regex(await deploy('copied', file), /succeeded/);
});

test.serial(
  'host folder: is refused beside a plain container, then keeps its task on a drained node',
  async (t) => {
    const folder = join(lab.folder, 'host');
    mkdirSync(folder);
    const file = fileOf('tied', folder, { placement: { constraints: ['node.role==manager'] } });
    await lab.docker('m1', 'run', '-d', '--name', 'plain', '-v', `${folder}:/data`, JOURNAL_IMAGE);
    await t.throwsAsync(deploy('tied', file), { message: /container plain on m1 writes to bind mount/ });
    await lab.docker('m1', 'stop', 'plain');
    t.regex(await deploy('tied', file), /ties web to m1/);
    const before = await taskIds('tied_web');
    await t.throwsAsync(lab.shoal('node update --availability drain m1'), {
      message: /tied_web cannot leave m1, which has its bind mount/,
    });
    t.regex(await deploy('tied', file), /unchanged|up to date|Nothing/i);
    t.deepEqual(await taskIds('tied_web'), before);
  },
);

import test from 'ava';
import { troublesOf } from '#test/support/e2e/troubles.ts';
import { VolumeLab } from '#test/support/e2e/volume-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* What users do on the node that has a volume's data, with and without managers. */

const ON_W1 = ['--constraint', 'node.hostname==w1'];

let lab: VolumeLab;

test.before(async () => {
  lab = await VolumeLab.open('von');
  await lab.buildImage();
});

test.afterEach.always(async (t) => {
  if (!t.passed) for (const trouble of await troublesOf(lab.swarm.cluster.nodes)) t.log(trouble);
});

test.after.always(() => lab[Symbol.asyncDispose]());

/** Leaves a volume with a journal of one line on w1, and neither its service nor a container. */
async function leaveData(name: string): Promise<void> {
  await lab.create(name, ...ON_W1);
  await lab.running(name);
  await lab.docker('m1', 'service', 'rm', name);
  await waitFor(
    'the container is gone',
    async () => (await lab.docker('w1', 'ps', '-aqf', `volume=${name}`)) === '',
  );
  await lab.untilUnused(name);
}

test.serial('docker volume rm: the next deployment starts afresh, also on another node', async (t) => {
  await leaveData('fresh');
  await lab.docker('w1', 'volume', 'rm', 'fresh');
  await lab.create('fresh', '--constraint', 'node.hostname==w2');
  t.like(await lab.running('fresh'), { node: 'w2', journal: ['w2'] });
});

test.serial(
  'without managers: a restart disturbs no task, prune takes no data, and a removal is reported later',
  async (t) => {
    await Promise.all([leaveData('kept'), leaveData('gone'), lab.create('live', ...ON_W1)]);
    const { container } = await lab.running('live');
    const pid = (): Promise<string> => lab.docker('w1', 'inspect', '-f', '{{.State.Pid}}', container);
    const before = await pid();
    await lab.swarm.kill('m1');
    await lab.docker('w1', 'volume', 'rm', 'gone');
    await lab.swarm.kill('w1');
    await lab.swarm.start('w1');

    await lab.docker('w1', 'volume', 'prune', '-af');

    t.is(await lab.docker('w1', 'volume', 'ls', '-q'), 'kept\nlive');
    await lab.swarm.start('m1');
    await waitFor('m1 leads', () => lab.tasks('live'));
    await Promise.all([lab.create('kept'), lab.create('gone', ...ON_W1)]);
    t.deepEqual(
      [(await lab.running('kept')).journal, (await lab.running('gone')).journal],
      [['w1', 'w1'], ['w1']],
    );
    t.is(await pid(), before);
  },
);

test.serial('leave and join: the task continues with its data once the former node is removed', async (t) => {
  const former = (await lab.swarm.nodes('m1')).get('w1')?.ID ?? '';
  const join =
    /swarm join --token \S+ \S+/.exec(await lab.docker('m1', 'swarm', 'join-token', 'worker'))?.[0] ?? '';
  await lab.docker('w1', 'swarm', 'leave');
  await lab.docker('w1', ...join.split(' '));
  const remedy = `"docker node rm --force ${former}"`;
  await waitFor('the task names the remedy', async () =>
    (await lab.tasks('live')).some(({ Status }) => Status.Err?.includes(remedy)),
  );

  await lab.docker('m1', 'node', 'rm', '--force', former);

  t.like(await lab.running('live'), { node: 'w1', journal: ['w1', 'w1'] });
});

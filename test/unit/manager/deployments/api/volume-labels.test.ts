import test from 'ava';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { StackLab, service } from './stack-lab.ts';

function stack(labels: Record<string, string>, Env = ['A=1', 'B=2']) {
  const VolumeOptions = { Labels: { ...labels, [STACK_LABEL]: 'shop' } };
  const container = {
    Env,
    Mounts: [{ Type: 'volume', Source: 'shop_data', Target: '/data', VolumeOptions }],
  };
  return {
    Services: [service('db', { container }), service('seed', { container, Mode: { ReplicatedJob: {} } })],
  };
}

function tasksMade({ view }: StackLab): (number | undefined)[] {
  return ['shop_db', 'shop_seed'].map((name) => view.services.byName(name)?.tasksMade);
}

test('volume labels: a backup label is added, changed and removed without a new task or a run of a job', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack({}));
  for (const keep of ['last=3', 'last=5', undefined]) {
    // Another order of variables would replace the task if the requested spec were stored as a whole.
    const request = stack(keep ? { 'shoal.backup.keep': keep } : {}, ['B=2', 'A=1']);
    await lab.deploy(request);
    t.is(lab.view.volumes.get('shop_data')?.labels?.['shoal.backup.keep'], keep);
    t.deepEqual(tasksMade(lab), [1, 1]);
    t.true((await lab.plan(request)).Unchanged);
  }
});

test('volume labels: other labels replace the task, as in Swarm', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack({}));
  await lab.deploy(stack({ tier: 'gold' }));
  t.deepEqual(tasksMade(lab), [2, 2]);
});

import test from 'ava';
import type { Service, Task } from '#proto/types/objects.ts';
import { isOneOff } from '#proto/types/settings/read.ts';
import { TaskState } from '#proto/types/states.ts';
import { web } from '../../api/lab.ts';
import { A, B, C, DnsLab } from './lab.ts';

function jobsOf({ view }: DnsLab): Service[] {
  return [...view.services.all()].filter(({ spec, pendingDelete }) => isOneOff(spec) && !pendingDelete);
}

/** Ends the running jobs, and returns their arguments. */
async function endJobs(lab: DnsLab, state: TaskState = TaskState.Complete): Promise<unknown[]> {
  const jobs = jobsOf(lab);
  for (const { id: serviceId } of jobs) {
    await lab.api.write({ kind: 'createTask', serviceId, slot: 0, desired: TaskState.Complete });
    const { id: taskId } = lab.view.tasks.byService(serviceId)[0] as Task;
    await lab.api.write({
      kind: 'setTaskStatus',
      taskId,
      status: { state, message: 'ended', atMs: lab.nowMs },
    });
  }
  await lab.pass(5);
  return jobs.map(({ spec }) => spec.task.container.args);
}

test('address hook: runs one at a time, also with a new leader, is repeated, and keeps its first address', async (t) => {
  await using lab = await DnsLab.open();
  await lab.setLabels({ 'shoal.ingress.address-hook': 'hook' });
  await lab.pass(3);
  t.regex((await lab.status()).Hook?.Error ?? '', /service hook does not exist/);
  await lab.api.create(web({ Name: 'hook' }));
  await t.throwsAsync(lab.call('DELETE', '/services/hook'), { message: /is the address hook/ });
  await lab.pass(3);
  await lab.failOver();
  await lab.power('off', 'a');
  t.deepEqual(await endJobs(lab), [['set', A, B, C]]);
  t.deepEqual(await endJobs(lab, TaskState.Failed), [['set', B, C]]);
  t.deepEqual(lab.problems, ['error: the address hook fails']);
  t.deepEqual(await endJobs(lab), [['set', B, C]]);
  t.deepEqual(lab.problems, []);
  await lab.power('on', 'a', 65);
  t.deepEqual(await endJobs(lab), [['set', B, C, A]]);
  await lab.failOver();
  await lab.pass(5);
  for (const id of ['a', 'b', 'c']) await lab.power('off', id, 0);
  await lab.pass(10);
  t.deepEqual(jobsOf(lab), []);
});

test('address hook: a node that cannot leave names the failures of both the provider and the hook', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.api.create(web({ Name: 'hook' }));
  await lab.setLabels({ ...lab.view.cluster?.spec.labels, 'shoal.ingress.address-hook': 'hook' });
  lab.provider.change = () => Promise.reject(new Error('REFUSED'));
  await lab.power('off', 'a');
  await endJobs(lab, TaskState.Failed);
  t.regex(
    (await lab.status()).Nodes[0]?.Waiting ?? '',
    /from shop.test: REFUSED; nor removed from DNS by the address hook: /,
  );
});

import { AUTOMATIC } from '#proto/types/access/audit.ts';
import { deriveId, type ServiceId } from '#proto/types/ids.ts';
import type { DnsRecord } from '#proto/types/ingress/certificate.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import { oneOffOf } from '../../../orchestrator/one-offs/spec.ts';
import type { StoreView } from '../../../store/view.ts';
import { AcmeError } from './errors.ts';
import { type AcmeJob, poll } from './job.ts';

const TASK_WAIT = { everyMs: 50, withinMs: 5 * 60_000 };
const SUFFIX_CHARS = 6;

/**
 * Runs the DNS hook as a one-off task, and throws unless it succeeds. The id of its job follows from the arguments, so a new
 * leader waits for the task that the last one has started.
 */
export async function runHook(
  job: AcmeJob,
  action: 'present' | 'cleanup',
  { name, value }: DnsRecord,
): Promise<void> {
  const { store } = job;
  const { hook } = job.acme;
  if (hook === undefined)
    throw new AcmeError('unready', "the swarm's label shoal.acme.dns-hook names no service");
  const args = [action, name, value];
  const id = deriveId<'service'>([hook.id, hook.specVersion, ...args].join(' '));
  // The job of an earlier attempt is being removed, and its task must not count for this one.
  await poll(job, TASK_WAIT, () => (store.view().services.get(id)?.pendingDelete ? undefined : true));
  if (store.view().services.get(id) === undefined) {
    const { spec } = oneOffOf(store.view(), hook, { args }, id.slice(0, SUFFIX_CHARS));
    await store.update({
      author: AUTOMATIC,
      expects: [{ table: 'service', id, version: 0 }],
      changes: [{ kind: 'putService', service: { id, spec } }],
    });
  }
  const end = await poll(job, TASK_WAIT, () => endOf(store.view(), id));
  await store.update({ changes: [{ kind: 'delete', table: 'service', id }] });
  if (end?.state === TaskState.Complete) return;
  const reason =
    end === undefined
      ? `it has not ended within ${TASK_WAIT.withinMs / 60_000} minutes`
      : (end.error ?? end.message);
  const retry = `shoal run ${hook.spec.name} -- ${action} ${name} test`;
  throw new AcmeError('unready', `the DNS hook has failed: ${reason}. To see its output, run "${retry}"`);
}

/** Returns how the job's task has ended; undefined while it has not. */
function endOf({ services, tasks }: StoreView, id: ServiceId): Omit<TaskStatus, 'atMs'> | undefined {
  const ended = tasks.byService(id).find(({ status }) => isTerminal(status.state));
  if (ended !== undefined || services.get(id) !== undefined) return ended?.status;
  return { state: TaskState.Failed, message: 'its task has found no node, or was removed' };
}

import { createHash } from 'node:crypto';
import { messageOf } from '#proto/base/errors.ts';
import { memoize } from '#proto/base/memoize.ts';
import { AUTOMATIC } from '#proto/types/access/audit.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { DnsRecord } from '#proto/types/ingress/certificate.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import { oneOffOf } from '../../../orchestrator/one-offs/spec.ts';
import type { StoreView } from '../../../store/view.ts';
import { changeCertificate } from '../rows.ts';
import { AcmeError } from './errors.ts';
import { type AcmeJob, poll } from './job.ts';
import { query, zoneServersOf } from './name-servers.ts';

/* DNS-01 (RFC 8555, section 8.4), for wildcards. */

const RECORD_WAIT = { everyMs: 1_000, withinMs: 10 * 60_000 };
/** The time that a record gets if no name server answers the leader. */
const BLIND_WAIT_MS = 2 * 60_000;
const ALIASES_MAX = 4;
const CLEAN_UP_WAIT = { everyMs: 10_000, withinMs: 25_000 };

type Sight = 'present' | 'absent' | 'unknown';

/** Has the hook create the challenge's record, and waits until name servers have it. */
export async function presentRecord(job: AcmeJob, wildcard: string, keyAuthorization: string): Promise<void> {
  const dnsRecord = {
    name: wildcard.replace('*', '_acme-challenge'),
    value: createHash('sha256').update(keyAuthorization).digest('base64url'),
  };
  await changeCertificate(job.store, wildcard, () => ({ dnsRecord }));
  await runHook(job, 'present', dnsRecord);
  const blindUntilMs = job.clock.monotonicMs() + BLIND_WAIT_MS;
  const isReady = async (): Promise<true | undefined> => {
    const sight = await lookFor(job, dnsRecord);
    return (
      sight === 'present' || (sight === 'unknown' && job.clock.monotonicMs() >= blindUntilMs) || undefined
    );
  };
  if (await poll(job, RECORD_WAIT, isReady)) return;
  throw new AcmeError(
    'unready',
    `the DNS hook has succeeded, but ${RECORD_WAIT.withinMs / 60_000} minutes later not all name servers have its TXT record ${dnsRecord.name}. If that name has a CNAME record, the hook must set the record at its target`,
  );
}

/** Has the hook remove the host's record. A record that stays does no harm, so a hook that keeps failing is given up. */
export async function cleanUpRecord(job: AcmeJob, host: string): Promise<void> {
  const record = job.store.view().certificates.get(host)?.dnsRecord;
  if (record === undefined) return;
  await poll(job, CLEAN_UP_WAIT, async () => {
    try {
      await runHook(job, 'cleanup', record);
      return true;
    } catch (error) {
      job.signal.throwIfAborted();
      job.log.warn('cannot remove the DNS record of a challenge', {
        record: record.name,
        reason: messageOf(error),
      });
      return undefined;
    }
  });
  await changeCertificate(job.store, host, () => ({ dnsRecord: undefined }));
}

/**
 * Asks the servers for a TXT record, and follows their aliases. An alias may also come from a wildcard of the zone, which answers
 * for the name until the record exists (RFC 4592, section 3.3.1). A server that is silent is not waited for if another answers.
 */
async function lookFor(job: AcmeJob, { name, value }: DnsRecord, aliasesLeft = ALIASES_MAX): Promise<Sight> {
  const ask = async (server: string): Promise<Sight> => {
    const texts = await query([server], (resolver) => resolver.resolveTxt(name), job.signal);
    if (texts?.some((parts) => parts.join('') === value)) return 'present';
    const [alias] = (await query([server], (resolver) => resolver.resolveCname(name), job.signal)) ?? [];
    if (alias !== undefined && aliasesLeft > 0) return await follow(alias);
    return texts === undefined ? 'unknown' : 'absent';
  };
  const follow = memoize(new Map<string, Promise<Sight>>(), (alias) =>
    lookFor(job, { name: alias, value }, aliasesLeft - 1),
  );
  // A resolver would remember the record's absence, so the zone's own servers are asked.
  const { nameServers } = job.acme;
  const servers = nameServers.length > 0 ? nameServers : await zoneServersOf(name, job.signal);
  const sights = await Promise.all(servers.map(ask));
  return (['absent', 'present'] as const).find((sight) => sights.includes(sight)) ?? 'unknown';
}

const TASK_WAIT = { everyMs: 50, withinMs: 5 * 60_000 };
const SUFFIX_CHARS = 6;

/**
 * Runs the DNS hook as a one-off task, and throws unless it succeeds. The id of its job follows from the arguments, so a new
 * leader waits for the task that the last one has started.
 */
async function runHook(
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

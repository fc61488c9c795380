import { createHash } from 'node:crypto';
import { messageOf } from '#proto/base/errors.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { DnsRecord } from '#proto/types/ingress/certificate.ts';
import { poll, runHook } from '../../../leader/hook.ts';
import { changeCertificate } from '../rows.ts';
import { AcmeError } from './errors.ts';
import type { AcmeJob } from './job.ts';
import { ALIASES_MAX, query, serversFor } from './name-servers.ts';
import { changeAtProvider, nameAtProvider } from './provider-record.ts';

/* DNS-01 (RFC 8555, section 8.4), for wildcards. */

const RECORD_WAIT = { everyMs: 1_000, withinMs: 10 * 60_000 };
/** The time that a record gets if no name server answers the leader. */
const BLIND_WAIT_MS = 2 * 60_000;
const CLEAN_UP_WAIT = { everyMs: 10_000, withinMs: 25_000 };

type Sight = 'present' | 'absent' | 'unknown';

/** Creates the challenge's record, and waits until name servers have it. */
export async function presentRecord(job: AcmeJob, wildcard: string, keyAuthorization: string): Promise<void> {
  const name = wildcard.replace('*', '_acme-challenge');
  const value = createHash('sha256').update(keyAuthorization).digest('base64url');
  const dnsRecord = { name: job.acme.usesProvider ? await nameAtProvider(job, name) : name, value };
  // A CNAME record may have changed since the last attempt.
  if (job.store.view().certificates.get(wildcard)?.dnsRecord?.name !== dnsRecord.name)
    await cleanUpRecord(job, wildcard);
  await changeCertificate(job.store, wildcard, () => ({ dnsRecord }));
  await changeRecord(job, 'present', dnsRecord);
  await waitForRecord(job, { name, value });
}

async function waitForRecord(job: AcmeJob, dnsRecord: DnsRecord): Promise<void> {
  const blindUntilMs = job.clock.monotonicMs() + BLIND_WAIT_MS;
  const isReady = async (): Promise<true | undefined> => {
    const sight = await lookFor(job, dnsRecord);
    return (
      sight === 'present' || (sight === 'unknown' && job.clock.monotonicMs() >= blindUntilMs) || undefined
    );
  };
  if (await poll(job, RECORD_WAIT, isReady)) return;
  const [done, advice] = job.acme.usesProvider
    ? [
        'the DNS provider has accepted the change',
        "Check that the domain's NS records name this provider's servers",
      ]
    : [
        'the DNS hook has succeeded',
        'If that name has a CNAME record, the hook must set the record at its target',
      ];
  throw new AcmeError(
    'unready',
    `${done}, but ${RECORD_WAIT.withinMs / 60_000} minutes later not all name servers have its TXT record ${dnsRecord.name}. ${advice}`,
  );
}

/** Removes the host's record. A record that stays does no harm, so a removal that keeps failing is given up. */
export async function cleanUpRecord(job: AcmeJob, host: string): Promise<void> {
  const record = job.store.view().certificates.get(host)?.dnsRecord;
  if (record === undefined) return;
  await poll(job, CLEAN_UP_WAIT, async () => {
    try {
      await changeRecord(job, 'cleanup', record);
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
  const sights = await Promise.all((await serversFor(job, name)).map(ask));
  return (['absent', 'present'] as const).find((sight) => sights.includes(sight)) ?? 'unknown';
}

async function changeRecord(
  job: AcmeJob,
  action: 'present' | 'cleanup',
  { name, value }: DnsRecord,
): Promise<void> {
  const { hook, usesProvider } = job.acme;
  if (usesProvider)
    return await changeAtProvider(job, name, action === 'present' ? { add: [value] } : { remove: [value] });
  if (hook === undefined)
    throw new AcmeError('unready', 'the swarm has neither a DNS provider nor a DNS hook');
  const reason = await runHook(job, hook, [action, name, value]);
  if (reason === undefined) return;
  const retry = `shoal run ${hook.spec.name} -- ${action} ${name} test`;
  throw new AcmeError('unready', `the DNS hook has failed: ${reason}. To see its output, run "${retry}"`);
}

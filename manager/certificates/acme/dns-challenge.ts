import { createHash } from 'node:crypto';
import { messageOf } from '#proto/base/errors.ts';
import type { DnsRecord } from '#proto/types/ingress/certificate.ts';
import { changeCertificate } from '../rows.ts';
import { runHook } from './dns-hook.ts';
import { AcmeError } from './errors.ts';
import { type AcmeJob, poll } from './job.ts';
import { query, zoneServersOf } from './name-servers.ts';

/* DNS-01 (RFC 8555, section 8.4), for wildcards. */

const RECORD_WAIT = { everyMs: 1_000, withinMs: 10 * 60_000 };
const CLEAN_UP_WAIT = { everyMs: 10_000, withinMs: 25_000 };

/** Has the hook create the challenge's record, and waits until name servers have it. */
export async function presentRecord(job: AcmeJob, wildcard: string, keyAuthorization: string): Promise<void> {
  const dnsRecord = {
    name: wildcard.replace('*', '_acme-challenge'),
    value: createHash('sha256').update(keyAuthorization).digest('base64url'),
  };
  await changeCertificate(job.store, wildcard, () => ({ dnsRecord }));
  await runHook(job, 'present', dnsRecord);
  // A resolver would remember the record's absence, so the zone's own servers are asked.
  const { nameServers } = job.acme;
  const servers = nameServers.length > 0 ? nameServers : await zoneServersOf(dnsRecord.name, job.signal);
  if (await poll(job, RECORD_WAIT, async () => (await isVisible(job, servers, dnsRecord)) || undefined))
    return;
  throw new AcmeError(
    'unready',
    `the DNS hook has succeeded, but ${RECORD_WAIT.withinMs / 60_000} minutes later not all of ${servers.join(', ')} have its TXT record ${dnsRecord.name}`,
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

/** A server that does not answer the leader is not waited for, nor is one that delegates the name by a CNAME record. */
async function isVisible(
  { signal }: AcmeJob,
  servers: readonly string[],
  { name, value }: DnsRecord,
): Promise<boolean> {
  const hasRecord = async (server: string): Promise<boolean> => {
    const texts = await query([server], (resolver) => resolver.resolveTxt(name), signal);
    if (texts === undefined || texts.some((parts) => parts.join('') === value)) return true;
    const aliases =
      texts.length > 0 ? [] : await query([server], (resolver) => resolver.resolveCname(name), signal);
    return aliases !== undefined && aliases.length > 0;
  };
  return (await Promise.all(servers.map(hasRecord))).every(Boolean);
}

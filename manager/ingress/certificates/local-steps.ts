import { invalid, messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { HostCertificate } from '#proto/types/ingress/certificate.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import { checkOwnCertificate } from '../../control/certificates/own.ts';
import { failureAfter } from '../../orchestrator/certificates/retries.ts';
import type { LocalStep } from '../../orchestrator/certificates/steps.ts';
import type { WantedFromSecret } from '../../orchestrator/certificates/wanted.ts';
import { type AuthorityModules, type ClusterAuthority, openClusterAuthority } from './cluster-authority.ts';
import { type CertificatePatch, type CheckedUpdate, certificateUpdate } from './rows.ts';

interface LocalModules extends AuthorityModules {
  readonly log: Log;
}

/** Ends the work on a host's certificate. A DNS record stays in the row until the hook has removed it. */
const SETTLED: CertificatePatch = { order: undefined, failure: undefined, isRenewalRequested: undefined };

/** Takes steps that need only the store, in one transaction. Throws OUT_OF_SEQUENCE if one of their rows has changed. */
export async function takeLocalSteps(steps: readonly LocalStep[], modules: LocalModules): Promise<void> {
  let opened: Promise<ClusterAuthority> | undefined;
  const authority = (): Promise<ClusterAuthority> => (opened ??= openClusterAuthority(modules));
  const updates: CheckedUpdate[] = [];
  // One at a time: the event loop runs while a certificate is signed.
  for (const step of steps) updates.push(await updateOf(step, authority, modules));
  await modules.store.update({
    expects: updates.flatMap(({ expects }) => expects),
    changes: updates.flatMap(({ changes }) => changes),
  });
}

async function updateOf(
  step: LocalStep,
  authority: () => Promise<ClusterAuthority>,
  { clock, log }: LocalModules,
): Promise<CheckedUpdate> {
  const { kind, host, row, wanted } = step;
  const nowMs = Math.floor(clock.wallMs());
  switch (kind) {
    case 'issue': {
      const issued = await (await authority()).issue(host);
      return certificateUpdate(host, row, { issued, ...(wanted?.source === 'cluster' && SETTLED) });
    }
    case 'copy':
      return certificateUpdate(host, row, copied(step, wanted as WantedFromSecret, nowMs, log));
    case 'retire':
      return certificateUpdate(host, row, { unusedSinceMs: nowMs });
    case 'reuse':
      return certificateUpdate(host, row, reused(row as HostCertificate, nowMs));
    case 'delete':
      return {
        ...certificateUpdate(host, row, {}),
        changes: [{ kind: 'delete', table: 'certificate', id: host }],
      };
  }
}

function copied(
  { host, row }: LocalStep,
  { origin, secrets }: WantedFromSecret,
  nowMs: number,
  log: Log,
): CertificatePatch {
  try {
    const [certificate, key] = secrets.map(specOf) as [SecretOrConfig['spec'], SecretOrConfig['spec']?];
    const { fields } = checkOwnCertificate({ certificate, key }, [host], nowMs);
    return { issued: { source: 'secret', origin, obtainedAtMs: nowMs, ...fields }, ...SETTLED };
  } catch (err) {
    const failure = failureAfter(row?.failure, { kind: 'unready', message: messageOf(err) }, origin, nowMs);
    if (failure.count === 1)
      log.warn('cannot use the certificate in a secret', { host, reason: failure.message });
    return { failure };
  }
}

function specOf(secret: SecretOrConfig | string): SecretOrConfig['spec'] {
  if (typeof secret === 'string') throw invalid(`secret ${secret} does not exist: create it`);
  return secret.spec;
}

/** A route that is created again is tried at once, unless the authority has forbidden that. */
function reused({ issued, failure }: HostCertificate, nowMs: number): CertificatePatch {
  return {
    unusedSinceMs: undefined,
    issued: issued?.source === 'acme' && issued.notAfterMs > nowMs ? issued : undefined,
    failure: failure?.kind === 'limited' ? failure : undefined,
  };
}

import { invalid, messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { HostCertificate } from '#proto/types/ingress/certificate.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import { checkOwnCertificate } from '../../control/certificates/own.ts';
import { runDuty } from '../../leader/duty.ts';
import { endsSoon } from '../../orchestrator/certificates/renewal.ts';
import { failureAfter } from '../../orchestrator/certificates/retries.ts';
import type { LocalTransition } from '../../orchestrator/certificates/transitions.ts';
import { planCertificates } from '../../orchestrator/certificates/transitions.ts';
import type { WantedFromSecret } from '../../orchestrator/certificates/wanted.ts';
import type { StoreEvent, StoreView } from '../../store/view.ts';
import type { CertificateModules } from './acme/job.ts';
import { AcmeJobs } from './acme/jobs.ts';
import type { AuthorityModules, ClusterAuthority } from './cluster-authority.ts';
import { openClusterAuthority } from './cluster-authority.ts';
import type { CertificatePatch, CheckedUpdate } from './rows.ts';
import { certificateUpdate } from './rows.ts';

const WARN_EVERY_MS = 24 * 3_600_000;
/** The certificates of one transaction. They take about a tenth of a second to issue. */
const LOCAL_TRANSITIONS_MAX = 25;
const READ_TABLES: readonly StoreEvent['table'][] = [
  'certificate',
  'issuer',
  'cluster',
  'secret',
  'config',
  'accessPort',
];

/** Gets and renews the certificates of routes while this manager leads. Runs until the signal aborts. */
export async function keepCertificates(modules: CertificateModules, signal: AbortSignal): Promise<void> {
  const { store } = modules;
  const wake = new WakeSignal();
  await using jobs = new AcmeJobs(modules, () => wake.up());
  const warn = expiryWarner(modules);
  const concerns = (event: StoreEvent): boolean => concernsCertificates(event) && hasWork(store.view());
  const iterate = (): Promise<number> | undefined => {
    if (!hasWork(store.view())) return undefined;
    warn();
    return runIteration(modules, jobs);
  };
  await runDuty({ name: 'certificates', concerns, wake, iterate }, modules, signal);
}

function hasWork({ services, certificates, issuers, accessPorts }: StoreView): boolean {
  const isPortPublic = [...accessPorts.all()].some(({ source }) => source !== 'authority');
  return isPortPublic || services.withRoutes.size + certificates.size + issuers.size > 0;
}

/** Returns the time until the next check. */
async function runIteration(modules: CertificateModules, jobs: AcmeJobs): Promise<number> {
  const view = modules.store.view();
  const nowMs = Math.floor(modules.clock.wallMs());
  if (view.cluster === undefined) return Infinity;
  const plan = planCertificates(view, nowMs);
  jobs.follow(view, plan);
  if (plan.local.length === 0) return plan.nextAtMs - nowMs;
  await takeLocalTransitions(plan.local.slice(0, LOCAL_TRANSITIONS_MAX), modules);
  return 0;
}

/** Any service may be the DNS hook, and any secret may be a route's. */
function concernsCertificates(event: StoreEvent): boolean {
  if (event.table !== 'service') return READ_TABLES.includes(event.table);
  const { row, previous } = event;
  return row?.specVersion !== previous?.specVersion || row?.pendingDelete !== previous?.pendingDelete;
}

/** Returns a function that logs, at most once a day, the served certificates that end soon. */
function expiryWarner({ store, clock, log }: CertificateModules): () => void {
  let nextMs = Number.NEGATIVE_INFINITY;
  return () => {
    if (clock.monotonicMs() < nextMs) return;
    nextMs = clock.monotonicMs() + WARN_EVERY_MS;
    for (const { id: host, issued, unusedSinceMs } of store.view().certificates.all())
      if (issued !== undefined && unusedSinceMs === undefined && endsSoon(issued, clock.wallMs()))
        log.warn('a certificate ends soon', { host, until: new Date(issued.notAfterMs).toISOString() });
  };
}

interface LocalModules extends AuthorityModules {
  readonly log: Log;
}

/** Ends the work on a host's certificate. A DNS record stays in the row until it is removed from DNS. */
const SETTLED: CertificatePatch = { order: undefined, failure: undefined, isRenewalRequested: undefined };

/** Takes transitions that need only the store, in one transaction. Throws OUT_OF_SEQUENCE if one of their rows has changed. */
async function takeLocalTransitions(
  transitions: readonly LocalTransition[],
  modules: LocalModules,
): Promise<void> {
  let opened: Promise<ClusterAuthority> | undefined;
  const authority = (): Promise<ClusterAuthority> => (opened ??= openClusterAuthority(modules));
  const updates: CheckedUpdate[] = [];
  // One at a time: the event loop runs while a certificate is signed.
  for (const transition of transitions) updates.push(await updateOf(transition, authority, modules));
  await modules.store.update({
    expects: updates.flatMap(({ expects }) => expects),
    changes: updates.flatMap(({ changes }) => changes),
  });
}

async function updateOf(
  transition: LocalTransition,
  authority: () => Promise<ClusterAuthority>,
  { clock, log }: LocalModules,
): Promise<CheckedUpdate> {
  const { kind, host, row, wanted } = transition;
  const nowMs = Math.floor(clock.wallMs());
  switch (kind) {
    case 'issue': {
      const issued = await (await authority()).issue(host);
      return certificateUpdate(host, row, { issued, ...(wanted?.source === 'cluster' && SETTLED) });
    }
    case 'copy':
      return certificateUpdate(host, row, copied(transition, wanted as WantedFromSecret, nowMs, log));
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
  { host, row }: LocalTransition,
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

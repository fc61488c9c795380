import { WakeSignal } from '#proto/base/wake.ts';
import { runDuty } from '../../leader/duty.ts';
import { endsSoon } from '../../orchestrator/certificates/renewal.ts';
import { planCertificates } from '../../orchestrator/certificates/steps.ts';
import { mayWriteTable } from '../../store/releases.ts';
import type { StoreEvent, StoreView } from '../../store/view.ts';
import type { CertificateModules } from './acme/job.ts';
import { AcmeJobs } from './acme/jobs.ts';
import { takeLocalSteps } from './local-steps.ts';

const WARN_EVERY_MS = 24 * 3_600_000;
/** The certificates of one transaction. They take about a tenth of a second to issue. */
const LOCAL_STEPS_MAX = 25;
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
  const step = (): Promise<number> | undefined => {
    if (!hasWork(store.view())) return undefined;
    warn();
    return takeSteps(modules, jobs);
  };
  await runDuty({ name: 'certificates', concerns, wake, step }, modules, signal);
}

function hasWork({ services, certificates, issuers, accessPorts }: StoreView): boolean {
  const isPortPublic = [...accessPorts.all()].some(({ source }) => source !== 'authority');
  return isPortPublic || services.withRoutes.size + certificates.size + issuers.size > 0;
}

/** Returns the time until the next check. */
async function takeSteps(modules: CertificateModules, jobs: AcmeJobs): Promise<number> {
  const view = modules.store.view();
  const nowMs = Math.floor(modules.clock.wallMs());
  if (view.cluster === undefined || !mayWriteTable('certificate', view, nowMs)) return Infinity;
  const plan = planCertificates(view, nowMs);
  jobs.follow(view, plan);
  if (plan.local.length === 0) return plan.nextAtMs - nowMs;
  await takeLocalSteps(plan.local.slice(0, LOCAL_STEPS_MAX), modules);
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

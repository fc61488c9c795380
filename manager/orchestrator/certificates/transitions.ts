import type { CertificateIssuer, HostCertificate, Issued } from '#proto/types/ingress/certificate.ts';
import type { StoreView } from '../../store/view.ts';
import { type AcmeSettings, acmeSettingsOf, obstacleFor } from './acme-settings.ts';
import { renewalMsOf } from './renewal.ts';
import { maybeCurrent, retryAtMsOf } from './retries.ts';
import { type Wanted, wantedCertificates } from './wanted.ts';
import { coveringWildcard } from './wildcards.ts';

/* Decides what the leader does next for each host, and when. */

/** A route that returns within this time finds its certificate, and orders none. Weekly limits have been refilled by then. */
const UNUSED_KEPT_MS = 7 * 24 * 3_600_000;

/**
 * Transitions that need only the store.
 * - `issue`: the cluster authority issues a certificate.
 * - `copy`: the certificate in a secret is checked and copied.
 * - `retire`, `reuse`: the last route of the host has gone, or one has returned.
 */
type LocalKind = 'issue' | 'copy' | 'retire' | 'reuse' | 'delete';
/** Transitions that wait for the authority or the DNS hook. */
type AcmeKind = 'order' | 'advice' | 'clean-up';

interface Timed<Kind> {
  readonly kind: Kind;
  readonly atMs: number;
}

interface HostState {
  readonly host: string;
  readonly wanted: Wanted | undefined;
  readonly row: HostCertificate | undefined;
}

export type LocalTransition = HostState & Timed<LocalKind>;
export type AcmeTransition = HostState & Timed<AcmeKind>;

export interface CertificatePlan {
  /** The transitions that are due, the most urgent first. */
  readonly local: readonly LocalTransition[];
  readonly acme: readonly AcmeTransition[];
  /** The authority has another email address than the swarm's label. */
  readonly updatesAccount: boolean;
  /** When the next of the other transitions is due; Infinity if there is none. */
  readonly nextAtMs: number;
}

export interface AcmeContext {
  readonly acme: AcmeSettings;
  readonly issuer: CertificateIssuer | undefined;
  readonly nowMs: number;
}

export function acmeContextOf(view: StoreView, nowMs: number): AcmeContext {
  return { acme: acmeSettingsOf(view), issuer: view.issuers.get('acme'), nowMs };
}

export function planCertificates(view: StoreView, nowMs: number): CertificatePlan {
  const context = acmeContextOf(view, nowMs);
  const states = hostStatesOf(view, nowMs);
  const withState = <Kind>(
    state: HostState,
    transition: Timed<Kind> | undefined,
  ): (HostState & Timed<Kind>)[] => (transition === undefined ? [] : [{ ...state, ...transition }]);
  const local = states.flatMap((state) => withState(state, localTransitionOf(state, nowMs)));
  const acme = states.flatMap((state) => withState(state, acmeTransitionOf(state, context)));
  const accountAtMs = accountUpdateAtMs(context);
  const due = <Transition extends Timed<unknown>>(transitions: Transition[]): Transition[] =>
    transitions.filter(({ atMs }) => atMs <= nowMs).sort((a, b) => a.atMs - b.atMs);
  return {
    local: due(local),
    acme: due(acme),
    updatesAccount: accountAtMs <= nowMs,
    nextAtMs: [...local, ...acme, { atMs: accountAtMs }].reduce(
      (next, { atMs }) => (atMs > nowMs ? Math.min(next, atMs) : next),
      Infinity,
    ),
  };
}

/** Whether a certificate comes from the authority that the swarm's labels name. */
export function isFromDirectory(issued: Issued | undefined, { directory }: AcmeSettings): boolean {
  return issued?.source === 'acme' && issued.origin === directory;
}

/** Returns when a host needs an order, apart from the delays after failures. */
export function orderNeededAtMs(
  { issued, order, isRenewalRequested }: HostCertificate,
  acme: AcmeSettings,
): number {
  const isSettled = issued && isFromDirectory(issued, acme) && order === undefined && !isRenewalRequested;
  return isSettled ? renewalMsOf(issued) : 0;
}

function hostStatesOf(view: StoreView, nowMs: number): HostState[] {
  const wanted = wantedCertificates(view);
  const hosts = new Set([...wanted.keys(), ...[...view.certificates.all()].map(({ id }) => id)]);
  return [...hosts].map((host) => ({
    host,
    wanted: coveringWildcard(view, host, nowMs) === undefined ? wanted.get(host) : undefined,
    row: view.certificates.get(host),
  }));
}

function localTransitionOf({ wanted, row }: HostState, nowMs: number): Timed<LocalKind> | undefined {
  if (wanted === undefined) return row && unusedTransitionOf(row, nowMs);
  if (row?.unusedSinceMs !== undefined) return { kind: 'reuse', atMs: 0 };
  const issue = { kind: 'issue', atMs: issueAtMs(wanted, row, nowMs) } as const;
  if (wanted.source !== 'secret' || row?.issued?.origin === wanted.origin) return issue;
  const atMs = row?.failure?.inputs === wanted.origin ? retryAtMsOf(row.failure, nowMs) : 0;
  return atMs <= issue.atMs ? { kind: 'copy', atMs } : issue;
}

/** A host that waits for another source keeps the certificate that it has, or else gets one of the cluster authority. */
function issueAtMs({ source }: Wanted, row: HostCertificate | undefined, nowMs: number): number {
  const issued = row?.issued;
  if (issued === undefined) return 0;
  if (source === 'cluster' && (issued.source !== 'cluster' || row?.isRenewalRequested)) return 0;
  if (issued.source !== 'cluster') return Infinity;
  // The clock was ahead when the certificate was issued.
  return issued.notBeforeMs > nowMs ? 0 : renewalMsOf(issued);
}

/** Only what has cost a request to an authority is worth keeping. */
function unusedTransitionOf(row: HostCertificate, nowMs: number): Timed<LocalKind> {
  if (row.unusedSinceMs !== undefined) return { kind: 'delete', atMs: row.unusedSinceMs + UNUSED_KEPT_MS };
  const { issued, order, dnsRecord, failure } = row;
  const isKept =
    issued?.source === 'acme' || (order ?? dnsRecord) !== undefined || failure?.kind === 'limited';
  return { kind: isKept ? 'retire' : 'delete', atMs: nowMs };
}

function acmeTransitionOf(
  { host, wanted, row }: HostState,
  context: AcmeContext,
): Timed<AcmeKind> | undefined {
  if (row === undefined) return undefined;
  const { acme, nowMs } = context;
  const mayOrder = wanted?.source === 'acme' && obstacleFor(host, acme) === undefined;
  if (row.dnsRecord !== undefined && (row.order === undefined || !mayOrder))
    return { kind: 'clean-up', atMs: 0 };
  if (!mayOrder || row.unusedSinceMs !== undefined) return undefined;
  const orderAtMs = Math.max(orderNeededAtMs(row, acme), retryAtMsOf(maybeCurrent(row.failure, acme), nowMs));
  const adviceAtMs = isFromDirectory(row.issued, acme) ? (row.issued?.nextAdviceMs ?? Infinity) : Infinity;
  const kind = orderAtMs <= Math.max(adviceAtMs, nowMs) ? 'order' : 'advice';
  return { kind, atMs: Math.max(kind === 'order' ? orderAtMs : adviceAtMs, pausedUntilMs(context)) };
}

function accountUpdateAtMs(context: AcmeContext): number {
  const { acme, issuer } = context;
  const differs = issuer?.account?.directory === acme.directory && issuer.account.email !== acme.email;
  return differs && acme.obstacle === undefined ? pausedUntilMs(context) : Infinity;
}

function pausedUntilMs({ acme, issuer, nowMs }: AcmeContext): number {
  return retryAtMsOf(maybeCurrent(issuer?.failure, acme), nowMs);
}

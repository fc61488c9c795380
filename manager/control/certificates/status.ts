import { assert } from '#proto/base/assert.ts';
import type {
  CertificateSource,
  HostCertificate,
  Issued,
  IssueFailure,
} from '#proto/types/ingress/certificate.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { acmeSettingsOf, obstacleFor } from '../../orchestrator/certificates/acme-settings.ts';
import { endsSoon, renewalMsOf } from '../../orchestrator/certificates/renewal.ts';
import { maybeCurrent } from '../../orchestrator/certificates/retries.ts';
import { DEFAULT_HOST } from '../../orchestrator/certificates/served.ts';
import {
  type AcmeContext,
  acmeContextOf,
  isFromDirectory,
  orderNeededAtMs,
} from '../../orchestrator/certificates/transitions.ts';
import {
  type Wanted,
  type WantedFromSecret,
  wantedBy,
  wantedCertificates,
} from '../../orchestrator/certificates/wanted.ts';
import { coveringWildcard } from '../../orchestrator/certificates/wildcards.ts';
import type { StoreView } from '../../store/view.ts';
import { maybeBare } from './own.ts';

/* What operators are told about certificates. Pure. */

export interface CertificateStatus {
  /**
   * `valid` and `expired`: the host has a certificate from `source`. `pending`: it will get one without help. `failed`: the
   * last attempt has failed, or none can be made.
   */
  readonly state: 'valid' | 'pending' | 'failed' | 'expired';
  /** Where the certificate is to come from. */
  readonly source: CertificateSource;
  /** Nodes serve a certificate from another source meanwhile. */
  readonly isProvisional: boolean;
  /** The issuer and the end of the certificate that nodes serve. */
  readonly issuerName?: string;
  readonly notAfterMs?: number;
  readonly renewAtMs?: number;
  readonly retryAtMs?: number;
  /** Why the certificate is missing or is not renewed, or a warning. */
  readonly message?: string;
  /** A remark that is no problem of the cluster. */
  readonly note?: string;
  /** The wildcard whose certificate serves the host. The other fields describe that one. */
  readonly wildcard?: string;
}

/** The fields that depend on the source. */
interface Progress {
  /** The stored certificate comes from the wanted source. */
  readonly isFromSource: boolean;
  readonly problem?: Pick<CertificateStatus, 'message' | 'retryAtMs'> | undefined;
}

/** Returns the state of a host's certificate; undefined if no route needs one for it. */
export function certificateStatus(
  view: StoreView,
  host: string,
  nowMs: number,
): CertificateStatus | undefined {
  const wanted = wantedCertificates(view).get(host);
  if (wanted === undefined) return undefined;
  const wildcard = coveringWildcard(view, host, nowMs);
  if (wildcard === undefined) return ownStatus(view, host, wanted, nowMs);
  return { ...(certificateStatus(view, wildcard, nowMs) ?? foreignStatus(view, wildcard)), wildcard };
}

/** A member of a project sees only the valid certificate of another project's wildcard, and not its route. */
function foreignStatus({ certificates }: StoreView, wildcard: string): CertificateStatus {
  const issued = certificates.get(wildcard)?.issued;
  assert(issued !== undefined, 'a wildcard without a route covers hosts only with its certificate');
  const { source, issuerName, notAfterMs } = issued;
  return { state: 'valid', source, isProvisional: false, issuerName, notAfterMs };
}

function ownStatus(view: StoreView, host: string, wanted: Wanted, nowMs: number): CertificateStatus {
  const { source } = wanted;
  const row = view.certificates.get(host);
  const { isFromSource, problem } = progressOf(view, host, wanted, nowMs);
  const issued = row?.issued;
  const served = issued && { issuerName: issued.issuerName, notAfterMs: issued.notAfterMs };
  if (issued === undefined || !isFromSource)
    return {
      state: problem ? 'failed' : 'pending',
      source,
      isProvisional: issued !== undefined,
      ...served,
      ...problem,
    };
  const bare = wanted.source === 'secret' ? maybeBare(wanted) : undefined;
  const message = warningOf(host, issued, nowMs) ?? (bare?.hasIntermediate ? bare.warning : undefined);
  return {
    state: issued.notAfterMs <= nowMs ? 'expired' : 'valid',
    source,
    isProvisional: false,
    ...served,
    ...(source !== 'secret' && { renewAtMs: renewalMsOf(issued) }),
    ...(problem ?? (message !== undefined && { message })),
    ...(bare && { note: bare.warning }),
  };
}

/** Returns the state of every host's certificate, sorted by host. */
export function certificateStatuses(view: StoreView, nowMs: number): [string, CertificateStatus][] {
  const hosts = [...wantedCertificates(view).keys()].filter((host) => host !== DEFAULT_HOST).sort();
  return hosts.map((host) => [host, certificateStatus(view, host, nowMs) as CertificateStatus]);
}

/** Returns the warnings for the reply to a service's creation or update: hosts that will get no certificate as asked. */
export function certificateWarnings(view: StoreView, spec: ServiceSpec, nowMs: number): string[] {
  const wanted = new Map(wantedBy(view, spec));
  if (wanted.size === 0) return [];
  const acme = acmeSettingsOf(view);
  const ordered = [...wanted].flatMap(([host, { source }]) =>
    source === 'acme' && coveringWildcard(view, host, nowMs) === undefined ? [host] : [],
  );
  const blocked = Map.groupBy(ordered, (host) => obstacleFor(host, acme));
  return [
    ...[...blocked].flatMap(([obstacle, hosts]) =>
      obstacle === undefined
        ? []
        : [`no certificate is ordered for ${hosts.join(', ')}, because ${obstacle}`],
    ),
    ...[...wanted.keys()].flatMap((host) => wideWildcardWarning(host) ?? []),
    ...chainWarnings([...wanted.values()]),
  ];
}

/** Returns the warnings for the reply to the rotation of a secret. */
export function rotationWarnings(view: StoreView, secretId: string): string[] {
  const names = (wanted: Wanted): boolean =>
    wanted.source === 'secret' && wanted.origin.split(' ').includes(secretId);
  return chainWarnings([...wantedCertificates(view).values()].filter(names));
}

function chainWarnings(wanted: readonly Wanted[]): string[] {
  return [
    ...new Set(wanted.flatMap((each) => (each.source === 'secret' ? (maybeBare(each)?.warning ?? []) : []))),
  ];
}

function progressOf(view: StoreView, host: string, wanted: Wanted, nowMs: number): Progress {
  const row = view.certificates.get(host);
  if (wanted.source === 'secret') return secretProgress(wanted, row);
  if (wanted.source === 'acme') return acmeProgress(host, row, acmeContextOf(view, nowMs));
  return { isFromSource: row?.issued?.source === 'cluster' };
}

function secretProgress({ origin }: WantedFromSecret, row: HostCertificate | undefined): Progress {
  const problem = row?.failure?.inputs === origin ? { message: row.failure.message } : undefined;
  return { isFromSource: row?.issued?.origin === origin, problem };
}

function acmeProgress(host: string, row: HostCertificate | undefined, context: AcmeContext): Progress {
  const isFromSource = isFromDirectory(row?.issued, context.acme);
  const obstacle = obstacleFor(host, context.acme);
  if (obstacle !== undefined) return { isFromSource, problem: { message: obstacle } };
  const failure = row && delayingFailure(row, context);
  return { isFromSource, problem: failure && { message: failure.message, retryAtMs: failure.retryAtMs } };
}

/** A refused account is shown at every host, because it will stop every renewal. */
function delayingFailure(
  row: HostCertificate,
  { acme, issuer, nowMs }: AcmeContext,
): IssueFailure | undefined {
  const [own, general] = [row.failure, issuer?.failure].map((failure) => maybeCurrent(failure, acme));
  const isConcerned = general?.kind === 'refused' || orderNeededAtMs(row, acme) <= nowMs;
  return general && isConcerned && general.retryAtMs > (own?.retryAtMs ?? 0) ? general : own;
}

function warningOf(host: string, issued: Issued, nowMs: number): string | undefined {
  if (issued.source !== 'secret' || !endsSoon(issued, nowMs)) return wideWildcardWarning(host);
  const ends = issued.notAfterMs <= nowMs ? 'expired' : 'expires';
  return `the certificate ${ends} at ${new Date(issued.notAfterMs).toISOString()}: replace it with "shoal secret rotate"`;
}

function wideWildcardWarning(host: string): string | undefined {
  if (!/^\*\.[^.]+$/.test(host)) return undefined;
  return `clients refuse a certificate for ${host}, because only one label follows the star: use a host such as *.apps${host.slice(1)}`;
}

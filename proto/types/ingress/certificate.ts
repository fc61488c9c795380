import type { Stored } from '../objects.ts';

/*
 * The stored certificates of HTTP routes. Only the leader writes them. Every private key is in a field named `key`, which
 * dumps of the log leave out.
 */

/** An ACME authority, the cluster's own authority, or a secret of the user's. */
export type CertificateSource = 'acme' | 'cluster' | 'secret';

/** The certificate of one host name, and the work on its successor. */
export interface HostCertificate extends Stored {
  /** The host name or wildcard. */
  readonly id: string;
  /** The certificate that nodes serve. It stays until its successor is complete. */
  readonly issued?: Issued;
  readonly order?: AcmeOrder;
  /** A TXT record that the DNS hook may have created, and has not removed yet. */
  readonly dnsRecord?: DnsRecord;
  readonly failure?: IssueFailure;
  /** A user has asked for a new certificate now. */
  readonly isRenewalRequested?: boolean;
  /** Since when no route has the host. */
  readonly unusedSinceMs?: number;
}

export interface Issued {
  readonly source: CertificateSource;
  /** The address of the ACME directory, or the ids of the secrets; empty for the cluster authority. */
  readonly origin: string;
  /** PEM, the host's certificate first. */
  readonly chain: string;
  /** PEM. */
  readonly key: string;
  readonly issuerName: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly obtainedAtMs: number;
  /** A time within the window that the authority suggests for the renewal (RFC 9773). */
  readonly advisedRenewalMs?: number;
  /** When the authority is asked for that window again. */
  readonly nextAdviceMs?: number;
}

/** Stored before the authority is asked, so that a new leader continues the order instead of placing another. */
export interface AcmeOrder {
  readonly accountUrl: string;
  /** The key of the new certificate, in PEM. */
  readonly key: string;
  /** Absent until the authority's answer is stored. */
  readonly url?: string;
}

export interface DnsRecord {
  readonly name: string;
  readonly value: string;
}

/**
 * - `unready`: a check of the cluster's own has failed, so the authority was not asked.
 * - `unavailable`: the authority gave no usable answer.
 * - `refused`: the authority has refused a request or a challenge.
 * - `limited`: the authority has named a time before which it must not be asked again.
 */
export type FailureKind = 'unready' | 'unavailable' | 'refused' | 'limited';

export interface IssueFailure {
  readonly kind: FailureKind;
  readonly message: string;
  /** Failures of this kind in a row. */
  readonly count: number;
  readonly atMs: number;
  readonly retryAtMs: number;
  /** Identifies the settings of the attempt. The failure does not delay an attempt with other settings. */
  readonly inputs: string;
}

/** The keys with which the cluster gets certificates: those of its own authority, and of its ACME account. */
export interface CertificateIssuer extends Stored {
  readonly id: 'cluster' | 'acme';
  /** PEM. */
  readonly key: string;
  /** The root certificate of the cluster authority, in PEM. */
  readonly root?: string;
  /** The thumbprint of the ACME account's key (RFC 8555, section 8.1). */
  readonly thumbprint?: string;
  readonly account?: AcmeAccount;
  /** A failure that concerns all hosts. */
  readonly failure?: IssueFailure;
}

export interface AcmeAccount {
  readonly directory: string;
  readonly url: string;
  readonly email?: string;
  /** The list of the account's orders, which not every authority has. */
  readonly ordersUrl?: string;
}

export function wildcardOf(host: string): string {
  return host.replace(/^[^.]+/, '*');
}

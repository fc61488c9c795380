import type * as types from '#proto/types/ingress/certificate.ts';
import fc from '#test/support/fast-check.ts';
import { count, flag, object, text } from './specs.ts';

const stored = { version: count, createdAtMs: count, updatedAtMs: count };

const issued = object<types.Issued>(
  {
    source: fc.constantFrom('acme', 'cluster', 'secret'),
    origin: text,
    chain: text,
    key: text,
    issuerName: text,
    notBeforeMs: count,
    notAfterMs: count,
    obtainedAtMs: count,
  },
  { advisedRenewalMs: count, nextAdviceMs: count },
);

const failure = object<types.IssueFailure>(
  {
    kind: fc.constantFrom('unready', 'unavailable', 'refused', 'limited'),
    message: text,
    count: fc.nat(),
    atMs: count,
    retryAtMs: count,
    inputs: text,
  },
  {},
);

export const anyCertificate = object<types.HostCertificate>(
  { ...stored, id: text },
  {
    issued,
    order: object<types.AcmeOrder>({ accountUrl: text, key: text }, { url: text }),
    dnsRecord: object<types.DnsRecord>({ name: text, value: text }, {}),
    failure,
    isRenewalRequested: flag,
    unusedSinceMs: count,
  },
);

export const anyIssuer = object<types.CertificateIssuer>(
  { ...stored, id: fc.constantFrom('cluster', 'acme'), key: text },
  {
    root: text,
    thumbprint: text,
    account: object<types.AcmeAccount>({ directory: text, url: text }, { email: text, ordersUrl: text }),
    failure,
  },
);

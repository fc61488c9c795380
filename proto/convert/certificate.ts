import type * as wire from '../gen/shoal.ts';
import type * as types from '../types/ingress/certificate.ts';
import { rowConverter } from './common.ts';
import { flag, messageConverter, optional, text, uint32, uint64, word } from './shape.ts';

const issued = messageConverter<types.Issued, wire.HostCertificateIssued>('issued certificate', {
  source: word<types.CertificateSource>('source of a certificate', {
    acme: true,
    cluster: true,
    secret: true,
  }),
  origin: text,
  chain: text,
  key: text,
  issuerName: text,
  notBeforeMs: uint64,
  notAfterMs: uint64,
  obtainedAtMs: uint64,
  advisedRenewalMs: optional(uint64),
  nextAdviceMs: optional(uint64),
});

const order = messageConverter<types.AcmeOrder, wire.HostCertificateOrder>('ACME order', {
  accountUrl: text,
  key: text,
  url: optional(text),
});

const dnsRecord = messageConverter<types.DnsRecord, wire.HostCertificateDnsRecord>('DNS record', {
  name: text,
  value: text,
});

const failure = messageConverter<types.IssueFailure, wire.IssueFailure>('failure to get a certificate', {
  kind: word<types.FailureKind>('kind of failure', {
    unready: true,
    unavailable: true,
    refused: true,
    limited: true,
  }),
  message: text,
  count: uint32,
  atMs: uint64,
  retryAtMs: uint64,
  inputs: text,
});

export const hostCertificate = rowConverter<types.HostCertificate, wire.HostCertificate>('certificate', {
  id: text,
  issued: optional(issued),
  order: optional(order),
  dnsRecord: optional(dnsRecord),
  failure: optional(failure),
  isRenewalRequested: optional(flag),
  unusedSinceMs: optional(uint64),
});

const account = messageConverter<types.AcmeAccount, wire.CertificateIssuerAccount>('ACME account', {
  directory: text,
  url: text,
  email: optional(text),
  ordersUrl: optional(text),
});

export const certificateIssuer = rowConverter<types.CertificateIssuer, wire.CertificateIssuer>('issuer', {
  id: word<types.CertificateIssuer['id']>('issuer of certificates', { cluster: true, acme: true }),
  key: text,
  root: optional(text),
  thumbprint: optional(text),
  account: optional(account),
  failure: optional(failure),
});

import type * as wire from '../gen/shoal.ts';
import type { AddressList, CachedAddress, DnsName, DnsNameState, ListedNode } from '../types/dns.ts';
import { rowConverter } from './common.ts';
import { flag, id, list, messageConverter, optional, text, uint32, uint64, word } from './shape.ts';

export const addressList = rowConverter<AddressList, wire.AddressList>('list of addresses', {
  id: text,
  nodes: list(messageConverter<ListedNode, wire.ListedNode>('node', { id: id(), addresses: list(text) })),
  isSuspended: optional(flag),
});

const cached = messageConverter<CachedAddress, wire.CachedAddress>('cached address', {
  address: text,
  sinceMs: uint64,
  ttlSeconds: uint32,
});

export const dnsName = rowConverter<DnsName, wire.DnsName>('DNS name', {
  id: text,
  state: word<DnsNameState>('state', {
    managed: true,
    wildcard: true,
    foreign: true,
    alias: true,
    outside: true,
    unknown: true,
  }),
  zone: optional(messageConverter('zone', { name: text, id: text })),
  addresses: list(text),
  ttlSeconds: uint32,
  cached: list(cached),
  foreign: list(text),
  inputs: optional(text),
  isCreated: optional(flag),
  unusedSinceMs: optional(uint64),
  failure: optional(messageConverter('failure', { sinceMs: uint64, error: text })),
  unconfirmed: list(text),
  loss: optional(text),
  jobId: optional(text),
});

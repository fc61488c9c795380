import type { DnsNameState } from '../types/dns.ts';
import { operation } from './operation.ts';

/** Absent fields keep their values. */
export interface DnsSettingsJson {
  /** `cloudflare`, `hetzner` or `rfc2136`. */
  readonly Provider?: string;
  /** The API token, or the text of the TSIG key's file. */
  readonly Secret?: string;
  readonly Server?: string;
  /** A duration such as `60s`. */
  readonly TTL?: string;
  /** False uses the login only for certificates. At first true. */
  readonly Records?: boolean;
  /** Hosts whose records are left alone, in addition to the earlier ones. */
  readonly Except?: readonly string[];
}

export interface DnsGiftJson {
  readonly Name: string;
  /** The existing records that Shoal may remove. */
  readonly Addresses: readonly string[];
}

export interface DnsNamePlanView {
  readonly Name: string;
  readonly State: DnsNameState;
  /** The addresses, or the target of the CNAME record. */
  readonly Now: readonly string[];
  /** `Now` has the values of a wildcard, because the name has no records. */
  readonly Inherited: boolean;
  readonly Add: readonly string[];
  readonly Remove: readonly string[];
  readonly TTLSeconds?: number;
}

/** A zone whose provider limits its number of records. */
export interface DnsZoneLimitView {
  readonly Zone: string;
  /** The number of records of all types once the plan is carried out. */
  readonly Records: number;
  readonly RecordsMax: number;
}

export interface DnsPlanView {
  /** The zones in which the login has added and removed a record. */
  readonly Zones: readonly string[];
  /** Absent if no zone has a known limit. */
  readonly Limits?: readonly DnsZoneLimitView[];
  readonly Records: boolean;
  readonly TTLSeconds: number;
  readonly Names: readonly DnsNamePlanView[];
  readonly Warnings: readonly string[];
}

export interface DnsNameView {
  readonly Name: string;
  readonly State: DnsNameState;
  readonly Addresses: readonly string[];
  /** Further addresses of a change that has not succeeded yet. */
  readonly Unconfirmed: readonly string[];
  /** What records would take away from a wildcard, if the name is left alone for that reason. */
  readonly Loss?: string;
  /** The addresses that are not Shoal's, or the target of the CNAME record. */
  readonly Foreign: readonly string[];
  /** A change or a first check is still to come. */
  readonly Pending: boolean;
  /** No route has the host any more. */
  readonly Unused: boolean;
  readonly Error?: string;
}

export interface DnsNodeView {
  readonly ID: string;
  readonly Name: string;
  readonly Addresses: readonly string[];
  /** Whether visitors should be sent to the node. */
  readonly Listed: boolean;
  /** Why it is not listed. */
  readonly Reason?: string;
  /** Why visitors may still come to a node that should get none. */
  readonly Waiting?: string;
}

export interface DnsView {
  readonly Provider?: string;
  readonly Server?: string;
  readonly Records: boolean;
  readonly TTLSeconds: number;
  readonly Except: readonly string[];
  /** The cluster was restored, and changes no addresses. */
  readonly Suspended: boolean;
  readonly Nodes: readonly DnsNodeView[];
  readonly Names: readonly DnsNameView[];
  /** The address hook, with the name of its service. */
  readonly Hook?: DnsNameView;
}

export const DNS_ROUTES = {
  /** Returns the ingress nodes' addresses, and the state of the DNS records of routes' hosts. */
  'GET /shoal/dns': operation<{ reply: DnsView }>('administer'),
  /** Adds and removes a TXT record in `Zone` and in the zones of routes' hosts, and returns what the settings would change. */
  'POST /shoal/dns/try': operation<{
    body: DnsSettingsJson & { readonly Zone?: string };
    reply: DnsPlanView;
  }>('administer'),
  /** Stores the login and the settings for DNS, and gives Shoal the records of `Names`. */
  'POST /shoal/dns': operation<{ body: DnsSettingsJson & { readonly Names?: readonly DnsGiftJson[] } }>(
    'administer',
  ),
  /** Removes the login for DNS. The records stay. */
  'DELETE /shoal/dns': operation('administer'),
};

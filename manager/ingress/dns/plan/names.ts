import { DAY_MS } from '#proto/base/duration.ts';
import { type DnsName, HOOK_NAME } from '#proto/types/dns.ts';
import { deriveId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { addressesOf } from '../../../orchestrator/dns/addresses.ts';
import { addressesIn, keepsRecords, listedNodes } from '../../../orchestrator/dns/list.ts';
import { ttlSecondsOf } from '../../../orchestrator/dns/waits.ts';
import type { Change, Update } from '../../../store/changes.ts';
import { withoutStoredFields } from '../../../store/unstored.ts';
import type { StoreView } from '../../../store/view.ts';
import { domainsOf } from '../providers/provider.ts';
import type { Goal } from './records.ts';
import type { NameRow } from './rows.ts';

/* Which names the leader keeps, and what each should have. */

/** Resolvers cache the absence of a name, so a stack that is removed and deployed again must keep its records. */
const UNUSED_MS_MAX = DAY_MS;

const newCache = (): { hosts?: ReadonlySet<string> } => ({});

export function routeHostsOf(view: StoreView): ReadonlySet<string> {
  const cache = view.cached(newCache);
  cache.hosts ??= new Set(
    [...view.services.withRoutes.all()]
      .flatMap(({ spec }) => routesOf(spec).flatMap(({ hosts }) => hosts))
      .sort(),
  );
  return cache.hosts;
}

export function storedNames({ dnsNames }: StoreView): DnsName[] {
  return [...dnsNames.all()].filter(({ id }) => id !== HOOK_NAME);
}

/** Returns the hosts of routes, wildcards first, and then the managed names that no route has any more. */
export function keptNames(view: StoreView): string[] {
  if (!keepsRecords(view)) return [];
  const { dnsExcept = [] } = swarmSettingsOf(view.cluster?.spec);
  const managed = storedNames(view).flatMap(({ id, state }) => (state === 'managed' ? id : []));
  return [...new Set([...routeHostsOf(view), ...managed])].filter((name) => !dnsExcept.includes(name));
}

/** Returns the wildcards that could serve a name, innermost first. Unlike a certificate's, they serve any number of labels. */
export function wildcardsAbove(name: string): string[] {
  return domainsOf(name)
    .slice(1)
    .map((domain) => `*.${domain}`);
}

export function managedWildcardsAbove({ dnsNames }: StoreView, name: string): string[] {
  return wildcardsAbove(name).filter((wildcard) => dnsNames.get(wildcard)?.state === 'managed');
}

export function goalOf(view: StoreView, name: string, nowMs: number): Goal {
  return {
    addresses: addressesIn(listedNodes(view)).sort(),
    ttlSeconds: ttlSecondsOf(view),
    ofNodes: [...view.nodes.all()].flatMap((node) => addressesOf(view, node)),
    wildcards: managedWildcardsAbove(view, name),
    isExpired: isExpired(view, name, nowMs),
  };
}

function isExpired(view: StoreView, name: string, nowMs: number): boolean {
  const { isCreated, unusedSinceMs = nowMs } = view.dnsNames.get(name) ?? {};
  return isCreated === true && nowMs - unusedSinceMs >= UNUSED_MS_MAX && !isUsed(view, name);
}

function isUsed(view: StoreView, name: string): boolean {
  const leadsThere = ({ id, state, foreign }: DnsName): boolean =>
    state === 'wildcard'
      ? managedWildcardsAbove(view, id)[0] === name
      : state === 'alias' &&
        foreign.some((target) => target === name || wildcardsAbove(target).includes(name));
  return routeHostsOf(view).has(name) || storedNames(view).some(leadsThere);
}

/** Returns a hash of all that makes a call to the provider or the hook necessary when it changes. */
export function inputsOf(
  view: StoreView,
  { id, state }: Pick<NameRow, 'id' | 'state'>,
  nowMs: number,
): string {
  const { dnsProvider, dnsServer, dnsSecret = '', addressHook = '' } = swarmSettingsOf(view.cluster?.spec);
  const records = [addressesIn(listedNodes(view)), ttlSecondsOf(view)];
  if (id === HOOK_NAME)
    return deriveId(JSON.stringify([records, view.services.byName(addressHook)?.specVersion]));
  const login = [dnsProvider, dnsServer, view.secrets.byName(dnsSecret)?.id];
  const goal = state === 'managed' ? [records, isExpired(view, id, nowMs)] : managedWildcardsAbove(view, id);
  return deriveId(JSON.stringify([login, goal]));
}

/** Returns the write that forgets names which are no longer kept, and notes since when the others are unused. */
export function tidyNames(view: StoreView, nowMs: number): Update {
  const kept = new Set(keptNames(view));
  const changeOf = (stored: DnsName): Change | undefined => {
    const { unusedSinceMs, ...row } = withoutStoredFields(stored);
    if (!kept.has(row.id)) return { kind: 'delete', table: 'dnsName', id: row.id };
    if (isUsed(view, row.id) === (unusedSinceMs === undefined)) return undefined;
    return {
      kind: 'putDnsName',
      dnsName: unusedSinceMs === undefined ? { ...row, unusedSinceMs: nowMs } : row,
    };
  };
  const rows = storedNames(view).filter(changeOf);
  return {
    expects: rows.map(({ id, version }) => ({ table: 'dnsName', id, version })),
    changes: rows.flatMap((row) => changeOf(row) ?? []),
  };
}

import { DAY_MS } from '#proto/base/duration.ts';
import { type DnsName, HOOK_NAME } from '#proto/types/dns.ts';
import { deriveId } from '#proto/types/ids.ts';
import { wildcardOf } from '#proto/types/ingress/certificate.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { isWildcard } from '../../../orchestrator/certificates/wanted.ts';
import { addressesOf } from '../../../orchestrator/dns/addresses.ts';
import { addressesIn, keepsRecords, listedNodes } from '../../../orchestrator/dns/list.ts';
import { ttlSecondsOf } from '../../../orchestrator/dns/waits.ts';
import type { Change, Update } from '../../../store/changes.ts';
import { withoutStoredFields } from '../../../store/unstored.ts';
import type { StoreView } from '../../../store/view.ts';
import type { Goal } from './records.ts';
import type { NameRow } from './rows.ts';

/* Which names the leader keeps, and what each should have. */

/** Resolvers cache the absence of a name, so a stack that is removed and deployed again must keep its records. */
const UNUSED_MS_MAX = DAY_MS;

const newCache = (): { hosts?: ReadonlySet<string>; parents?: ReadonlySet<string> } => ({});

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

/** Returns the wildcard that could serve a name. None serves a name with records below it (RFC 4592, section 2.2.2). */
export function wildcardAbove(view: StoreView, name: string): string | undefined {
  const cache = view.cached(newCache);
  cache.parents ??= new Set(
    [...routeHostsOf(view), ...storedNames(view).map(({ id }) => id)].flatMap(parentsOf),
  );
  return isWildcard(name) || cache.parents.has(name) ? undefined : wildcardOf(name);
}

/** Returns the domains above a name, innermost first. */
export function parentsOf(name: string): string[] {
  const labels = name.split('.').slice(1);
  return labels.map((_, at) => labels.slice(at).join('.'));
}

export function goalOf(view: StoreView, name: string, nowMs: number): Goal {
  return {
    addresses: addressesIn(listedNodes(view)).sort(),
    ttlSeconds: ttlSecondsOf(view),
    ofNodes: [...view.nodes.all()].flatMap((node) => addressesOf(view, node)),
    isCovered: isCovered(view, name),
    isExpired: isExpired(view, name, nowMs),
  };
}

function isCovered(view: StoreView, name: string): boolean {
  return view.dnsNames.get(wildcardAbove(view, name) ?? '')?.state === 'managed';
}

function isExpired(view: StoreView, name: string, nowMs: number): boolean {
  const { isCreated, unusedSinceMs = nowMs } = view.dnsNames.get(name) ?? {};
  return isCreated === true && nowMs - unusedSinceMs >= UNUSED_MS_MAX && !isUsed(view, name);
}

function isUsed(view: StoreView, name: string): boolean {
  const leadsThere = ({ id, state, foreign }: DnsName): boolean =>
    state === 'wildcard'
      ? wildcardOf(id) === name
      : state === 'alias' && foreign.some((target) => target === name || wildcardOf(target) === name);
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
  const goal = state === 'managed' ? [records, isExpired(view, id, nowMs)] : isCovered(view, id);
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

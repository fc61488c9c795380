import type { DnsNamePlanView, DnsPlanView } from '#proto/api/dns.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { isWildcard } from '../../orchestrator/certificates/wanted.ts';
import { keepsRecords } from '../../orchestrator/dns/list.ts';
import { ttlSecondsOf } from '../../orchestrator/dns/waits.ts';
import type { Draft } from '../../store/view.ts';
import { findRecords } from './find.ts';
import { goalOf, keptNames, routeHostsOf } from './plan/names.ts';
import { planName, valuesOf } from './plan/records.ts';
import { rowOf } from './plan/rows.ts';
import { given } from './plan/settings.ts';
import { planWarnings } from './plan/warnings.ts';
import type { DnsProvider, Zone } from './providers/provider.ts';

export interface Trial {
  /** The store with the new settings. */
  readonly draft: Draft;
  readonly provider: DnsProvider;
  /** A zone to try besides those of the routes. */
  readonly zone: string | undefined;
  /** The text of the trial's record. */
  readonly text: string;
  readonly signal: AbortSignal;
}

interface PlannedName {
  readonly zone: Zone | undefined;
  readonly plan: DnsNamePlanView;
}

const CALLS_MAX = 8;

/** Proves that a login can write, and returns what would change if Shoal were given the records of all routes' hosts. */
export async function tryLogin(trial: Trial): Promise<DnsPlanView> {
  const { draft, provider } = trial;
  const [Records, TTLSeconds] = [keepsRecords(draft), ttlSecondsOf(draft)];
  if (Records && TTLSeconds < provider.ttlSecondsMin)
    throw invalid(
      `the provider needs a TTL of at least ${provider.ttlSecondsMin}s, not ${TTLSeconds}s: change it with --ttl`,
    );
  const planned = await planNames(trial);
  const Names = planned.map(({ plan }) => plan);
  const Warnings = Records ? planWarnings(draft, Names) : [];
  const zones = await zonesToTry(trial, planned);
  for (const zone of zones) await tryWrite(trial, zone);
  return { Zones: zones.map(({ name }) => name), Records, TTLSeconds, Names, Warnings };
}

/** Wildcards come first, because the hosts below them need no records. */
async function planNames(trial: Trial): Promise<PlannedName[]> {
  const { draft } = trial;
  const names = keptNames(draft);
  const wildcards = await forEach(trial, names.filter(isWildcard), (name) => planOne(trial, name));
  for (const { zone, plan } of wildcards)
    draft.apply({
      kind: 'putDnsName',
      dnsName: { ...rowOf(draft, plan.Name), state: plan.State, ...(zone && { zone }) },
    });
  const hosts = names.filter((name) => !isWildcard(name));
  return [...wildcards, ...(await forEach(trial, hosts, (name) => planOne(trial, name)))];
}

async function planOne({ draft: view, provider, signal }: Trial, name: string): Promise<PlannedName> {
  const [row, goal] = [rowOf(view, name), goalOf(view, name, 0)];
  const found = await findRecords(view, provider, name, signal);
  if (found.zone === undefined && row.state === 'managed')
    throw refused(
      `this login has no zone for ${name}, whose records Shoal keeps: give it that zone, or add --except '${name}'`,
    );
  const addresses = valuesOf(found.sets);
  const isTaken = addresses.length + found.inherited.length > 0;
  const { state, foreign, before, changes } = planName(
    isTaken ? given(row, { name, addresses }) : row,
    found,
    goal,
  );
  const plan = {
    ...{ Name: name, State: state, Now: [...before.addresses, ...foreign, ...found.inherited] },
    ...{ Add: changes.flatMap(({ add }) => add), Remove: changes.flatMap(({ remove }) => remove) },
    ...{
      Inherited: found.inherited.length > 0,
      ...(before.ttlSeconds > 0 && { TTLSeconds: before.ttlSeconds }),
    },
  };
  return { zone: found.zone, plan };
}

async function zonesToTry(trial: Trial, planned: readonly PlannedName[]): Promise<Zone[]> {
  const { draft, provider, zone, signal } = trial;
  const named = zone === undefined ? undefined : await provider.findZone(zone, signal);
  if (zone !== undefined && named === undefined) throw refused(`the login has no zone for ${zone}`);
  const hosts = keepsRecords(draft) ? [] : [...routeHostsOf(draft)];
  const forCertificates = hosts.some(isWildcard) || named ? hosts.filter(isWildcard) : hosts;
  const found = await forEach(trial, forCertificates, (host) => provider.findZone(host, signal));
  const zones = [named, ...found, ...planned.map((each) => each.zone)].filter((each) => each !== undefined);
  if (zones.length === 0)
    throw refused(
      'no route has a host in a zone of this login: check its permissions, or name a zone to try with --zone',
    );
  return [...new Map(zones.map((each) => [each.name, each])).values()];
}

async function tryWrite({ provider, text, signal }: Trial, zone: Zone): Promise<void> {
  const record = {
    name: `_shoal-trial.${zone.name}`,
    type: 'TXT',
    ttlSeconds: provider.ttlSecondsMin,
  } as const;
  signal.throwIfAborted();
  // A client that leaves must not leave the record behind. Each call has a timeout of its own.
  const { signal: unending } = new AbortController();
  await provider.change(zone, { ...record, add: [text], remove: [] }, unending);
  await provider.change(zone, { ...record, add: [], remove: [text] }, unending);
}

/** After a failure no further call begins. */
function forEach<T>(
  { signal }: Trial,
  names: readonly string[],
  work: (name: string) => Promise<T>,
): Promise<T[]> {
  const [limiter, ended] = [new Limiter(CALLS_MAX), new AbortController()];
  const results = names.map((name) => limiter.run(() => work(name), AbortSignal.any([signal, ended.signal])));
  return Promise.all(results).finally(() => ended.abort());
}

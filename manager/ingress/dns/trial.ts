import type { DnsNamePlanView, DnsPlanView, DnsZoneLimitView } from '#proto/api/dns.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import { isIpv6 } from '#proto/base/ip.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { isWildcard } from '../../orchestrator/certificates/wanted.ts';
import { keepsRecords } from '../../orchestrator/dns/list.ts';
import { ttlSecondsOf } from '../../orchestrator/dns/waits.ts';
import type { Draft } from '../../store/view.ts';
import { findRecords } from './find.ts';
import { goalOf, keptNames, routeHostsOf } from './plan/names.ts';
import { planName, valuesOf } from './plan/records.ts';
import { rowOf } from './plan/rows.ts';
import { given } from './plan/settings.ts';
import { limitWarning, planWarnings } from './plan/warnings.ts';
import { type DnsProvider, DnsProviderError, domainsOf, isRefusal, type Zone } from './providers/provider.ts';
import { lossText, wildcardHiddenByText } from './wildcards.ts';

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
  readonly warning: string | undefined;
}

interface ZoneHosts {
  readonly zone: Zone;
  readonly hosts: readonly string[];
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
  const Warnings = Records
    ? [...planWarnings(draft, Names), ...planned.flatMap(({ warning }) => warning ?? [])]
    : [];
  const zones = await zonesToTry(trial, planned);
  const Limits: DnsZoneLimitView[] = [];
  for (const { zone } of zones) Limits.push(...(await limitOf(trial, zone, planned)));
  Warnings.push(...Limits.flatMap((limit) => limitWarning(limit) ?? []));
  for (const each of zones)
    await tryZone(trial, each).catch(advising(each.hosts.filter((host) => host !== trial.zone)));
  const Zones = zones.map(({ zone }) => zone.name);
  return { Zones, ...(Limits.length > 0 && { Limits }), Records, TTLSeconds, Names, Warnings };
}

/** Throws FAILED_PRECONDITION if the zone has no room for the trial's record. */
async function limitOf(
  { provider, signal }: Trial,
  zone: Zone,
  planned: readonly PlannedName[],
): Promise<DnsZoneLimitView[]> {
  // A login that can write but cannot read the usage is good enough.
  const usage = await provider.usageOf?.(zone, signal).catch(() => signal.throwIfAborted());
  if (!usage) return [];
  if (usage.records >= usage.recordsMax)
    throw refused(
      `the zone ${zone.name} has ${usage.records} records, and may have ${usage.recordsMax}: delete some, or raise the limit at your provider`,
    );
  const Records = planned
    .filter((each) => each.zone?.name === zone.name)
    .reduce((sum, { plan }) => sum + plan.Add.length - plan.Remove.length, usage.records);
  return [{ Zone: zone.name, Records, RecordsMax: usage.recordsMax }];
}

/** Wildcards come first, from the outermost, because the names below them need no records. */
async function planNames(trial: Trial): Promise<PlannedName[]> {
  const { draft } = trial;
  const names = keptNames(draft);
  const planOf = (name: string): Promise<PlannedName> => planOne(trial, name).catch(advising([name]));
  const wildcards: PlannedName[] = [];
  for (const name of names.filter(isWildcard).sort((a, b) => a.length - b.length)) {
    const planned = await planOf(name);
    const { zone, plan } = planned;
    draft.apply({
      kind: 'putDnsName',
      dnsName: { ...rowOf(draft, name), state: plan.State, ...(zone && { zone }) },
    });
    wildcards.push(planned);
  }
  const hosts = names.filter((name) => !isWildcard(name));
  return [...wildcards, ...(await forEach(trial, hosts, planOf))];
}

/** Returns a handler that adds to a refusal how to go on without these hosts. */
function advising(hosts: readonly string[]): (error: unknown) => never {
  return (error) => {
    if (!isRefusal(error) || hosts.length === 0) throw error;
    const list = hosts.join();
    throw new DnsProviderError(
      error.kind,
      `${error.message}\nIf this login is not meant for ${list}, add --except '${list}'`,
    );
  };
}

async function planOne({ draft: view, provider, signal }: Trial, name: string): Promise<PlannedName> {
  const [row, goal] = [rowOf(view, name), goalOf(view, name, 0)];
  const found = await findRecords(view, provider, name, signal);
  if (found.zone === undefined && row.state === 'managed')
    throw refused(
      `this login has no zone for ${name}, whose records Shoal keeps: give it that zone, or add --except '${name}'`,
    );
  const addresses = valuesOf(found.sets);
  const { state, foreign, before, after, changes } = planName(given(row, { name, addresses }), found, goal);
  const types = new Set(
    [...before.addresses, ...after.addresses].map((each) => (isIpv6(each) ? 'AAAA' : 'A')),
  );
  if (found.zone) for (const type of types) await provider.checkPermission?.(found.zone, name, type, signal);
  const plan = {
    ...{ Name: name, State: state, Now: [...before.addresses, ...foreign, ...found.inherited] },
    ...{ Add: changes.flatMap(({ add }) => add), Remove: changes.flatMap(({ remove }) => remove) },
    ...{
      Inherited: found.inherited.length > 0,
      ...(before.ttlSeconds > 0 && { TTLSeconds: before.ttlSeconds }),
    },
  };
  const hidden = state === 'managed' ? found.wildcard : undefined;
  const warning =
    hidden &&
    `${lossText(name, hidden)}. Only the hosts in this plan get addresses instead. To prevent that, add --except '${name}'`;
  return { zone: found.zone, plan, warning };
}

async function zonesToTry(trial: Trial, planned: readonly PlannedName[]): Promise<ZoneHosts[]> {
  const { draft, provider, zone, signal } = trial;
  const named = zone === undefined ? undefined : await provider.findZone(zone, signal);
  if (zone !== undefined && named === undefined) throw refused(`the login has no zone for ${zone}`);
  const { dnsExcept = [] } = swarmSettingsOf(draft.cluster?.spec);
  const hosts = keepsRecords(draft)
    ? []
    : [...routeHostsOf(draft)].filter((host) => !dnsExcept.includes(host));
  const forCertificates = hosts.some(isWildcard) || named ? hosts.filter(isWildcard) : hosts;
  const all = [
    { host: zone ?? '', zone: named },
    ...(await forEach(trial, forCertificates, async (host) => ({
      host,
      zone: await provider.findZone(host, signal),
    }))),
    ...planned.map((each) => ({ host: each.plan.Name, zone: each.zone })),
  ];
  const zones = new Map<string, ZoneHosts>();
  for (const { host, zone: own } of all)
    if (own) zones.set(own.name, { zone: own, hosts: [...(zones.get(own.name)?.hosts ?? []), host] });
  if (zones.size === 0)
    throw refused(
      'no route has a host in a zone of this login: check its permissions, or name a zone to try with --zone',
    );
  return [...zones.values()];
}

/** A key may be limited to a subdomain, so after a refusal the domains down to the first host are tried. */
async function tryZone(trial: Trial, { zone, hosts: [host = zone.name] }: ZoneHosts): Promise<void> {
  const domains = domainsOf(host).filter((domain) => domain.length >= zone.name.length);
  let refusal: unknown;
  for (const name of domains.reverse().map((domain) => `_shoal-trial.${domain}`)) {
    if (refusal && (await wildcardHiddenByText({ ...trial, zone }, name))) break;
    try {
      return await tryWrite(trial, zone, name);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      refusal ??= error;
    }
  }
  throw refusal;
}

async function tryWrite({ provider, text, signal }: Trial, zone: Zone, name: string): Promise<void> {
  const record = { name, type: 'TXT', ttlSeconds: provider.ttlSecondsMin } as const;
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

import {
  type DnsProvider,
  DnsProviderError,
  domainsOf,
  RECORD_TYPES,
  type RecordChange,
  type RecordSet,
  type RecordType,
  type Zone,
} from '#manager/ingress/dns/providers/provider.ts';

/** A DNS provider in memory. */
export class FakeDnsProvider implements DnsProvider {
  ttlSecondsMin = 1;
  /** While it is set, every call throws it. */
  failure: DnsProviderError | undefined;
  /** Says whether a change is refused. */
  refuses: (change: RecordChange) => boolean = () => false;
  calls = 0;
  readonly changes: RecordChange[] = [];
  readonly #zones: readonly string[];
  readonly #sets = new Map<string, RecordSet>();

  constructor(zones: readonly string[]) {
    this.#zones = zones;
  }

  /** Replaces a set, as the zone's owner would. */
  set(name: string, type: RecordType, values: readonly string[], ttlSeconds = 300): void {
    if (values.length === 0) this.#sets.delete(`${name} ${type}`);
    else this.#sets.set(`${name} ${type}`, { type, ttlSeconds, values: [...new Set(values)].sort() });
  }

  values(name: string, type: RecordType): readonly string[] {
    return this.#sets.get(`${name} ${type}`)?.values ?? [];
  }

  async findZone(name: string, signal: AbortSignal): Promise<Zone | undefined> {
    await this.#begin(signal);
    const zone = domainsOf(name).find((domain) => this.#zones.includes(domain));
    return zone === undefined ? undefined : { name: zone, id: zone };
  }

  async read(_zone: Zone, name: string, signal: AbortSignal): Promise<RecordSet[]> {
    await this.#begin(signal);
    return RECORD_TYPES.flatMap((type) => this.#sets.get(`${name} ${type}`) ?? []);
  }

  async typesOf(zone: Zone, name: string, signal: AbortSignal): Promise<string[]> {
    return (await this.read(zone, name, signal)).map(({ type }) => type);
  }

  async hasRecordsBelow(_zone: Zone, name: string, signal: AbortSignal): Promise<boolean> {
    await this.#begin(signal);
    return [...this.#sets.keys()].some((key) => key.includes(`.${name} `));
  }

  async change(_zone: Zone, change: RecordChange, signal: AbortSignal): Promise<void> {
    await this.#begin(signal);
    const { name, type, add, remove, ttlSeconds } = change;
    if (add.length > 0 && this.values(name, 'CNAME').length > 0)
      throw new DnsProviderError('refused', `${name} has a CNAME record`);
    if (this.refuses(change)) throw new DnsProviderError('refused', 'the change is refused');
    this.changes.push(change);
    const values = [...this.values(name, type), ...add].filter((value) => !remove.includes(value));
    this.set(name, type, values, ttlSeconds);
  }

  #begin(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.calls++;
    return this.failure ? Promise.reject(this.failure) : Promise.resolve();
  }
}

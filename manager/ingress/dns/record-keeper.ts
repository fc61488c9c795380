import { codeOf, messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { Duty, DutyModules } from '../../leader/duty.ts';
import { without } from '../../orchestrator/dns/addresses.ts';
import { keepsRecords, listedNodes } from '../../orchestrator/dns/list.ts';
import type { StoreView } from '../../store/view.ts';
import { findRecords } from './find.ts';
import { goalOf, inputsOf, keptNames, tidyNames } from './plan/names.ts';
import { leavesAddress, planName, stepsAfterRefusal } from './plan/records.ts';
import { changing, emptyRow, failed, partlySettled, settled } from './plan/rows.ts';
import { type Attempt, dueNames } from './plan/schedule.ts';
import { type DnsProvider, DnsProviderError, type RecordChange, type Zone } from './providers/provider.ts';
import { RowWriter } from './row-writer.ts';

export interface RecordModules extends DutyModules {
  readonly providerOf: (view: StoreView) => Promise<DnsProvider>;
}

interface Target {
  readonly provider: DnsProvider;
  readonly zone: Zone;
  /** What the plan was made from; see `inputsOf`. */
  readonly inputs: string;
}

const ITERATE_EVERY_MS = 2_000;
/** A provider may name the time at which the whole limit is free again, while single requests succeed much earlier. */
const LIMITED_MS_MAX = 5 * 60_000;

/** Keeps the records of routes' hosts at the listed addresses. Each name has its own job, so that a slow one delays no other. */
export class RecordKeeper implements Duty {
  readonly name = 'dns-records';
  readonly tables = ['cluster', 'addressList'] as const;
  readonly wake = new WakeSignal();
  readonly pauseMs = 100;
  readonly #modules: RecordModules;
  readonly #signal: AbortSignal;
  readonly #startedMs: number;
  readonly #attempts = new Map<string, Attempt>();
  readonly #running = new Set<string>();
  #limit: { readonly untilMs: number; readonly error: DnsProviderError } | undefined;

  constructor(modules: RecordModules, signal: AbortSignal) {
    this.#modules = modules;
    this.#signal = signal;
    this.#startedMs = modules.clock.monotonicMs();
  }

  async iterate(): Promise<number | undefined> {
    const { store } = this.#modules;
    const tidying = tidyNames(store.view(), this.#wallMs());
    if (tidying.changes.length > 0) await store.update(tidying);
    const view = store.view();
    for (const name of this.#attempts.keys()) if (!view.dnsNames.get(name)) this.#attempts.delete(name);
    if (!keepsRecords(view) || listedNodes(view) === undefined) return undefined;
    const times = { wallMs: this.#wallMs(), nowMs: this.#nowMs() };
    for (const name of dueNames(view, { ...times, attempts: this.#attempts, running: this.#running }))
      void this.#attempt(name);
    return ITERATE_EVERY_MS;
  }

  async #attempt(name: string): Promise<void> {
    const { store, log } = this.#modules;
    const writer = new RowWriter(name, store);
    this.#running.add(name);
    try {
      await this.#reconcile(writer).catch((error: unknown) => this.#noteFailure(writer, error));
      this.#noteAttempt(writer);
      this.wake.up();
    } catch (err) {
      log.debug('the change of a DNS name was interrupted', { host: name, err });
    } finally {
      this.#running.delete(name);
    }
  }

  #noteAttempt({ row }: RowWriter): void {
    const before = this.#attempts.get(row.id)?.failures ?? 0;
    const inputs = inputsOf(this.#modules.store.view(), row, this.#wallMs());
    this.#attempts.set(row.id, { endedMs: this.#nowMs(), inputs, failures: row.failure ? before + 1 : 0 });
    if (row.failure || before === 0) return;
    // The provider works again, so the other names need not wait for their turn.
    for (const [name, { failures }] of this.#attempts) if (failures > 0) this.#attempts.delete(name);
  }

  async #reconcile(writer: RowWriter): Promise<void> {
    const { store, providerOf } = this.#modules;
    if (this.#limit && this.#nowMs() < this.#limit.untilMs) throw this.#limit.error;
    const [view, nowMs, { row }] = [store.view(), this.#wallMs(), writer];
    const provider = await providerOf(view);
    const found = await findRecords(view, provider, row.id, this.#signal);
    const { zone } = found;
    if (zone === undefined && row.state === 'managed') throw refused('the login no longer has its zone');
    const goal = goalOf(view, row.id, nowMs);
    const ttlSeconds = Math.max(goal.ttlSeconds, provider.ttlSecondsMin);
    const { state, foreign, loss, before, after, changes } = planName(row, found, { ...goal, ttlSeconds });
    const inputs = inputsOf(view, { ...row, state }, nowMs);
    if (zone === undefined || state !== 'managed')
      return await writer.put({ ...emptyRow(row.id), state, foreign, inputs, ...(loss && { loss }) });
    const claimed = { ...row, zone, foreign, ...(row.state !== 'managed' && { isCreated: true }) };
    const during = changing(changing(claimed, before), after);
    let present = before.addresses;
    const refusals: DnsProviderError[] = [];
    for (const change of changes) {
      // The last AAAA record may go only if the A records were accepted.
      if (refusals.length > 0 && !leavesAddress(change, present, change.add)) continue;
      await writer.put({ ...during, unconfirmed: without(during.addresses, present) });
      const result = await this.#change({ provider, zone, inputs }, change, present);
      present = result.present;
      if (result.refusal) refusals.push(result.refusal);
    }
    if (refusals.length > 0) {
      await writer.put(partlySettled(during, present, after, this.#wallMs()));
      throw refusals[0];
    }
    await (goal.isExpired ? writer.remove() : writer.put(settled(during, after, inputs, this.#wallMs())));
  }

  /** Returns the name's addresses afterwards, and the refusal if only a part of the change, or none, was made. */
  async #change(
    target: Target,
    change: RecordChange,
    before: readonly string[],
  ): Promise<{ present: readonly string[]; refusal?: DnsProviderError }> {
    const after = (present: readonly string[], { add, remove }: RecordChange): string[] => [
      ...without(present, remove),
      ...add,
    ];
    const refusal = await this.#send(target, change);
    if (refusal === undefined) return { present: after(before, change) };
    const steps = stepsAfterRefusal(change, before);
    let present = before;
    for (const step of steps) {
      if (await this.#send(target, step)) return { present, refusal };
      present = after(present, step);
    }
    return steps.length > 0 ? { present } : { present, refusal };
  }

  /** Returns the provider's refusal of this one change. Throws every other failure. */
  async #send(
    { provider, zone, inputs }: Target,
    change: RecordChange,
  ): Promise<DnsProviderError | undefined> {
    const { name: host, add, remove } = change;
    await this.#confirm(host, inputs);
    try {
      await provider.change(zone, change, this.#signal);
    } catch (error) {
      if (error instanceof DnsProviderError && error.kind === 'refused') return error;
      throw error;
    }
    this.#modules.log.info('DNS records changed', { host, added: add.join(), removed: remove.join() });
    return undefined;
  }

  /** Throws unless a quorum still follows this manager, and the plan is still current. */
  async #confirm(id: string, inputs: string): Promise<void> {
    const { store } = this.#modules;
    await store.readBarrier(this.#signal);
    this.#signal.throwIfAborted();
    const view = store.view();
    if (!keptNames(view).includes(id) || inputsOf(view, { id, state: 'managed' }, this.#wallMs()) !== inputs)
      throw new ShoalError('OUT_OF_SEQUENCE', `the plan for ${id} is outdated`);
  }

  async #noteFailure(writer: RowWriter, error: unknown): Promise<void> {
    if (this.#signal.aborted || codeOf(error) === 'OUT_OF_SEQUENCE') throw error;
    if (error instanceof DnsProviderError && error.retryAfterMs !== undefined && error !== this.#limit?.error)
      this.#limit = { untilMs: this.#nowMs() + Math.min(error.retryAfterMs, LIMITED_MS_MAX), error };
    const { row } = writer;
    if (!row.failure)
      this.#modules.log.warn('cannot keep DNS records, retrying', { host: row.id, reason: messageOf(error) });
    // After other failures the zone is looked up again: it may have been created anew, or at another provider.
    const isTemporary =
      error instanceof DnsProviderError && ['rate-limit', 'unreachable'].includes(error.kind);
    const { zone: _, ...withoutZone } = row;
    await writer.put(failed(isTemporary ? row : withoutZone, messageOf(error), this.#wallMs()));
  }

  #wallMs(): number {
    return Math.floor(this.#modules.clock.wallMs());
  }

  #nowMs(): number {
    return this.#modules.clock.monotonicMs() - this.#startedMs;
  }
}

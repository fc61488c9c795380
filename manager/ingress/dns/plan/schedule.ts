import { MINUTE_MS } from '#proto/base/duration.ts';
import type { StoreView } from '../../../store/view.ts';
import { inputsOf, keptNames, wildcardsAbove } from './names.ts';
import { rowOf } from './rows.ts';

/* Decides which names are reconciled next, so that providers' rate limits leave room for the loss of a node. */

const RUNNING_MAX = 8;
/** Finds records that were edited by hand, with at most 240 names in an hour. One that is not managed costs several requests. */
const CHECK = { everyMs: 5 * MINUTE_MS, apartMs: 15_000, unmanagedApartMs: MINUTE_MS };
const RETRY = { firstMs: 2_000, maxMs: MINUTE_MS, apartMs: 5_000 };

/** This leader's last attempt for a name. */
export interface Attempt {
  readonly endedMs: number;
  readonly inputs: string;
  /** In a row. */
  readonly failures: number;
}

export interface ScheduleFacts {
  readonly wallMs: number;
  /** The time since this manager leads, like `endedMs`. */
  readonly nowMs: number;
  readonly attempts: ReadonlyMap<string, Attempt>;
  readonly running: ReadonlySet<string>;
}

export function retryAtMs({ endedMs, failures }: Attempt): number {
  return endedMs + Math.min(RETRY.maxMs, RETRY.firstMs * 2 ** (failures - 1));
}

/** Returns the names to begin now: changes at once, and otherwise one retry or one check. */
export function dueNames(view: StoreView, facts: ScheduleFacts): string[] {
  const { attempts, running, wallMs } = facts;
  const kept = new Set(keptNames(view));
  const awaitsWildcard = (name: string): boolean =>
    !view.dnsNames.get(name) &&
    wildcardsAbove(name).some((wildcard) => kept.has(wildcard) && !view.dnsNames.get(wildcard));
  const names = [...kept].filter((name) => !running.has(name) && !awaitsWildcard(name));
  const changed = names
    .map((name) => rowOf(view, name))
    .filter((row) => {
      const [inputs, attempt] = [inputsOf(view, row, wallMs), attempts.get(row.id)];
      if (row.failure !== undefined) return attempt?.inputs !== inputs || attempt.failures === 0;
      return row.inputs !== inputs;
    })
    .sort((a, b) => Number(b.state === 'managed') - Number(a.state === 'managed'));
  if (changed.length + running.size > 0)
    return changed.slice(0, RUNNING_MAX - running.size).map(({ id }) => id);
  return repeatedNames(view, names, facts).slice(0, 1);
}

function repeatedNames(
  { dnsNames }: StoreView,
  names: readonly string[],
  { attempts, nowMs }: ScheduleFacts,
): string[] {
  const all = names
    .map((name) => ({ name, endedMs: 0, inputs: '', failures: 0, ...attempts.get(name) }))
    .sort((a, b) => a.endedMs - b.endedMs);
  const [failing, others] = [
    all.filter(({ failures }) => failures > 0),
    all.filter(({ failures }) => failures === 0),
  ];
  const idleMs = (group: readonly Attempt[]): number => nowMs - (group.at(-1)?.endedMs ?? 0);
  const mayRetry = (attempt: Attempt): boolean =>
    nowMs >= retryAtMs(attempt) && (failing.length === 1 || idleMs(failing) >= RETRY.apartMs);
  const isManaged = ({ name }: { name: string }): boolean => dnsNames.get(name)?.state === 'managed';
  const mayCheckAny = idleMs(others.filter((each) => !isManaged(each))) >= CHECK.unmanagedApartMs;
  const mayCheck = (each: Attempt & { name: string }): boolean =>
    nowMs - each.endedMs >= CHECK.everyMs &&
    idleMs(others) >= CHECK.apartMs &&
    (mayCheckAny || isManaged(each));
  return [...failing.filter(mayRetry), ...others.filter(mayCheck)].map(({ name }) => name);
}

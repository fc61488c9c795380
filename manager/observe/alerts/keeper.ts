import type { Clock } from '#proto/base/clock.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { type DutyModules, runDuty } from '../../leader/duty.ts';
import type { Store, StoreEvent, StoreView } from '../../store/view.ts';
import { findProblemsInSlices } from '../status/in-slices.ts';
import type { ProblemContext } from '../status/problems/context.ts';
import { Sender, type SenderModules } from './delivery/sender.ts';
import { planAlerts } from './plan/changes.ts';
import type { Sightings } from './plan/sightings.ts';
import { inheritedSightings, sightingsAfter } from './plan/sightings.ts';

export type AlertModules = Omit<SenderModules, 'write'> &
  Pick<JudgeModules, 'requests' | 'imageChecks'> &
  DutyModules;

type Modules = AlertModules & Pick<SenderModules, 'write'>;

const CHECK_EVERY_MS = 5_000;

/**
 * Judges and sends alerts while this manager leads. Runs until the signal aborts. Until a receiver is added it neither
 * searches nor writes.
 */
export async function keepAlerts(given: AlertModules, signal: AbortSignal): Promise<void> {
  const { store } = given;
  // The judge and all senders write the same rows.
  const mutex = new Mutex();
  const write: Modules['write'] = (plan) =>
    mutex.run(async () => {
      signal.throwIfAborted();
      const update = plan(store.view());
      if (update !== undefined && update.changes.length > 0) await store.update(update);
    });
  const modules = { ...given, write };
  await Promise.all([keepJudging(modules, signal), keepSenders(modules, signal)]);
}

function keepJudging(modules: Modules, signal: AbortSignal): Promise<void> {
  const { store } = modules;
  let judge: Judge | undefined;
  const iterate = async (): Promise<number | undefined> => {
    judge = isInUse(store.view()) ? (judge ?? new Judge(modules)) : undefined;
    await judge?.check();
    return judge && CHECK_EVERY_MS;
  };
  const concerns = ({ table }: StoreEvent): boolean =>
    !judge && (table === 'alertReceiver' || table === 'alertSilence');
  return runDuty({ name: 'alerts', concerns, retryMs: CHECK_EVERY_MS, iterate }, modules, signal);
}

function isInUse({ alerts, alertReceivers, alertSilences }: StoreView): boolean {
  return alerts.size + alertReceivers.size + alertSilences.size > 0;
}

/** Runs a sender for each receiver, so that one that hangs delays no other. */
async function keepSenders(modules: Modules, signal: AbortSignal): Promise<void> {
  const senders = new Map<string, Sender>();
  const iterate = async (): Promise<void> => {
    const { alertReceivers } = modules.store.view();
    for (const [name, sender] of senders) {
      if (alertReceivers.get(name)?.createdAtMs === sender.receiver.createdAtMs) continue;
      senders.delete(name);
      await sender[Symbol.asyncDispose]();
    }
    for (const receiver of alertReceivers.all()) {
      const { id, secret } = receiver;
      if (secret !== undefined && !senders.has(id)) senders.set(id, new Sender(receiver, secret, modules));
      senders.get(id)?.wake();
    }
  };
  const concerns = (event: StoreEvent): boolean =>
    event.table === 'deployment' && event.row?.status.result !== undefined;
  await runDuty(
    { name: 'alert-senders', tables: ['alert', 'alertReceiver'], concerns, iterate },
    modules,
    signal,
  );
  await Promise.all([...senders.values()].map((sender) => sender[Symbol.asyncDispose]()));
}

interface JudgeModules
  extends Pick<SenderModules, 'write'>,
    Pick<ProblemContext, 'requests' | 'imageChecks'> {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
}

/** A longer time between two checks, as of a frozen daemon, shows nothing about a problem. */
const ELAPSED_MS_MAX = 15_000;

/** Turns the problems that one leader finds into alerts. */
class Judge {
  readonly #modules: JudgeModules;
  #sightings: Sightings;
  #leadingMs = 0;
  /** Monotonic. */
  #checkedAtMs: number;

  constructor(modules: JudgeModules) {
    this.#modules = modules;
    this.#sightings = inheritedSightings(modules.store.view(), modules.clock.wallMs());
    this.#checkedAtMs = modules.clock.monotonicMs();
  }

  /** Looks for problems once, and writes the alerts that change. */
  async check(): Promise<void> {
    const { store, write, requests, imageChecks, clock } = this.#modules;
    const [view, nowMs, atMs] = [store.view(), Math.floor(clock.wallMs()), clock.monotonicMs()];
    const problems = await findProblemsInSlices({ view, nowMs, requests, imageChecks }, clock);
    const elapsedMs = Math.min(atMs - this.#checkedAtMs, ELAPSED_MS_MAX);
    this.#checkedAtMs = atMs;
    this.#leadingMs += elapsedMs;
    const sightings = sightingsAfter(this.#sightings, {
      view,
      problems,
      elapsedMs,
      leadingMs: this.#leadingMs,
    });
    this.#sightings = sightings;
    await write((newest) => planAlerts({ view: newest, problems, sightings, nowMs }));
  }
}

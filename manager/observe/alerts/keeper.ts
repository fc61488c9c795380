import { Mutex } from '#proto/base/mutex.ts';
import { type DutyModules, runDuty } from '../../leader/duty.ts';
import { mayWriteTable } from '../../store/releases.ts';
import type { StoreEvent, StoreView } from '../../store/view.ts';
import { Sender, type SenderModules } from './delivery/sender.ts';
import { Judge, type JudgeModules } from './judge.ts';

export type AlertModules = Omit<SenderModules, 'write'> & Pick<JudgeModules, 'requests'> & DutyModules;

type Modules = AlertModules & Pick<SenderModules, 'write'>;

const CHECK_EVERY_MS = 5_000;

/**
 * Judges and sends alerts while this manager leads. Runs until the signal aborts. Until a receiver is added it neither
 * searches nor writes, so the state of a cluster without one stays readable for release 0.3.0.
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
  const { store, clock } = modules;
  let judge: Judge | undefined;
  const step = async (): Promise<number | undefined> => {
    judge = isInUse(store.view()) ? (judge ?? new Judge(modules)) : undefined;
    if (mayWriteTable('alert', store.view(), clock.wallMs())) await judge?.check();
    return judge && CHECK_EVERY_MS;
  };
  const concerns = ({ table }: StoreEvent): boolean =>
    !judge && (table === 'alertReceiver' || table === 'alertSilence');
  return runDuty({ name: 'alerts', concerns, retryMs: CHECK_EVERY_MS, step }, modules, signal);
}

function isInUse({ alerts, alertReceivers, alertSilences }: StoreView): boolean {
  return alerts.size + alertReceivers.size + alertSilences.size > 0;
}

/** Runs a sender for each receiver, so that one that hangs delays no other. */
async function keepSenders(modules: Modules, signal: AbortSignal): Promise<void> {
  const senders = new Map<string, Sender>();
  const step = async (): Promise<void> => {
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
  await runDuty({ name: 'alert-senders', tables: ['alert', 'alertReceiver'], step }, modules, signal);
  await Promise.all([...senders.values()].map((sender) => sender[Symbol.asyncDispose]()));
}

import { Mutex } from '#proto/base/mutex.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { mayWriteTable } from '../store/releases.ts';
import type { TableName } from '../store/schema.ts';
import type { Store, StoreView } from '../store/view.ts';
import { Sender, type SenderModules } from './delivery/sender.ts';
import { Judge, type JudgeModules } from './judge.ts';

export interface AlertModules extends Omit<SenderModules, 'write'>, Pick<JudgeModules, 'requests'> {
  readonly store: Pick<Store, 'view' | 'update' | 'subscribe' | 'readBarrier'>;
}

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

async function keepJudging(modules: Modules, signal: AbortSignal): Promise<void> {
  const { store, clock, log } = modules;
  const wake = new WakeSignal();
  using _subscription = onChange(modules, ['alertReceiver', 'alertSilence'], () => wake.up());
  let judge: Judge | undefined;
  while (!signal.aborted) {
    try {
      if (!isInUse(store.view())) {
        judge = undefined;
        await wake.wait(signal);
        continue;
      }
      // A new leader may not have applied all committed entries yet.
      if (judge === undefined) await store.readBarrier(signal);
      judge ??= new Judge(modules);
      if (mayWriteTable('alert', store.view(), clock.wallMs())) await judge.check();
    } catch (err) {
      if (err !== signal.reason) log.warn('cannot judge alerts, retrying', { err });
    }
    await clock.sleep(CHECK_EVERY_MS, signal).catch(() => undefined);
  }
}

function isInUse({ alerts, alertReceivers, alertSilences }: StoreView): boolean {
  return alerts.size + alertReceivers.size + alertSilences.size > 0;
}

/** Runs a sender for each receiver, so that one that hangs delays no other. */
async function keepSenders(modules: Modules, signal: AbortSignal): Promise<void> {
  const senders = new Map<string, Sender>();
  const wake = new WakeSignal();
  using _subscription = onChange(modules, ['alert', 'alertReceiver'], () => wake.up());
  while (!signal.aborted) {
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
    await wake.wait(signal).catch(() => undefined);
  }
  await Promise.all([...senders.values()].map((sender) => sender[Symbol.asyncDispose]()));
}

function onChange({ store }: Modules, tables: readonly TableName[], changed: () => void): Disposable {
  const unsubscribe = store.subscribe(({ events }) => {
    if (events.some(({ table }) => tables.includes(table))) changed();
  });
  return { [Symbol.dispose]: unsubscribe };
}

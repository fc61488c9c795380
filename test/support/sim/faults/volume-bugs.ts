import { VolumeGate } from '#agent/worker/volume-gate.ts';
import type { Draft, StoreView } from '#manager/store/view.ts';
import type { ConditionKind } from '#proto/base/conditions.ts';
import { Conditions } from '#proto/base/conditions.ts';
import { MemoryDisk } from '#test/support/volumes/memory-disk.ts';
import { SimKernel } from '../volumes/kernel.ts';
import { withPlan } from './cluster-bugs.ts';

/* Planted bugs about volumes. Each lasts until its result is disposed of. */

/** Nodes start tasks with whatever folder they have. */
export function withoutGate(): Disposable {
  return withMethod(VolumeGate.prototype, 'guard', (_context, controller) => controller);
}

/** Nodes report a task as ended as soon as they have sent it the stop signal. */
export function withHastyShutdown(): Disposable {
  const { guard } = VolumeGate.prototype;
  return withMethod(VolumeGate.prototype, 'guard', function (this: VolumeGate, context, controller) {
    let isSignalled = false;
    return guard.call(this, context, {
      ...controller,
      shutdown: async () => {
        isSignalled = true;
        void controller.shutdown(new AbortController().signal);
      },
      phase: () => (isSignalled ? 'ended' : controller.phase()),
    });
  });
}

/** The last copy of a move runs while tasks write: the leader does not see them, and the source does not see containers. */
export function withoutStopForMoves(): Disposable {
  const stack = new DisposableStack();
  stack.use(withMethod(MemoryDisk.prototype, 'containers', () => []));
  stack.use(withPlan('volume-operations', (view, context, correct) => correct(withoutTasks(view), context)));
  return stack;
}

/** The old task keeps its connections after its lease has ended. */
export function withoutFences(): Disposable {
  return withMethod(SimKernel.prototype, 'fence', () => undefined);
}

/** The next round fills the folder of the last good copy. */
export function withOneStandbyFolder(): Disposable {
  const { openStaging } = MemoryDisk.prototype;
  return withMethod(MemoryDisk.prototype, 'openStaging', async function (this: MemoryDisk, name, staging) {
    const paths = await openStaging.call(this, name, staging);
    this.files(paths.standbyPath)?.clear();
    return paths;
  });
}

/** Nodes keep a condition to themselves. */
export function withoutCondition(hidden: ConditionKind): Disposable {
  const { list } = Conditions.prototype;
  return withMethod(Conditions.prototype, 'list', function (this: Conditions) {
    return list.call(this).filter(({ kind }) => kind !== hidden);
  });
}

/** A loss is said to begin with the failover, and not with the copy. */
export function withShortLosses(): Disposable {
  return withPlan('volume-operations', (view, context, correct) => {
    const plan = correct(view, context);
    const changes = plan.changes.map((change) => {
      if (change.kind !== 'putVolume' || change.volume.losses === undefined) return change;
      const losses = change.volume.losses.map((loss) => ({ ...loss, fromMs: loss.atMs }));
      return { ...change, volume: { ...change.volume, losses } };
    });
    return { ...plan, changes };
  });
}

function withoutTasks(view: Draft): Draft {
  return replacing(
    view,
    'tasks',
    replacing(view.tasks, 'lazyByService', () => []),
  );
}

/** The leader takes every volume for one that may start empty when its node is lost. */
export function withoutWaitingForLostNodes(): Disposable {
  const labels = { 'shoal.volume.on-node-loss': 'empty', 'shoal.volume.on-node-loss.after': '0s' };
  return withPlan('volume-relocation', (view, context, correct) => {
    const get: StoreView['volumes']['get'] = (name) => {
      const volume = view.volumes.get(name);
      return volume && { ...volume, labels: { ...volume.labels, ...labels } };
    };
    return correct(replacing(view, 'volumes', replacing(view.volumes, 'get', get)), context);
  });
}

/** Returns an object that acts like `original`, except for one property. */
function replacing<T extends object, Key extends keyof T>(original: T, key: Key, value: T[Key]): T {
  return new Proxy({} as T, {
    get(_target, name) {
      const found: unknown = name === key ? value : original[name as keyof T];
      return typeof found === 'function' ? (found.bind(original) as unknown) : found;
    },
  });
}

function withMethod<T extends object, Key extends keyof T>(
  prototype: T,
  key: Key,
  method: T[Key],
): Disposable {
  const correct = prototype[key];
  prototype[key] = method;
  return {
    [Symbol.dispose]() {
      prototype[key] = correct;
    },
  };
}

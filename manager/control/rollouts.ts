import { ShoalError } from '#proto/base/errors.ts';
import { rebalancingRefusal } from '#scheduler/rebalance.ts';
import { withAllowedScale } from '../orchestrator/autoscale/allowed-scale.ts';
import { openCanaryOf, ServiceState } from '../orchestrator/service-state.ts';
import { requestedRollback } from '../orchestrator/updates/stable-revision.ts';
import type { Expectation } from '../store/changes.ts';
import { findService } from './lookup.ts';
import { retryOutOfSequence } from './retry.ts';
import type { RestoredSpec } from './revisions.ts';
import { checkReplicas } from './service-checks.ts';
import { checkClusterState, type ServicesModules, specUpdateChanges } from './services.ts';

/** Controls service updates: rolls back to earlier specs, promotes canaries and rebalances tasks. */
export class Rollouts {
  readonly #modules: Pick<ServicesModules, 'store' | 'mutex' | 'clock'>;

  constructor(modules: Pick<ServicesModules, 'store' | 'mutex' | 'clock'>) {
    this.#modules = modules;
  }

  /** Restores the previous spec. Throws FAILED_PRECONDITION if there is none, OUT_OF_SEQUENCE as in Services.update. */
  rollBack(ref: string, version: number): Promise<void> {
    const { store, mutex, clock } = this.#modules;
    return mutex.run(async () => {
      const view = store.view();
      const service = findService(view, ref);
      const { id, spec, previousSpec } = service;
      if (previousSpec === undefined)
        throw new ShoalError(
          'FAILED_PRECONDITION',
          `service ${spec.name} (${id}) does not have a previous spec`,
        );
      checkClusterState(store.view(), previousSpec, id);
      const update = {
        state: 'rollback_started',
        startedAtMs: Math.floor(clock.wallMs()),
        message: 'manually requested rollback',
        targetVersion: 0,
      } as const;
      const rollback = requestedRollback(new ServiceState(view, service), update);
      await store.update({
        expects: [{ table: 'service', id, version }],
        changes: [{ kind: 'rollBackService', serviceId: id, ...rollback }],
      });
    });
  }

  /** Spreads the running tasks of a service again. Throws FAILED_PRECONDITION if its tasks cannot be spread. */
  async rebalance(ref: string): Promise<void> {
    const { store } = this.#modules;
    const service = findService(store.view(), ref);
    const refusal = rebalancingRefusal(service);
    if (refusal !== undefined)
      throw new ShoalError('FAILED_PRECONDITION', `service ${service.spec.name}: ${refusal}`);
    await store.update({ changes: [{ kind: 'setRebalancing', serviceId: service.id, on: true }] });
  }

  /** Lets an update continue beyond its canaries. Throws FAILED_PRECONDITION if no update is in its canary phase. */
  async promote(ref: string): Promise<void> {
    const { store } = this.#modules;
    const service = findService(store.view(), ref);
    const { id, version, spec, update } = service;
    if (update === undefined || openCanaryOf(service) === undefined)
      throw new ShoalError(
        'FAILED_PRECONDITION',
        `service ${spec.name} has no canaries to promote: ${update?.message ?? 'it was never updated'}`,
      );
    await store.update({
      expects: [{ table: 'service', id, version }],
      changes: [{ kind: 'setUpdateStatus', serviceId: id, update: { ...update, promoted: true } }],
    });
  }

  /**
   * Restores earlier specs of several services in one transaction; each then rolls out as a normal update. Throws the errors
   * of Services.update; on an error nothing is changed.
   */
  async restore(targets: readonly RestoredSpec[]): Promise<void> {
    const { store, mutex } = this.#modules;
    const changes = targets.flatMap(({ service, spec }) =>
      specUpdateChanges(store.view(), service, withAllowedScale(spec, service.spec).spec),
    );
    const attempt = (): Promise<number> => {
      // The services may exchange ports, so each is checked against the others' new specs.
      const after = store.draft();
      for (const change of changes) after.apply(change);
      const expects = targets.flatMap(({ service: { id, version }, spec }): Expectation[] => {
        const used = checkClusterState(after, spec, id);
        checkReplicas(store.view().services.all(), spec, id);
        return [{ table: 'service', id, version }, ...used];
      });
      return store.update({ expects, changes });
    };
    await mutex.run(() => retryOutOfSequence(attempt));
  }
}

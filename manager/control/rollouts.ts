import { refused } from '#proto/base/errors.ts';
import type { Service, UpdateStatus } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { rebalancingRefusal } from '#scheduler/rebalance.ts';
import { withAllowedScale } from '../orchestrator/autoscale/allowed-scale.ts';
import { roomMarkOf } from '../orchestrator/rollout/room.ts';
import {
  isRevoked,
  rotatedVersionOf,
  secretAndConfigIdsOf,
  versionOf,
  withReferences,
} from '../orchestrator/secret-versions.ts';
import { openCanaryOf, ServiceState } from '../orchestrator/service-state.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import { requestedRollback } from '../orchestrator/updates/stable-revision.ts';
import type { Change, Expectation } from '../store/changes.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import type { StoreView } from '../store/view.ts';
import { findService } from './lookup.ts';
import { refuseOverwrittenChange } from './pending-deployments.ts';
import { revisionsOf } from './revisions.ts';
import { checkRoutes } from './routes/checks.ts';
import { checkReplicas } from './service-checks.ts';
import { checkClusterState, type ServicesModules, specUpdateChanges } from './services.ts';

type RolloutsModules = Pick<ServicesModules, 'store' | 'mutex' | 'clock' | 'numbering'>;

/** Controls service updates: rolls back to earlier specs, promotes canaries and rebalances tasks. */
export class Rollouts {
  readonly #modules: RolloutsModules;

  constructor(modules: RolloutsModules) {
    this.#modules = modules;
  }

  /**
   * Restores the previous spec. Throws FAILED_PRECONDITION if there is none or it was rolled back
   * itself, OUT_OF_SEQUENCE as in Services.update.
   */
  rollBack(ref: string, version: number): Promise<void> {
    const { store, mutex, numbering, clock } = this.#modules;
    return mutex.run(async () => {
      const view = store.view();
      const service = findService(view, ref);
      const { id, spec, previousSpec } = service;
      if (previousSpec === undefined)
        throw refused(`service ${spec.name} (${id}) does not have a previous spec`);
      refuseFailedSpec(view, service);
      refuseRevoked(view, service, previousSpec);
      refuseOverwrittenChange(view, service, previousSpec);
      checkClusterState(store.view(), previousSpec, id);
      checkRoutes(view, { written: [previousSpec], nowMs: clock.wallMs() });
      const rollback = requestedRollback(
        new ServiceState(view, service),
        this.#requested(service, previousSpec),
      );
      await numbering.write(
        { id, spec: previousSpec, isAlone: true },
        {
          expects: [{ table: 'service', id, version }],
          changes: [{ kind: 'rollBackService', serviceId: id, ...rollback }],
        },
      );
    });
  }

  /** Spreads the running tasks of a service again. Throws FAILED_PRECONDITION if its tasks cannot be spread. */
  async rebalance(ref: string): Promise<void> {
    const { store } = this.#modules;
    const service = findService(store.view(), ref);
    const refusal = rebalancingRefusal(service);
    if (refusal !== undefined) throw refused(`service ${service.spec.name}: ${refusal}`);
    await store.update({ changes: [{ kind: 'setRebalancing', serviceId: service.id, on: true }] });
  }

  /** Lets an update continue beyond its canaries. Throws FAILED_PRECONDITION if no update is in its canary phase. */
  async promote(ref: string): Promise<void> {
    const { store } = this.#modules;
    const service = findService(store.view(), ref);
    const { id, version, spec, update } = service;
    if (update === undefined || openCanaryOf(service) === undefined)
      throw refused(
        `service ${spec.name} has no canaries to promote: ${update?.message ?? 'it was never updated'}`,
      );
    await store.update({
      expects: [{ table: 'service', id, version }],
      changes: [{ kind: 'setUpdateStatus', serviceId: id, update: { ...update, promoted: true } }],
    });
  }

  /**
   * Restores an earlier spec of a service, which then rolls out as a normal update, or as a rollback if an update would wait
   * for dependencies. Throws the errors of Services.update; on an error nothing is changed.
   */
  async restore(service: Service, earlier: ServiceSpec): Promise<void> {
    const { store, mutex, numbering, clock } = this.#modules;
    const spec = withReferences(earlier, (each) => rotatedVersionOf(store.view(), each.id));
    refuseRevoked(store.view(), service, spec);
    const { id, version } = service;
    const scaled = withAllowedScale(spec, service.spec).spec;
    const changes = [
      ...specUpdateChanges(store.view(), service, scaled),
      ...this.#withoutWaiting(service, spec),
    ];
    const attempt = (): Promise<number> => {
      const view = store.view();
      refuseOverwrittenChange(view, service, spec);
      const after = store.draft();
      after.apply(...changes);
      const expects: Expectation[] = [
        { table: 'service', id, version },
        ...checkClusterState(after, spec, id),
      ];
      checkReplicas(view.services.all(), spec, id);
      checkRoutes(view, { written: [spec], nowMs: clock.wallMs() });
      return numbering.write({ id, spec, isAlone: true }, { expects, changes });
    };
    await mutex.run(() => retryOutOfSequence(attempt));
  }

  /** Returns the change that makes the update to a restored spec a rollback, which does not wait for dependencies. */
  #withoutWaiting(service: Service, spec: ServiceSpec): Change[] {
    if (settingsOf(spec).dependsOn === undefined || isJob(spec.mode)) return [];
    return [{ kind: 'annotateSpec', serviceId: service.id, update: this.#requested(service, spec) }];
  }

  #requested(service: Service, spec: ServiceSpec): UpdateStatus {
    const startedAtMs = Math.floor(this.#modules.clock.wallMs());
    return {
      state: 'rollback_started',
      startedAtMs,
      message: 'manually requested rollback',
      targetVersion: 0,
      ...roomMarkOf(new ServiceState(this.#modules.store.view(), service), spec),
    };
  }
}

/** After the leader has undone an update, the previous spec is the one that has failed. Swarm then has no previous spec. */
function refuseFailedSpec(view: StoreView, service: Service): void {
  const [previous, current] = revisionsOf(view, service).slice(-2);
  if (previous === undefined || current === undefined || previous.specVersion !== service.previousSpecVersion)
    return;
  const isOfOneDeployment = current.deployment !== undefined && current.deployment === previous.deployment;
  if (!current.isRollback && !(isOfOneDeployment && hasGoneBack(view, service, current.deployment))) return;
  const { name } = service.spec;
  throw refused(
    `service ${name} was rolled back already, and its previous spec, revision ${previous.number}, is the one that was undone: to choose a revision, run "shoal service history ${name}" and "shoal service rollback ${name} REVISION"`,
  );
}

/** Only another rotation ends a rotation: the old value may have leaked. */
function refuseRevoked(view: StoreView, { spec }: Service, restored: ServiceSpec): void {
  const present = secretAndConfigIdsOf(spec.task);
  const revoked = secretAndConfigIdsOf(restored.task)
    .flatMap((id) => view.secrets.get(id) ?? view.configs.get(id) ?? [])
    .find((version) => isRevoked(version.spec) && !present.includes(version.id));
  if (revoked !== undefined)
    throw refused(
      `service ${spec.name} cannot roll back to a value of ${versionOf(revoked.spec)} that was rotated. To restore other settings, run "shoal service history ${spec.name}" and "shoal service rollback ${spec.name} REVISION". To restore the value, rotate again`,
    );
}

function hasGoneBack({ deployments }: StoreView, service: Service, number: number | undefined): boolean {
  const stored = deployments.byStack(stackOf(service) ?? '').find((each) => each.number === number);
  return stored?.status.stage === 'going-back';
}

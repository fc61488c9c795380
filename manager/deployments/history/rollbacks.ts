import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { asWarning, type StackWarning } from '#proto/text/deployment-problems.ts';
import { type DeploymentSpec, OBSERVE_DEFAULT_MS } from '#proto/types/deployment.ts';
import { deriveId, newId, type ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { RegistryAuth, ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { addressShortages } from '../../allocator/shortages.ts';
import { versionsOfDeployment } from '../../control/routes/change.ts';
import { stackRouteProblems } from '../../control/routes/checks.ts';
import { checkClusterState, type ServicesModules } from '../../control/services.ts';
import { idsNamedByLabels } from '../../orchestrator/routes/files.ts';
import {
  isRevoked,
  rotatedVersionOf,
  secretAndConfigIdsOf,
  versionOf,
} from '../../orchestrator/secret-versions.ts';
import { leavingServices, servicesOfStack, stackOf } from '../../orchestrator/stacks.ts';
import { directoriesToWrite, volumeExpectations } from '../../orchestrator/volumes/directories.ts';
import type { Change, Expectation } from '../../store/changes.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { Draft, StoreView } from '../../store/view.ts';
import { newDeployment, refuseProblems } from '../control/deployments.ts';
import type { PreparedStack } from '../control/prepare.ts';
import { withNetworksRestored } from '../control/restored-networks.ts';
import { keptLabelText, withLabelsSetByHand } from '../control/set-by-hand.ts';
import { portReleases } from '../plan/conflicts.ts';
import { changesToBegin } from '../plan/controller.ts';
import { writesServices } from '../plan/members.ts';
import type { HistoryEntry } from './history.ts';
import { withNewestLogins } from './logins.ts';
import { releaseSpecsOf } from './release.ts';
import { rollbackTargetOf } from './rollback-target.ts';
import { wholeSpecOf } from './whole-spec.ts';

type StackRollbacksModules = Pick<ServicesModules, 'store' | 'mutex' | 'clock' | 'random'>;

/** A rollback that is not stored yet. */
interface PreparedRollback extends PreparedStack {
  readonly restores: number;
  readonly warnings: readonly StackWarning[];
  /** The versions of the objects that the restored specs use. */
  readonly expects: readonly Expectation[];
}

export interface StartedRollback extends Pick<PreparedRollback, 'restores' | 'warnings'> {
  /** The services that have got another spec. */
  readonly services: readonly ServiceId[];
  /** Absent if the stack already runs the restored deployment. */
  readonly deployment?: number;
}

/** The client's registry logins, by the name of the service. */
type Logins = ReadonlyMap<string, RegistryAuth>;

interface RollbackOpts {
  readonly accepted?: readonly string[];
  readonly number?: number | undefined;
  readonly requestId?: string | undefined;
  readonly logins?: Logins;
  /** Refuses the rollback by throwing. */
  readonly check?: (prepared: PreparedStack) => void;
}

/** Restores an earlier deployment of a stack. */
export class StackRollbacks {
  readonly #modules: StackRollbacksModules;

  constructor(modules: StackRollbacksModules) {
    this.#modules = modules;
  }

  /**
   * Returns what `start` would store now. Works on every manager. Throws the errors of `rollbackTargetOf`, and those of
   * Services.update if a spec is no longer possible.
   */
  prepare(stack: string, number?: number, logins?: Logins): PreparedRollback {
    const { store, clock, random } = this.#modules;
    const [view, nowMs] = [store.view(), clock.wallMs()];
    const target = rollbackTargetOf(view, stack, number);
    const specs = withNewestLogins(view, stack, releaseSpecsOf(view, stack, target), logins);
    const restored = withNetworksRestored(
      store.draft(),
      { stack, spec: restoringSpec(view, stack, { ...target, specs }) },
      { random, nowMs },
    );
    refuseProblems(stack, restored.problems);
    const prepared = { ...restored, restores: target.number };
    refuseRevoked(view, prepared);
    const expects = checkRestorable(store.draft(), prepared, nowMs).filter(({ table, id }) =>
      view[`${table}s`].get(id as never),
    );
    return { ...prepared, expects, warnings: warningsOf(view, prepared).map(asWarning) };
  }

  /**
   * Stores a rollback as a deployment that replaces the unfinished ones, and writes all specs in the same transaction. A request
   * that is repeated with the same id stores nothing. Throws as `prepare` does; on an error nothing is changed.
   */
  async start(stack: string, opts: RollbackOpts = {}): Promise<StartedRollback> {
    return await this.#modules.mutex.run(() => retryOutOfSequence(() => this.#deploy(stack, opts)));
  }

  async #deploy(
    stack: string,
    { number, requestId, logins, accepted, check }: RollbackOpts,
  ): Promise<StartedRollback> {
    const { store, clock, random } = this.#modules;
    const view = store.view();
    const id =
      requestId === undefined
        ? newId<'deployment'>(random)
        : deriveId<'deployment'>(`${stack}/rollback/${requestId}`);
    const earlier = view.deployments.get(id);
    if (earlier?.spec.restores !== undefined) {
      const services = earlier.status.changed.map(({ serviceId }) => serviceId);
      return { deployment: earlier.number, restores: earlier.spec.restores, services, warnings: [] };
    }
    const prepared = this.prepare(stack, number, logins);
    const { restores, warnings } = prepared;
    if (runsAlready(view, prepared)) return { restores, warnings, services: [] };
    check?.(prepared);
    const put = newDeployment(view, { ...prepared, accepted }, id, clock.wallMs());
    const draft = store.draft();
    draft.apply(...prepared.changes, put);
    const writes = changesToBegin(draft, stack, clock.wallMs());
    const expects = [
      ...prepared.expects,
      ...expectationsOf(view, stack),
      ...volumeExpectations(view, writes),
    ];
    await store.update({ expects, changes: [...prepared.changes, put, ...writes] });
    return { restores, warnings, deployment: put.deployment.number, services: writtenServices(writes) };
  }
}

/** Only a stored deployment tells which services the stack did not have, so after any other one later services stay. */
function restoringSpec(
  view: StoreView,
  stack: string,
  { number, specs, stored }: HistoryEntry,
): DeploymentSpec {
  const {
    networks = [],
    networkSpecs,
    secrets = [],
    configs = [],
    keepsOthers = true,
    inactive,
    observeMs = OBSERVE_DEFAULT_MS,
    gitCommit,
    imagesFrom,
    isConfined,
  } = (stored && wholeSpecOf(view, stored, specs)) ?? {};
  const ids = [...secrets, ...configs, ...specs.flatMap(({ task }) => secretAndConfigIdsOf(task))];
  const files = [...new Set(ids.map((id) => rotatedVersionOf(view, id)))];
  const ownIn = (table: StoreView['secrets']): typeof files =>
    files.filter((id) => {
      const object = table.get(id);
      return object?.spec.labels?.[STACK_LABEL] === stack;
    });
  return {
    ...withLabelsSetByHand(view, stack, specs, { readsFiles: false }),
    networks,
    ...(networkSpecs && { networkSpecs }),
    secrets: ownIn(view.secrets),
    configs: ownIn(view.configs),
    keepsOthers,
    ...(inactive && { inactive }),
    replaces: true,
    observeMs,
    restores: number,
    ...(gitCommit !== undefined && { gitCommit }),
    ...(imagesFrom !== undefined && { imagesFrom }),
    ...(isConfined && { isConfined }),
  };
}

type Restoring = PreparedStack & Pick<PreparedRollback, 'restores'>;

/** A revoked version is left only if the stack has since dropped its successor. */
function refuseRevoked(view: StoreView, { stack, spec, restores }: Restoring): void {
  const revoked = [...spec.secrets, ...spec.configs]
    .flatMap((id) => view.secrets.get(id) ?? view.configs.get(id) ?? [])
    .find((version) => isRevoked(version.spec));
  if (revoked !== undefined)
    throw refused(
      `stack ${stack} cannot roll back to deployment ${restores}: its value of ${versionOf(revoked.spec)} was rotated, and the new one is gone. Check out the old Compose file, and run "shoal deploy" with the new value`,
    );
}

/** Checks each spec against the others' restored specs, because services may exchange ports. Changes only `draft`. */
function checkRestorable(draft: Draft, prepared: Restoring, nowMs: number): Expectation[] {
  const { stack, spec, changes, restores } = prepared;
  const idOf = ({ name }: ServiceSpec): ServiceId => draft.services.byName(name)?.id ?? deriveId(name);
  const refusing = <Result>({ name }: Pick<ServiceSpec, 'name'>, check: () => Result): Result => {
    try {
      return check();
    } catch (cause) {
      if (!(cause instanceof ShoalError)) throw cause;
      const message = `stack ${stack} cannot roll back to deployment ${restores}: service ${name}: ${cause.message}. Nothing was changed`;
      throw new ShoalError(cause.code, message, { cause });
    }
  };
  for (const each of spec.services) refusing(each, () => checkSameService(draft, stack, each));
  const leaving = leavingServices(draft, prepared);
  const restored = spec.services.flatMap(({ name }) => draft.services.byName(name) ?? []);
  draft.apply(...changes);
  const problems = [
    ...stackRouteProblems(draft, prepared, nowMs),
    ...addressShortages(draft, spec.services, leaving),
  ];
  for (const { service, message } of problems)
    refusing({ name: service }, () => {
      throw invalid(message);
    });
  draft.apply(...portReleases([...leaving, ...restored], spec.services));
  draft.apply(
    ...leaving.map(
      ({ id, spec: own }): Change => ({
        kind: 'putService',
        service: { id, spec: { ...own, endpoint: {} } },
      }),
    ),
    ...spec.services.map((each): Change => ({ kind: 'putService', service: { id: idOf(each), spec: each } })),
  );
  return spec.services.flatMap((each) => refusing(each, () => checkClusterState(draft, each, idOf(each))));
}

/** A service may have been removed, and its name given to another one. */
function checkSameService({ services }: StoreView, stack: string, { name, mode }: ServiceSpec): void {
  const present = services.byName(name);
  if (present === undefined || (stackOf(present) === stack && present.spec.mode.kind === mode.kind)) return;
  throw new ShoalError(
    'CONFLICT',
    `it now has another mode or stack: remove it with "docker service rm ${name}"`,
  );
}

/** Returns the services of the stack that the restored deployment did not have. */
function laterServices(view: StoreView, { stack, spec }: PreparedStack): Service[] {
  const names = new Set(spec.services.map(({ name }) => name));
  return servicesOfStack(view, stack).filter((service) => !names.has(service.spec.name));
}

function warningsOf(view: StoreView, prepared: Restoring): string[] {
  const later = (prepared.spec.keepsOthers ? laterServices(view, prepared) : []).map(
    ({ spec: { name } }) =>
      `service ${name} was created after deployment ${prepared.restores}, and stays: "docker service rm ${name}" removes it`,
  );
  const kept = (prepared.spec.keptLabels ?? []).map(
    (each) => `service ${each.service}: ${keptLabelText(each)}`,
  );
  return [...later, ...kept];
}

/** Whether every service has its restored spec and runs it, and no deployment is about to change that. */
function runsAlready(view: StoreView, prepared: PreparedStack): boolean {
  const { stack, spec, changes } = prepared;
  const pending = [...changes, ...leavingServices(view, prepared), ...view.deployments.unfinishedOf(stack)];
  if (pending.length > 0 || writesServices(view, spec)) return false;
  return !restoresRouteFiles(view, spec) && directoriesToWrite(view, prepared).length === 0;
}

/** Routes find their secrets and configs by name, so other versions of these change no spec. */
function restoresRouteFiles(view: StoreView, spec: DeploymentSpec): boolean {
  const { secret, config } = versionsOfDeployment(view, spec);
  const replaced = [
    ...secret.map(({ name }) => view.secrets.byName(name)),
    ...config.map(({ name }) => view.configs.byName(name)),
  ];
  const named = new Set(idsNamedByLabels(view));
  return replaced.some((object) => object !== undefined && named.has(object.id));
}

function expectationsOf(view: StoreView, stack: string): Expectation[] {
  return [
    ...servicesOfStack(view, stack).map(
      ({ id, version }): Expectation => ({ table: 'service', id, version }),
    ),
    ...view.deployments
      .unfinishedOf(stack)
      .map(({ id, version }): Expectation => ({ table: 'deployment', id, version })),
  ];
}

function writtenServices(changes: readonly Change[]): ServiceId[] {
  return [...new Set(changes.flatMap((change) => (change.kind === 'putService' ? change.service.id : [])))];
}

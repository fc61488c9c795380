import type { StackProblem } from '#proto/api/stacks.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { type Deployment, type DeploymentId, firstStatus } from '#proto/types/deployment.ts';
import { deriveId, newId } from '#proto/types/ids.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import { refuseStaleStack } from '../../control/planned-on.ts';
import { withImageVolumes } from '../../control/preparation/image-volumes.ts';
import { nextDeploymentNumber } from '../../control/revisions.ts';
import type { ServicesModules, ServicesOpts } from '../../control/services.ts';
import { secretAndConfigIdsOf } from '../../orchestrator/secret-versions.ts';
import type { Change, Expectation } from '../../store/changes.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { StoreView } from '../../store/view.ts';
import { type Removal, removalChanges, removalOf } from '../removal/objects.ts';
import { type Lookup, withPinnedImages } from './images.ts';
import { overtakenProblems } from './overtaken.ts';
import { expiryChangeOf, type PreparedStack, prepareStack } from './prepare.ts';
import type { StackRequest } from './request.ts';

/** The deployment in progress, and those that wait for it. */
const UNFINISHED_MAX = 10;

/** Checks, stores and aborts the deployments of stacks. The leader's controller carries them out. */
export class Deployments {
  readonly #opts: ServicesOpts;
  readonly #modules: ServicesModules;

  constructor(opts: ServicesOpts, modules: ServicesModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  /** Returns the request with pinned images and their volumes, which can take seconds. Works on every manager. */
  async pinImages(request: StackRequest, lookup: Lookup): Promise<StackRequest> {
    if (!this.#opts.pinImages) return request;
    const pinned = await withPinnedImages(this.#modules.store.view(), request, this.#modules, lookup);
    return await withImageVolumes(this.#modules.store.view(), pinned, this.#modules, lookup.signal);
  }

  /** Returns what `submit` would store now, or its problems. Works on every manager. */
  prepare(request: StackRequest): PreparedStack {
    const { store, random, clock } = this.#modules;
    return prepareStack(store.draft(), request, { random, nowMs: clock.wallMs() });
  }

  /** Returns the deployment that an earlier request with the same id has stored. */
  repeated(request: StackRequest): Deployment | undefined {
    const id = idOf(request);
    return id && this.#modules.store.view().deployments.get(id);
  }

  /**
   * Stores a deployment together with its new networks, secrets and configs, and returns its number. Throws INVALID_ARGUMENT
   * with all problems, CONFLICT if the plan is stale or too many wait, and the errors of Store.update. On an error nothing is stored.
   */
  submit(request: StackRequest): Promise<number> {
    const { store, mutex, random, clock } = this.#modules;
    const attempt = async (): Promise<number> => {
      const earlier = this.repeated(request);
      if (earlier !== undefined) return earlier.number;
      const view = store.view();
      const prepared = this.prepare(request);
      refuseProblems(prepared.stack, prepared.problems);
      const { stack, baseline } = request;
      refuseProblems(stack, overtakenProblems(view, prepared, baseline));
      refuseStaleStack(view, stack, request.plannedOn);
      const spec = { ...prepared.spec, ...(baseline && { startedAtMs: baseline.StartedAt }) };
      const put = newDeployment(view, { ...prepared, spec }, idOf(request) ?? newId(random), clock.wallMs());
      await store.update({ expects: expectationsOf(view, prepared), changes: [...prepared.changes, put] });
      return put.deployment.number;
    };
    return mutex.run(() => retryOutOfSequence(attempt));
  }

  /** Renews or removes the expiry of a stack that already runs as requested. */
  renew(request: StackRequest): Promise<void> {
    const { store, mutex } = this.#modules;
    const attempt = async (): Promise<void> => {
      const expects = [rowExpectationOf(store.view(), request.stack)];
      const prepared = this.prepare(request);
      refuseProblems(prepared.stack, prepared.problems);
      const change = expiryChangeOf(prepared);
      if (change !== undefined) await store.update({ expects, changes: [change] });
    };
    return mutex.run(() => retryOutOfSequence(attempt));
  }

  /** Removes a stack in one transaction, and returns what went. The leader then deletes the volumes. */
  remove(stack: string, withVolumes: boolean, plannedOn?: string | null): Promise<Removal> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const view = store.view();
      const removal = removalOf(view, stack, withVolumes);
      // A repeated request finds no services.
      if (removal.services.length > 0) refuseStaleStack(view, stack, plannedOn);
      const changes = removalChanges(view, removal);
      if (changes.length > 0) await store.update({ changes });
      return removal;
    });
  }

  /**
   * Makes the unfinished deployments of a stack go back, or only the one with this number. Returns their numbers. Throws
   * FAILED_PRECONDITION if there is none.
   */
  abort(stack: string, number?: number): Promise<number[]> {
    const { store } = this.#modules;
    return retryOutOfSequence(async () => {
      const chosen = store
        .view()
        .deployments.unfinishedOf(stack)
        .filter((each) => each.number === (number ?? each.number));
      if (chosen.length === 0) {
        const which = number === undefined ? 'deployment' : `deployment ${number}`;
        throw refused(
          `stack ${stack} has no unfinished ${which}: to undo a finished one, run "shoal stack rollback ${stack}"`,
        );
      }
      await store.update({
        expects: chosen.map(({ id, version }) => ({ table: 'deployment', id, version })),
        changes: chosen.map(({ id, status }) => ({
          kind: 'setDeploymentStatus',
          deploymentId: id,
          status: { ...status, abortRequested: true },
        })),
      });
      return chosen.map((each) => each.number);
    });
  }
}

/** The id follows from that of the request, so that a new leader recognizes a repeated request, too. */
function idOf({ stack, requestId }: StackRequest): DeploymentId | undefined {
  return requestId === undefined ? undefined : deriveId(`${stack}/${requestId}`);
}

/** Throws INVALID_ARGUMENT with one line for each problem, if there is any. */
export function refuseProblems(stack: string, problems: readonly StackProblem[] = []): void {
  if (problems.length === 0) return;
  const lines = problems.map((problem) => `  ${formatProblem(problem)}`);
  throw invalid([`stack ${stack} cannot be deployed; nothing was changed:`, ...lines].join('\n'));
}

/** Returns the change that stores the next deployment of a stack. Throws CONFLICT if it would wait behind too many others. */
export function newDeployment(
  view: StoreView,
  { stack, spec, accepted = [] }: Pick<PreparedStack, 'stack' | 'spec' | 'accepted'>,
  id: DeploymentId,
  nowMs: number,
): Extract<Change, { kind: 'putDeployment' }> {
  const { length } = view.deployments.unfinishedOf(stack);
  // A deployment that replaces the others soon empties the queue, so it may exceed the limit.
  if (length >= (spec.replaces ? 2 * UNFINISHED_MAX : UNFINISHED_MAX))
    throw new ShoalError(
      'CONFLICT',
      `stack ${stack} has ${length} unfinished deployments: wait for them, replace them, or run "shoal stack abort ${stack}"`,
    );
  const number = nextDeploymentNumber(view, stack);
  const keptStarts = accepted.filter((each) => each.startsWith(acceptanceOf('unfinished-start', '')));
  const status = { ...firstStatus(nowMs), ...(keptStarts.length > 0 && { keptStarts }) };
  return { kind: 'putDeployment', deployment: { id, stack, number, spec, status } };
}

/** Returns the versions of the stored networks, secrets and configs that a deployment uses. */
function expectationsOf(view: StoreView, { stack, spec }: PreparedStack): Expectation[] {
  const tasks = spec.services.map(({ task }) => task);
  const networks = new Set([...spec.networks, ...tasks.flatMap(networkIdsOf)]);
  const files = new Set([...spec.secrets, ...spec.configs, ...tasks.flatMap(secretAndConfigIdsOf)]);
  const expecting = (table: Expectation['table'], row?: { id: string; version: number }): Expectation[] =>
    row === undefined ? [] : [{ table, id: row.id, version: row.version }];
  return [
    rowExpectationOf(view, stack),
    ...[...networks].flatMap((id) => expecting('network', view.networks.get(id))),
    ...[...files].flatMap((id) => [
      ...expecting('secret', view.secrets.get(id)),
      ...expecting('config', view.configs.get(id)),
    ]),
  ];
}

function rowExpectationOf({ stacks }: StoreView, id: string): Expectation {
  return { table: 'stack', id, version: stacks.get(id)?.version ?? 0 };
}

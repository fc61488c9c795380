import type { Clock } from '#proto/base/clock.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { servicesOfStack, stackOf } from '../orchestrator/stacks.ts';
import { directoryChanges, volumeExpectations } from '../orchestrator/volumes/directories.ts';
import type { Change, Update } from '../store/changes.ts';
import type { Store, StoreView } from '../store/view.ts';
import { nextDeploymentNumber } from './revisions.ts';

/** The writes of one `docker stack deploy` so far. */
interface Run {
  /** Names of the services, changed or not. */
  readonly written: ReadonlySet<string>;
  readonly lastAtMs: number;
  /** Absent until a service has changed. */
  readonly number: number | undefined;
}

/** A client's request that sets the spec of one service. */
interface SpecRequest {
  readonly id: ServiceId;
  readonly spec: ServiceSpec;
  /** The client is known to write no other service with it. */
  readonly isAlone?: boolean;
  /** It is alone, too, unless it continues a run: `docker service scale` sends the same request as `docker stack deploy`. */
  readonly isScaling?: boolean;
}

/** Longest pause between two writes of one run. The client looks up an image before each write. */
const PAUSE_MS_MAX = 60_000;
/** The same after the run has written all existing services, when it can only go on with a new one. */
const LAST_PAUSE_MS_MAX = 5_000;

/**
 * Groups the writes of single services into deployments of their stack. The store derives numbers from the changed specs
 * alone, and so joins or splits deployments that follow each other closely. The leader also sees the writes without a change,
 * and corrects the number where it differs. A new leader begins a new deployment.
 */
export class DeploymentNumbering {
  readonly #store: Pick<Store, 'view' | 'draft' | 'update'>;
  readonly #clock: Pick<Clock, 'wallMs'>;
  /** By stack. */
  readonly #runs: Map<string, Run>;

  constructor(
    modules: { store: Pick<Store, 'view' | 'draft' | 'update'>; clock: Pick<Clock, 'wallMs'> },
    runs = new Map<string, Run>(),
  ) {
    this.#runs = runs;
    this.#store = modules.store;
    this.#clock = modules.clock;
  }

  /** Returns a numbering that continues the same runs, and writes to the store of one request. */
  through(store: Pick<Store, 'view' | 'draft' | 'update'>): DeploymentNumbering {
    return new DeploymentNumbering({ store, clock: this.#clock }, this.#runs);
  }

  /** Writes the changes of a request, as Store.update does, with the number of its deployment. */
  async write(request: SpecRequest, update: Update): Promise<number> {
    const { id, spec, isAlone, isScaling } = request;
    const stack = stackOf({ spec });
    if (stack === undefined) return await this.#store.update(update);
    const view = this.#store.view();
    const next = nextDeploymentNumber(view, stack);
    const run = isAlone ? undefined : this.#continuedRun(view, stack, spec.name, next);
    const present = view.services.get(id);
    // A job that runs again with the same spec gets a new revision, which stands for the old one.
    const isSame = present !== undefined && sameValue(present.spec, spec);
    const number = isSame ? view.revision(id, present.specVersion)?.deployment : (run?.number ?? next);
    // The request is a deployment, so it also sets the version of the directories whose files it changes.
    const ofFiles = present ? directoryChanges(view, present.spec, spec) : [];
    const changes = [...update.changes, ...this.#correction(id, number, update.changes), ...ofFiles];
    const expects = [...(update.expects ?? []), ...volumeExpectations(view, ofFiles)];
    const version = await this.#store.update({ ...update, expects, changes });
    this.#runs.delete(stack);
    if (!isAlone && (run !== undefined || !isScaling))
      this.#record(stack, new Set(run?.written).add(spec.name), isSame ? run?.number : number);
    return version;
  }

  #continuedRun(view: StoreView, stack: string, name: string, next: number): Run | undefined {
    const run = this.#runs.get(stack);
    if (run === undefined || run.written.has(name) || (run.number ?? next - 1) !== next - 1) return undefined;
    const isComplete = servicesOfStack(view, stack).every(({ spec }) => run.written.has(spec.name));
    const pauseMs = this.#clock.wallMs() - run.lastAtMs;
    return pauseMs <= (isComplete ? LAST_PAUSE_MS_MAX : PAUSE_MS_MAX) ? run : undefined;
  }

  /** Returns no change if the store derives the same number. */
  #correction(serviceId: ServiceId, deployment: number | undefined, changes: readonly Change[]): Change[] {
    const draft = this.#store.draft();
    if (deployment === undefined) return [];
    draft.apply(...changes);
    const derived = draft.revision(serviceId, draft.services.get(serviceId)?.specVersion ?? 0)?.deployment;
    return derived === undefined || derived === deployment
      ? []
      : [{ kind: 'annotateSpec', serviceId, deployment }];
  }

  #record(stack: string, written: ReadonlySet<string>, number: number | undefined): void {
    const lastAtMs = this.#clock.wallMs();
    for (const [name, run] of this.#runs) if (lastAtMs - run.lastAtMs > PAUSE_MS_MAX) this.#runs.delete(name);
    this.#runs.set(stack, { written, lastAtMs, number });
  }
}

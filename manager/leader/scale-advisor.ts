import type { Clock } from '#proto/base/clock.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { TaskLoad } from '#proto/types/load.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { type Recommendation, recommend, stabilised } from '../orchestrator/autoscale/recommend.ts';
import { type Autoscaling, autoscalingOf } from '../orchestrator/autoscale/settings.ts';
import type { Observations, ScaleAdvice } from '../orchestrator/controller.ts';
import type { Store } from '../store/view.ts';
import type { Duty } from './duty.ts';
import type { LeaderInput } from './loop.ts';

export interface ScaleAdvisorModules {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  /** Returns the measured load of a task; undefined if there is no measurement. */
  readonly loads: { of(task: Task): TaskLoad | undefined };
}

interface DatedRecommendation extends Recommendation {
  readonly atMs: number;
}

/** The same interval as the Kubernetes autoscaler uses. Nodes measure every 10 s. */
const EVERY_MS = 15_000;
/** Tasks younger than this are not measured: their load comes from starting, not from requests. */
const WARM_UP_MS = 30_000;

type Services = ReadonlySet<ServiceId>;

/**
 * Recommends the number of tasks for each autoscaled service, and keeps the recommendations of the stabilisation window. A
 * new leader counts the present number of tasks as a recommendation, so that it does not scale in too early.
 */
export class ScaleAdvisor implements LeaderInput, Duty {
  readonly name = 'scale-advice';
  readonly #modules: ScaleAdvisorModules;
  readonly #histories = new Map<ServiceId, DatedRecommendation[]>();
  readonly #advice = new Map<ServiceId, ScaleAdvice>();
  readonly #listeners = new Set<(services: Services) => void>();

  constructor(modules: ScaleAdvisorModules) {
    this.#modules = modules;
  }

  observations(): Pick<Required<Observations>, 'scaleAdvice'> {
    return { scaleAdvice: this.#advice };
  }

  /** Calls `changed` with the services that need another number of tasks. */
  subscribe(changed: (services: Services) => void): () => void {
    this.#listeners.add(changed);
    return () => void this.#listeners.delete(changed);
  }

  /** Returns the time until the next iteration. */
  iterate(): number {
    const due = new Set<ServiceId>();
    const followed = new Set<ServiceId>();
    for (const service of this.#modules.store.view().services.all()) {
      const autoscaling = autoscalingOf(service.spec);
      if (autoscaling === undefined || service.pendingDelete || service.asleep) continue;
      followed.add(service.id);
      if (this.#advise(service, autoscaling)) due.add(service.id);
    }
    for (const id of this.#histories.keys()) if (!followed.has(id)) this.#forget(id);
    if (due.size > 0) for (const changed of [...this.#listeners]) changed(due);
    return EVERY_MS;
  }

  /** Returns whether the service needs another number of tasks. */
  #advise({ id, spec }: Service, autoscaling: Autoscaling): boolean {
    const current = spec.mode.kind === 'replicated' ? spec.mode.replicas : 0;
    if (current === 0) return this.#forget(id);
    const { clock } = this.#modules;
    const atMs = clock.monotonicMs();
    const newest = recommend(autoscaling, current, this.#measured(id, clock.wallMs()));
    const before = this.#histories.get(id) ?? [];
    const history = before.filter((each) => atMs - each.atMs < autoscaling.stabilisationMs);
    const known = this.#advice.get(id);
    // On the first run and after manual scaling, record the current replica count as a recommendation, so that the
    // stabilisation window applies to it.
    if (known?.replicas !== current && known?.current !== current)
      history.push({ atMs, replicas: current, reason: '' });
    history.push({ atMs, ...newest });
    this.#histories.set(id, history);
    const advice = { current, ...stabilised(newest, history, current) };
    this.#advice.set(id, advice);
    return advice.replicas !== current;
  }

  #measured(id: ServiceId, nowMs: number): TaskLoad[] {
    const { store, loads } = this.#modules;
    const tasks = store
      .view()
      .tasks.byService(id)
      .filter((task) => isWarm(task, nowMs));
    return tasks.flatMap((task) => loads.of(task) ?? []);
  }

  #forget(id: ServiceId): false {
    this.#histories.delete(id);
    this.#advice.delete(id);
    return false;
  }
}

/**
 * Whether a task has run for `WARM_UP_MS`. Uses the row's last update as its start, as status times are by the node's clock.
 */
function isWarm(task: Task, nowMs: number): boolean {
  const isRunning = task.status.state === TaskState.Running && !isAskedToStop(task);
  return isRunning && nowMs - task.updatedAtMs >= WARM_UP_MS;
}

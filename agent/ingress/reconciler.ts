import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import { ConditionKind, type ConditionReporter } from '#proto/base/conditions.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { IngressState } from '#proto/types/ingress/state.ts';
import { needsReload, withServersOf } from './changes.ts';
import { Haproxy, type HaproxyOpts } from './haproxy.ts';
import { MemoryBound } from './memory-bound.ts';
import { capacityOf } from './plan/capacity.ts';
import type { IngressPlan } from './plan/ingress-plan.ts';
import { type HaproxyProgram, hasReplacedLibrary, ProgramChoice, requireUsable } from './program.ts';
import { Rejections } from './rejections.ts';
import { StreamEnds } from './stream-ends.ts';
import type { Worker } from './worker.ts';

export interface ReconcilerModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly conditions: ConditionReporter;
  /** Returns the paths of the installed programs haproxy, the preferred one first. */
  readonly findPrograms: () => readonly string[];
  /** Returns the size of the node. */
  readonly memoryBytes: () => number;
  /** Lets clients through the machine's firewalls to these ports alone. */
  readonly openPorts?: (ports: readonly number[]) => Promise<void>;
  readonly plan: (state: IngressState, previous: IngressPlan | undefined) => IngressPlan;
}

/** A pass finds a worker that hangs, a new package of HAProxy or a library, and that a port has become free. */
const PASS_EVERY_MS = 2_000;

/** Makes HAProxy serve the newest state: by commands if they suffice, else by a reload. */
export class IngressReconciler implements AsyncDisposable {
  readonly haproxy: Haproxy;
  readonly #modules: ReconcilerModules;
  readonly #rejections: Rejections;
  readonly #pace: LoadPace;
  readonly #streamEnds: StreamEnds;
  readonly #bound: MemoryBound;
  readonly #programs: ProgramChoice;
  readonly #passes = new Coalescer(() => this.#pass());
  readonly #changed = new WakeSignal();
  readonly #stopping = new AbortController();
  #wanted: IngressState | undefined;
  /** What the last complete pass has left. */
  #served: { readonly state: IngressState; readonly worker: Worker } | undefined;
  /** The plan of the last known worker. Routes keep the names of their backends even if that worker is lost. */
  #previous: IngressPlan | undefined;
  #hasFailed = false;
  #cancelPass: () => void = () => undefined;

  constructor(opts: HaproxyOpts, modules: ReconcilerModules) {
    this.#modules = modules;
    this.#rejections = new Rejections(modules);
    this.#pace = new LoadPace(modules.clock);
    this.haproxy = new Haproxy(opts, { ...modules, onWorkerLost: () => this.#passLater(0) });
    this.#bound = new MemoryBound({ ...modules, master: this.haproxy.master });
    this.#programs = new ProgramChoice(modules);
    this.#streamEnds = new StreamEnds(this.haproxy.master, modules.clock);
  }

  /**
   * Resolves when no worker sends new requests to a task that the state lacks. If HAProxy cannot serve the state, that is
   * reported as a condition and tried again.
   */
  apply(state: IngressState): Promise<void> {
    this.#wanted = state;
    this.#changed.up();
    return this.#passes.run();
  }

  /** HAProxy continues. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('stopping'));
    await this.#passes.idle();
    this.#cancelPass();
    this.#bound[Symbol.dispose]();
    this.#streamEnds[Symbol.dispose]();
    this.haproxy[Symbol.dispose]();
    this.#rejections[Symbol.dispose]();
    this.#modules.conditions.clear(ConditionKind.IngressDown);
  }

  async #pass(): Promise<void> {
    const { conditions } = this.#modules;
    const { signal } = this.#stopping;
    if (this.#wanted === undefined || signal.aborted) return;
    this.#passLater(PASS_EVERY_MS);
    try {
      const { settings, routes } = this.#wanted;
      await this.#converge(this.#wanted, signal).finally(() =>
        this.#bound.update(this.haproxy.worker, capacityOf(settings, this.#modules.memoryBytes())),
      );
      this.#streamEnds.update(routes);
      await this.#modules.openPorts?.([settings.httpPort, settings.httpsPort]);
      this.#hasFailed = false;
      conditions.clear(ConditionKind.IngressDown);
    } catch (error) {
      this.#passLater(this.#hasFailed ? PASS_EVERY_MS : 0);
      this.#hasFailed = true;
      if (!this.#stopping.signal.aborted) conditions.set(ConditionKind.IngressDown, messageOf(error));
    }
  }

  #passLater(ms: number): void {
    this.#cancelPass();
    if (!this.#stopping.signal.aborted)
      this.#cancelPass = this.#modules.clock.timer(ms, () => void this.#passes.run());
  }

  async #converge(state: IngressState, signal: AbortSignal): Promise<void> {
    const worker = await this.haproxy.findWorker(signal);
    this.#previous = worker?.loaded?.plan ?? this.#previous;
    this.haproxy.maybeTruncateLog();
    if (worker === undefined) {
      // Another program may have the ports now, and the firewalls must not let clients through to it.
      await this.#modules.openPorts?.([]);
      return await this.#load(state, undefined, signal);
    }
    void worker.wakeLog();
    if (!this.#rejections.areOutdated(state) && (await this.#tryCommands(state, worker))) return;
    const following = new AbortController();
    const followed = this.#followTasks(worker, following.signal);
    const stopFollowing = (): Promise<void> => {
      following.abort();
      return followed;
    };
    try {
      await this.#pace.gather(signal);
      await this.#load(this.#wanted ?? state, worker, signal);
    } catch (error) {
      await stopFollowing();
      // After an abort, the master may still be reading the files.
      if (!signal.aborted) worker.save();
      throw error;
    }
    await stopFollowing();
  }

  /** Returns false if the state needs a reload. */
  async #tryCommands(state: IngressState, worker: Worker): Promise<boolean> {
    const { loaded } = worker;
    const program = (await this.#programs.choose(this.#stopping.signal)) ?? loaded?.program;
    if (loaded === undefined || !runsProgram(worker, program)) return false;
    if (this.#served?.state === state && this.#served.worker === worker) return true;
    this.#served = undefined;
    try {
      const plan = this.#planOf(state);
      if (needsReload(loaded.plan, plan)) return false;
      await worker.changeRouting(plan);
      const isComplete = await worker.changeCertificates(plan, (refused) =>
        this.#rejections.addCertificate(refused),
      );
      if (isComplete) this.#served = { state, worker };
      else this.#passLater(0);
    } catch (error) {
      this.#modules.log.warn('cannot change the running haproxy, reloading it', { err: messageOf(error) });
      return false;
    }
    worker.save();
    this.#rejections.report(state);
    return true;
  }

  async #load(state: IngressState, worker: Worker | undefined, signal: AbortSignal): Promise<void> {
    this.#served = undefined;
    const program = await requireUsable(await this.#programs.choose(signal), signal);
    this.haproxy.requirePorts([state.settings.httpPort, state.settings.httpsPort]);
    await this.#pace.run(() => this.#checkAndLoad(state, worker, program));
  }

  async #checkAndLoad(
    state: IngressState,
    worker: Worker | undefined,
    program: HaproxyProgram,
  ): Promise<void> {
    const isSameProgram = worker !== undefined && runsProgram(worker, program);
    // A load can fail on parts that pass their checks separately. The next check then has all of them.
    const verified = isSameProgram && !this.#hasFailed ? this.#previous : undefined;
    await this.#rejections.check(state, verified, (some) => this.#check(some, program));
    const plan = this.#planOf(state);
    // Without its rejected parts, the state may need no reload.
    if (isSameProgram && worker.loaded !== undefined && !needsReload(worker.loaded.plan, plan))
      return this.#passLater(0);
    await this.haproxy.load({ plan, program }, this.#stopping.signal, this.#bound.headroom);
    this.#rejections.report(state);
  }

  /** A state that cannot be planned counts as rejected, too. */
  async #check(state: IngressState, program: HaproxyProgram): Promise<string | undefined> {
    let plan: IngressPlan;
    try {
      plan = this.#modules.plan(state, this.#previous);
    } catch (error) {
      return messageOf(error);
    }
    return await this.haproxy.check({ plan, program }, this.#stopping.signal);
  }

  /** Applies changes of tasks to a worker that waits for its reload. They are acknowledged once its successor has them, too. */
  async #followTasks(worker: Worker, signal: AbortSignal): Promise<void> {
    try {
      while (worker.loaded !== undefined && this.#wanted !== undefined) {
        const running = worker.loaded.plan;
        await worker.changeRouting(withServersOf(running, this.#planOf(this.#wanted)));
        await this.#changed.wait(signal);
      }
    } catch {
      // The reload has ended, or has replaced the worker, which then refuses changes of servers.
    }
  }

  #planOf(state: IngressState): IngressPlan {
    return this.#modules.plan(this.#rejections.accepted(state, this.#previous), this.#previous);
  }
}

function runsProgram({ pid, loaded }: Worker, program: HaproxyProgram | undefined): boolean {
  return program?.stamp === loaded?.program.stamp && !hasReplacedLibrary(pid);
}

/** The pause after a load, in which changes gather for the next one. */
const GATHER_MS = 300;
/** A failed load may take seconds and pause HAProxy's ports, so the time until the next one doubles up to this limit. */
const RETRY_MS_MAX = 30_000;
const RETRY_MS_FIRST = 500;

/** Spaces the starts and reloads of HAProxy. */
export class LoadPace {
  readonly #clock: Clock;
  #endedAtMs = Number.NEGATIVE_INFINITY;
  #failure: { readonly error: unknown; readonly pauseMs: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  gather(signal: AbortSignal): Promise<void> {
    return this.#clock.sleep(Math.max(0, GATHER_MS - this.#sinceMs()), signal);
  }

  /** Runs `load`. Soon after a failure, throws that failure instead. */
  async run(load: () => Promise<void>): Promise<void> {
    if (this.#failure !== undefined && this.#sinceMs() < this.#failure.pauseMs) throw this.#failure.error;
    try {
      await load();
      this.#failure = undefined;
    } catch (error) {
      const pauseMs = this.#failure === undefined ? RETRY_MS_FIRST : this.#failure.pauseMs * 2;
      this.#failure = { error, pauseMs: Math.min(pauseMs, RETRY_MS_MAX) };
      throw error;
    } finally {
      this.#endedAtMs = this.#clock.monotonicMs();
    }
  }

  #sinceMs(): number {
    return this.#clock.monotonicMs() - this.#endedAtMs;
  }
}

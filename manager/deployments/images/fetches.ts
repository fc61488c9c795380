import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { registryAuth } from '#proto/convert/container-spec.ts';
import type { FetchImageReply } from '#proto/gen/shoal.ts';
import type { Deployment, DeploymentId } from '#proto/types/deployment.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { LeaderInput } from '../../leader/loop.ts';
import type { ImageFetch, ImageOnNode, Observations } from '../../orchestrator/controller.ts';
import type { Store } from '../../store/view.ts';
import { type FetchTarget, fetchTargets } from '../plan/images/fetch-targets.ts';
import { NodeCalls, type NodeCallsModules, shownCause } from './node-calls.ts';

/** Time limit of the stage `fetching`: enough for 10 GB at 50 Mbit/s. */
const FETCH_MS_MAX = 30 * 60_000;
/** A leader that takes over near the time limit has at least this long to ask the nodes again. */
const TAKEOVER_MS = 60_000;
/** Calls in progress for one deployment. */
const CALLS_MAX = 128;
/** Attempts after failures that may pass, such as a registry that does not answer. */
const ATTEMPTS_MAX = 3;
const BACKOFF = { firstMs: 1_000, maxMs: 4_000 };

export interface ImageFetchesModules extends NodeCallsModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  /** Returns what the tasks on each node use. Called only before a pass, when the counters are complete. */
  readonly usage: () => CountedNodes;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/**
 * Has the nodes fetch the images of the deployments in the stage `fetching`. Its state is in memory only: the next leader
 * asks again, and a node that has an image answers at once.
 */
export class ImageFetches implements LeaderInput {
  readonly #modules: ImageFetchesModules;
  readonly #calls: NodeCalls;
  readonly #fetches = new Map<DeploymentId, DeploymentFetch>();
  #onEnd = (): void => undefined;

  constructor(modules: ImageFetchesModules) {
    this.#modules = modules;
    this.#calls = new NodeCalls(modules);
  }

  /** Also begins and ends fetches: every change of a deployment causes a pass, and so a call of this method. */
  observations(): Pick<Required<Observations>, 'imageFetches'> {
    const view = this.#modules.store.view();
    const fetching = [...view.deployments.unfinished.all()].filter(
      ({ status }) => status.stage === 'fetching',
    );
    this.#endAllBut(fetching);
    for (const deployment of fetching) if (!this.#fetches.has(deployment.id)) this.#begin(deployment);
    return { imageFetches: { get: (id) => this.#fetches.get(id)?.state() } };
  }

  /** Calls `changed` when a fetch has ended. The end of the subscription ends all fetches. */
  subscribe(changed: (affected: 'deployments') => void): () => void {
    this.#onEnd = () => changed('deployments');
    const unsubscribe = this.#modules.store.subscribe((batch) => this.#calls.record(batch));
    return () => {
      unsubscribe();
      this.#endAllBut([]);
    };
  }

  #begin(deployment: Deployment): void {
    const { clock } = this.#modules;
    const fetch = new DeploymentFetch(this.#targetsOf(deployment), {
      ...this.#modules,
      calls: this.#calls,
      onEnd: () => this.#onEnd(),
    });
    this.#fetches.set(deployment.id, fetch);
    fetch.start(Math.max(TAKEOVER_MS, deployment.status.stageSinceMs + FETCH_MS_MAX - clock.wallMs()));
  }

  /** A spec that cannot be placed must not end the leader's loop; its tasks report the reason later. */
  #targetsOf(deployment: Deployment): FetchTarget[] {
    const { store, usage, log } = this.#modules;
    try {
      return fetchTargets(store.view(), deployment, usage());
    } catch (err) {
      log.warn('cannot choose the nodes that fetch the images of a deployment', {
        stack: deployment.stack,
        err,
      });
      return [];
    }
  }

  #endAllBut(wanted: readonly Deployment[]): void {
    for (const [id, fetch] of this.#fetches) {
      if (wanted.some((deployment) => deployment.id === id)) continue;
      fetch.stop();
      this.#fetches.delete(id);
    }
  }
}

interface FetchModules extends Pick<ImageFetchesModules, 'clock' | 'random' | 'log'> {
  readonly calls: NodeCalls;
  readonly onEnd: () => void;
}

/** The fetches of one deployment. The first failure ends them all. */
class DeploymentFetch {
  readonly #modules: FetchModules;
  readonly #waiting: Set<FetchTarget>;
  readonly #stopped = new AbortController();
  #failure: ImageFetch | undefined;
  #cancelTimer = (): void => undefined;

  constructor(targets: readonly FetchTarget[], modules: FetchModules) {
    this.#waiting = new Set(targets);
    this.#modules = modules;
  }

  state(): ImageFetch {
    if (this.#failure !== undefined) return this.#failure;
    if (this.#waiting.size === 0) return { state: 'done' };
    return { state: 'pending', waitingFor: [...this.#waiting].map(describe) };
  }

  start(msMax: number): void {
    const queue = [...this.#waiting].values();
    for (let started = 0; started < Math.min(CALLS_MAX, this.#waiting.size); started++)
      void this.#work(queue);
    this.#cancelTimer = this.#modules.clock.timer(msMax, () => {
      const [late] = this.#waiting;
      if (late !== undefined) this.#fail(late, `it has not arrived in ${FETCH_MS_MAX / 60_000} minutes`);
    });
  }

  stop(): void {
    this.#cancelTimer();
    this.#stopped.abort(new Error('the image is no longer needed'));
  }

  /** Takes targets from the shared queue until it is empty. Never rejects. */
  async #work(queue: Iterable<FetchTarget>): Promise<void> {
    const { signal } = this.#stopped;
    for (const target of queue) {
      const cause = await this.#fetch(target).catch((err: unknown) => {
        // A node that does not answer holds nothing up: it gets no tasks, or they fetch the image themselves.
        if (!signal.aborted)
          this.#modules.log.warn('cannot ask a node to fetch an image', { ...describe(target), err });
        return '';
      });
      if (signal.aborted) return;
      if (cause !== '') return this.#fail(target, cause);
      this.#waiting.delete(target);
      if (this.#waiting.size === 0) this.#modules.onEnd();
    }
  }

  /** Returns why the node cannot fetch the image; empty if it has it now. Rejects if the node does not answer. */
  async #fetch({ node, image, auth }: FetchTarget): Promise<string> {
    const { calls, clock, random } = this.#modules;
    const request = { image, ...(auth && { auth: registryAuth.toWire(auth) }) };
    const ask = (): Promise<FetchImageReply> =>
      calls.call(node, this.#stopped.signal, (client, signal) =>
        client.fetch(request, { signal, timeoutMs: FETCH_MS_MAX + TAKEOVER_MS }),
      );
    for (let attempt = 1; ; attempt++) {
      const { error, maySucceedLater } = await ask();
      if (!maySucceedLater || attempt === ATTEMPTS_MAX) return error;
      await clock.sleep(backoffMs(BACKOFF, attempt - 1, random), this.#stopped.signal);
    }
  }

  #fail(target: FetchTarget, cause: string): void {
    const { service, image, node } = describe(target);
    this.#failure = {
      state: 'failed',
      service,
      message: `node ${node} cannot fetch image ${image}: ${shownCause(cause)}`,
    };
    this.stop();
    this.#modules.onEnd();
  }
}

function describe({ service, image, node }: FetchTarget): ImageOnNode {
  return { service, image, node: node.description?.hostname || node.id };
}

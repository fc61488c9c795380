import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { containerSpec } from '#proto/convert/container-spec.ts';
import type { Deployment, DeploymentId } from '#proto/types/deployment.ts';
import type { LeaderInput } from '../../leader/loop.ts';
import type { Observations } from '../../orchestrator/controller.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import type { Store } from '../../store/view.ts';
import { type FileWrite, fileWritesOf } from '../plan/file-writes.ts';
import { NodeCalls, type NodeCallsModules, shownCause } from './node-calls.ts';

/** Time limit of one call, in which the node may have to fetch an image. */
const WRITE_MS_MAX = 10 * 60_000;
/** How long failed writes are repeated: enough for the restart of a daemon. */
const RETRY_MS = 60_000;
const BACKOFF = { firstMs: 500, maxMs: 4_000 };

interface FileWritesModules extends NodeCallsModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly clock: Clock;
  readonly random: Random;
}

interface Writing {
  /** A deployment that fails while it writes has other files to write when it has gone back. */
  readonly stage: Deployment['status']['stage'];
  readonly stopped: AbortController;
  end?: { readonly error?: string };
}

/** Has the nodes write the files for which deployments wait. Its state is in memory only: the next leader asks again. */
export class FileWrites implements LeaderInput {
  readonly #modules: FileWritesModules;
  readonly #calls: NodeCalls;
  readonly #writings = new Map<DeploymentId, Writing>();
  #onEnd = (): void => undefined;

  constructor(modules: FileWritesModules) {
    this.#modules = modules;
    this.#calls = new NodeCalls(modules);
  }

  /** Also begins and ends writes: every change of a deployment causes a pass, and so a call of this method. */
  observations(): Pick<Required<Observations>, 'fileWrites'> {
    const { deployments } = this.#modules.store.view();
    const waiting = [...deployments.unfinished.all()].filter(({ status }) => status.writesFiles);
    this.#endAllBut(waiting);
    for (const deployment of waiting) if (!this.#writings.has(deployment.id)) void this.#run(deployment);
    return { fileWrites: { get: (id) => this.#writings.get(id)?.end } };
  }

  /** Calls `changed` when the writes of a deployment have ended. The end of the subscription ends all writes. */
  subscribe(changed: (affected: 'deployments') => void): () => void {
    this.#onEnd = () => changed('deployments');
    const unsubscribe = this.#modules.store.subscribe((batch) => this.#calls.record(batch));
    return () => {
      unsubscribe();
      this.#endAllBut([]);
    };
  }

  #endAllBut(wanted: readonly Deployment[]): void {
    for (const [id, { stage, stopped }] of this.#writings) {
      if (wanted.some((each) => each.id === id && each.status.stage === stage)) continue;
      stopped.abort(new Error('the files are no longer needed'));
      this.#writings.delete(id);
    }
  }

  async #run(deployment: Deployment): Promise<void> {
    const writing: Writing = { stage: deployment.status.stage, stopped: new AbortController() };
    const { signal } = writing.stopped;
    this.#writings.set(deployment.id, writing);
    const error = await this.#writeAll(deployment, signal).catch(messageOf);
    writing.end = error === undefined ? {} : { error };
    if (!signal.aborted) this.#onEnd();
  }

  /** Returns the first failure. Each attempt chooses the nodes again, because a volume may have moved. */
  async #writeAll(deployment: Deployment, signal: AbortSignal): Promise<string | undefined> {
    const { store, clock, random } = this.#modules;
    const untilMs = clock.monotonicMs() + RETRY_MS;
    for (let attempt = 0; ; attempt++) {
      const writes = fileWritesOf(store.view(), deployment);
      const failure = (await Promise.all(writes.map((write) => this.#write(write, signal)))).find(Boolean);
      if (failure === undefined || clock.monotonicMs() >= untilMs) return failure;
      await clock.sleep(backoffMs(BACKOFF, attempt, random), signal);
    }
  }

  /** Returns why a node has not written the files. */
  async #write({ volume, nodeId, containers }: FileWrite, stopped: AbortSignal): Promise<string | undefined> {
    for (const container of containers) {
      const request = { container: containerSpec.toWire(container) };
      const { error } = await this.#calls
        .call({ id: nodeId }, stopped, (client, signal) =>
          client.writeFiles(request, { signal, timeoutMs: WRITE_MS_MAX }),
        )
        .catch((err: unknown) => ({ error: messageOf(err) }));
      if (!error) continue;
      const node = nodeNameOf(this.#modules.store.view().nodes, nodeId);
      return `node ${node} cannot write the project's files to volume ${volume}: ${shownCause(error)}. Remove the cause, and deploy or roll back again`;
    }
    return undefined;
  }
}

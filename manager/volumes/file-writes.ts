import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { containerSpec } from '#proto/convert/container-spec.ts';
import type { Client } from '#proto/rpc/types.ts';
import type { Node } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { LeaderInput } from '../leader/loop.ts';
import type { Observations } from '../orchestrator/controller.ts';
import { nodeNameOf } from '../orchestrator/slots.ts';
import { hasPendingFiles, putOf } from '../orchestrator/volumes/directories.ts';
import { fileWritesOf, hasLeavingTasks } from '../orchestrator/volumes/file-writes.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import type { EventBatch, Store } from '../store/view.ts';

/** Time limit of one call, in which the node may have to fetch an image. */
const WRITE_MS_MAX = 10 * 60_000;
/** Limit on the wait for tasks that are being replaced or stopped, and how often they are checked. */
const LEAVING_MS_MAX = 120_000;
const LEAVING_POLL_MS = 250;
/** How long writes fail before deployments learn of it: enough for the restart of a daemon. */
const QUIET_MS = 60_000;
const BACKOFF = { firstMs: 500, maxMs: 4_000 };

interface FileWritesModules {
  readonly store: Pick<Store, 'view' | 'subscribe' | 'update'>;
  readonly clock: Clock;
  readonly random: Random;
  /** Ends a call when the events show that its node is down. */
  readonly calls: {
    call<T>(
      node: Pick<Node, 'id'>,
      signal: AbortSignal,
      send: (client: Client<'NodeImages'>, signal: AbortSignal) => Promise<T>,
    ): Promise<T>;
    record(batch: EventBatch): void;
  };
  /** Makes a node's message safe to show. */
  readonly shownCause: (cause: string) => string;
}

interface Writing {
  readonly files: Volume['files'];
  readonly stopped: AbortController;
  error?: string;
}

/** Has the nodes write the pending versions of directories, until they have. Its state is in memory only: the next leader asks again. */
export class FileWrites implements LeaderInput {
  readonly #modules: FileWritesModules;
  readonly #writings = new Map<string, Writing>();
  #onChange = (): void => undefined;

  constructor(modules: FileWritesModules) {
    this.#modules = modules;
  }

  observations(): Pick<Required<Observations>, 'fileWrites'> {
    return { fileWrites: { get: (name) => this.#writings.get(name)?.error } };
  }

  /** Calls `changed` when writes have ended or keep failing. The end of the subscription ends all writes. */
  subscribe(changed: (affected: 'deployments') => void): () => void {
    const { store, calls } = this.#modules;
    this.#onChange = () => changed('deployments');
    const unsubscribe = store.subscribe((batch) => {
      calls.record(batch);
      for (const event of batch.events) {
        const name = event.table === 'volume' ? (event.row ?? event.previous)?.id : undefined;
        if (name !== undefined) this.#follow(name, store.view().volumes.get(name));
      }
    });
    for (const volume of store.view().volumes.all()) this.#follow(volume.id, volume);
    return () => {
      unsubscribe();
      this.#onChange = () => undefined;
      for (const name of this.#writings.keys()) this.#follow(name, undefined);
    };
  }

  #follow(name: string, volume: Volume | undefined): void {
    const earlier = this.#writings.get(name);
    if (earlier && sameValue(earlier.files, volume?.files)) return;
    earlier?.stopped.abort(new Error('the files are no longer needed'));
    if (this.#writings.delete(name)) this.#onChange();
    if (volume === undefined || !hasPendingFiles(volume)) return;
    const writing = { files: volume.files, stopped: new AbortController() };
    this.#writings.set(name, writing);
    // Only the end of the writing rejects.
    this.#run(name, writing).catch(() => undefined);
  }

  async #run(name: string, writing: Writing): Promise<void> {
    const { clock, random } = this.#modules;
    const { signal } = writing.stopped;
    await this.#awaitLeavingTasks(name, signal);
    const quietUntilMs = clock.monotonicMs() + QUIET_MS;
    for (let attempt = 0; ; attempt++) {
      const error = await this.#write(name, writing).catch(messageOf);
      if (error === undefined) return;
      if (clock.monotonicMs() >= quietUntilMs && writing.error !== error) {
        writing.error = error;
        this.#onChange();
      }
      await clock.sleep(backoffMs(BACKOFF, attempt, random), signal);
    }
  }

  /** The first check waits, too: the pass after the change of the version begins the updates. */
  async #awaitLeavingTasks(name: string, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    const untilMs = clock.monotonicMs() + LEAVING_MS_MAX;
    while (clock.monotonicMs() < untilMs) {
      await clock.sleep(LEAVING_POLL_MS, signal);
      const volume = store.view().volumes.get(name);
      if (volume === undefined || !hasLeavingTasks(store.view(), volume)) return;
    }
  }

  /** Returns why a node has not written the files. Each attempt chooses the nodes again, because the volume may have moved. */
  async #write(name: string, { files, stopped }: Writing): Promise<string | undefined> {
    const { store, calls, shownCause } = this.#modules;
    const volume = store.view().volumes.get(name);
    for (const { nodeId, container, isRestored } of volume ? fileWritesOf(store.view(), volume) : []) {
      const request = { container: containerSpec.toWire(container), isRestored };
      const { error } = await calls
        .call({ id: nodeId }, stopped.signal, (client, signal) =>
          client.writeFiles(request, { signal, timeoutMs: WRITE_MS_MAX }),
        )
        .catch((err: unknown) => ({ error: messageOf(err) }));
      if (error)
        return `node ${nodeNameOf(store.view().nodes, nodeId)} cannot write the project's files to volume ${name}: ${shownCause(error)}. Remove the cause; Shoal keeps trying`;
    }
    await retryOutOfSequence(() => this.#confirm(name, files));
    return undefined;
  }

  async #confirm(name: string, written: Volume['files']): Promise<void> {
    const { store } = this.#modules;
    const volume = store.view().volumes.get(name);
    if (volume?.files === undefined || !sameValue(volume.files, written)) return;
    const files = volume.files.map(({ isPending: _, ...each }) => each);
    await store.update({
      expects: [{ table: 'volume', id: name, version: volume.version }],
      changes: [putOf({ ...volume, files })],
    });
  }
}

import { type Message, MessageType } from 'raft-ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Transport } from './transport.ts';

/** How long a message with only a new commit index is delayed, in case an append that carries the index follows. */
const COMMIT_DELAY_MS = 1;

export interface OutboxModules {
  readonly transport: Pick<Transport, 'send'>;
  readonly clock: Pick<Clock, 'timer' | 'monotonicMs'>;
}

interface CommitUpdate {
  readonly message: Message;
  /** When the first unsent commit index was queued. */
  readonly sinceMs: number;
}

/**
 * Sends Raft messages. A message that carries only a new commit index is delayed for a moment, because the next entries
 * carry it too. This halves the messages of a steady stream of writes.
 */
export class Outbox implements Disposable {
  readonly #modules: OutboxModules;
  readonly #updates = new Map<number, CommitUpdate>();
  #cancel: (() => void) | undefined;

  constructor(modules: OutboxModules) {
    this.#modules = modules;
  }

  send(message: Message): void {
    const isAppend = message.type === MessageType.App;
    if (isAppend && (message.entries ?? []).length === 0) return this.#delay(message);
    if (isAppend) this.#updates.delete(message.to);
    this.#modules.transport.send(message);
  }

  [Symbol.dispose](): void {
    this.#cancel?.();
  }

  #delay(message: Message): void {
    const { clock } = this.#modules;
    const sinceMs = this.#updates.get(message.to)?.sinceMs ?? clock.monotonicMs();
    this.#updates.set(message.to, { message, sinceMs });
    this.#cancel ??= clock.timer(COMMIT_DELAY_MS, () => this.#flush());
  }

  /** Sends only the updates that are due: the timer may have been set for an older update that an append has replaced. */
  #flush(): void {
    const { clock, transport } = this.#modules;
    this.#cancel = undefined;
    const dueMs = clock.monotonicMs() - COMMIT_DELAY_MS;
    for (const [to, { message, sinceMs }] of [...this.#updates]) {
      if (sinceMs > dueMs) continue;
      this.#updates.delete(to);
      transport.send(message);
    }
    if (this.#updates.size > 0) this.#cancel = clock.timer(COMMIT_DELAY_MS, () => this.#flush());
  }
}

import type { CommittedEntry, StateMachine } from '../consensus.ts';
import { unpackBuffers } from '../packed.ts';
import { type ToClient, toPostedError } from '../protocol.ts';
import { toChunks, toPieces } from '../snapshots/chunk-stream.ts';
import { expandTerms } from '../term-runs.ts';
import type { RaftConnection } from './raft-connection.ts';

/**
 * Applies committed entries to the state machine. Also sends the state to the Raft thread for a snapshot, and restores the
 * state from a snapshot. Both transfers are made in pieces.
 */
export class StateMachineClient {
  readonly #connection: Pick<RaftConnection, 'post'>;
  readonly #stateMachine: StateMachine;
  #appliedIndex = 0;
  /** Resolves when the Raft thread requests the next piece. */
  #wanted: PromiseWithResolvers<void> | undefined;
  #awaited: PromiseWithResolvers<Uint8Array | undefined> | undefined;

  constructor(connection: Pick<RaftConnection, 'post'>, stateMachine: StateMachine) {
    this.#connection = connection;
    this.#stateMachine = stateMachine;
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  apply({ firstIndex, terms, data }: Extract<ToClient, { readonly kind: 'committed' }>): void {
    const items = unpackBuffers(data);
    const entries = expandTerms(terms).map((term, at): CommittedEntry => {
      return { index: firstIndex + at, term, data: items[at] as Uint8Array };
    });
    this.#stateMachine.apply(entries);
    this.#appliedIndex = firstIndex + entries.length - 1;
  }

  reportApplied(): void {
    this.#connection.post({ kind: 'applied', index: this.#appliedIndex });
  }

  pieceRequested(): void {
    this.#wanted?.resolve();
  }

  pieceReceived(piece: Uint8Array | undefined): void {
    this.#awaited?.resolve(piece);
  }

  /** Rejects running transfers, because the Raft thread has stopped. */
  end(error: Error): void {
    this.#wanted?.reject(error);
    this.#awaited?.reject(error);
  }

  /** Sends the current state. Failures are reported to the Raft thread. */
  async sendState(): Promise<void> {
    const index = this.#appliedIndex;
    try {
      const pieces = toPieces(this.#stateMachine.snapshot());
      let piece = awaitedLater(pieces.next());
      await this.#post(() => this.#connection.post({ kind: 'snapshot-begin', index }));
      for (let next = await piece; !next.done; next = await piece) {
        const { value } = next;
        piece = awaitedLater(pieces.next());
        await this.#post(() =>
          this.#connection.post({ kind: 'snapshot-piece', piece: value }, [value.buffer]),
        );
      }
      this.#connection.post({ kind: 'snapshot-end' });
    } catch (error) {
      this.#connection.post({ kind: 'snapshot-failed', failure: toPostedError(error) });
    }
  }

  /** Replaces the state with the snapshot at `index`. */
  async restoreState(index: number): Promise<void> {
    let ended = false;
    const next = async (): Promise<Uint8Array | undefined> => {
      this.#awaited = Promise.withResolvers<Uint8Array | undefined>();
      this.#connection.post({ kind: 'restore-more' });
      const piece = await this.#awaited.promise;
      ended = piece === undefined;
      return piece;
    };
    const pieces = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
      for (let piece = await next(); piece !== undefined; piece = await next()) yield piece;
    };
    await this.#stateMachine.restore(toChunks(pieces()), index);
    // The state machine may stop reading before the last, empty piece. The Raft thread closes the file only after that
    // piece was requested.
    while (!ended) await next();
    this.#appliedIndex = index;
  }

  #post(send: () => void): Promise<void> {
    this.#wanted = Promise.withResolvers<void>();
    send();
    return this.#wanted.promise;
  }
}

/** Prevents an unhandled rejection while a promise is not awaited yet. */
function awaitedLater<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined);
  return promise;
}

import { invalid, ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { RaftLog } from '../consensus.ts';
import { packBuffers, transferList } from '../packed.ts';
import type { ProposalOutcomes } from '../proposals.ts';
import { fromPostedError, type ToClient } from '../protocol.ts';
import type { RaftConnection } from './raft-connection.ts';

/** Limit on the data of waiting proposals; their number is limited separately. */
const PROPOSAL_BYTES_WAITING_MAX = 64 * 1024 * 1024;
const READS_WAITING_MAX = 10_000;

interface WaitingProposal {
  readonly bytes: number;
  readonly resolve: (place: { index: number; term: number }) => void;
  readonly reject: (error: Error) => void;
}

interface WaitingRead {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** Proposals and reads of the store that wait for the Raft thread. */
export class RaftLogClient implements RaftLog {
  readonly #proposalsWaitingMax: number;
  readonly #connection: Pick<RaftConnection, 'post' | 'ended'>;
  readonly #proposals = new Map<number, WaitingProposal>();
  readonly #reads = new Map<number, WaitingRead>();
  /** Reads whose index is known but not yet applied. */
  #readsAt: { readonly index: number; readonly ids: readonly number[] }[] = [];
  #lastProposalId = 0;
  #lastReadId = 0;
  #unsent: Uint8Array[] = [];
  #bytesWaiting = 0;

  constructor(proposalsWaitingMax: number, connection: Pick<RaftConnection, 'post' | 'ended'>) {
    this.#proposalsWaitingMax = proposalsWaitingMax;
    this.#connection = connection;
  }

  propose(data: Uint8Array): Promise<{ readonly index: number; readonly term: number }> {
    const refusal = this.#refusal(data);
    if (refusal !== undefined) return Promise.reject(refusal);
    if (this.#unsent.length === 0) queueMicrotask(() => this.#sendProposals());
    this.#unsent.push(data);
    this.#lastProposalId += 1;
    const id = this.#lastProposalId;
    this.#bytesWaiting += data.length;
    return new Promise((resolve, reject) => {
      this.#proposals.set(id, { bytes: data.length, resolve, reject });
    });
  }

  async readBarrier(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (this.#connection.ended !== undefined) throw this.#connection.ended;
    if (this.#reads.size >= READS_WAITING_MAX) {
      const message = `${READS_WAITING_MAX} reads wait on this manager, and it accepts no more: try again later`;
      throw new ShoalError('RESOURCE_EXHAUSTED', message);
    }
    this.#lastReadId += 1;
    const id = this.#lastReadId;
    const onAbort = (): void => this.#reads.get(id)?.reject(signal?.reason as Error);
    signal?.addEventListener('abort', onAbort, { once: true });
    try {
      await new Promise<void>((resolve, reject) => {
        this.#reads.set(id, { resolve, reject });
        this.#connection.post({ kind: 'read', id });
      });
    } finally {
      this.#reads.delete(id);
      signal?.removeEventListener('abort', onAbort);
    }
  }

  settleProposals(outcomes: ProposalOutcomes): void {
    for (const { firstId, firstIndex, term, count } of outcomes.committed)
      for (let at = 0; at < count; at += 1)
        this.#takeProposal(firstId + at)?.resolve({ index: firstIndex + at, term });
    const lost = 'the change was not made, because another manager became leader: try again';
    for (const id of outcomes.lost) this.#takeProposal(id)?.reject(new ShoalError('UNAVAILABLE', lost));
    const unknown = 'the outcome of the change is unknown: check it before you repeat the change';
    for (const id of outcomes.unknown)
      this.#takeProposal(id)?.reject(new ShoalError('DEADLINE_EXCEEDED', unknown));
  }

  refused({ what, ids, failure }: Extract<ToClient, { readonly kind: 'refused' }>): void {
    const error = fromPostedError(failure);
    for (const id of ids)
      if (what === 'proposal') this.#takeProposal(id)?.reject(error);
      else this.#reads.get(id)?.reject(error);
  }

  /** These reads may continue once `index` is applied. */
  readsAllowed({ ids, index }: Extract<ToClient, { readonly kind: 'read' }>): void {
    this.#readsAt.push({ index, ids });
  }

  releaseReads(appliedIndex: number): void {
    if (this.#readsAt.length === 0) return;
    const ready = this.#readsAt.filter((reads) => reads.index <= appliedIndex);
    this.#readsAt = this.#readsAt.filter((reads) => reads.index > appliedIndex);
    for (const { ids } of ready) for (const id of ids) this.#reads.get(id)?.resolve();
  }

  /** Rejects all pending proposals and reads. */
  end(error: Error): void {
    const waiting = [...this.#proposals.values(), ...this.#reads.values()];
    this.#proposals.clear();
    for (const { reject } of waiting) reject(error);
  }

  #refusal(data: Uint8Array): Error | undefined {
    const { ended } = this.#connection;
    if (ended !== undefined) return new ShoalError('UNAVAILABLE', ended.message);
    if (data.length > LIMITS.raftEntryBytesMax) {
      const message = `the change takes ${data.length} bytes in the log, and at most ${LIMITS.raftEntryBytesMax} are allowed: make it in parts`;
      return invalid(message);
    }
    const waiting = this.#proposals.size;
    if (waiting < this.#proposalsWaitingMax && this.#bytesWaiting + data.length <= PROPOSAL_BYTES_WAITING_MAX)
      return undefined;
    const message = `${waiting} changes wait to be committed on this manager, and it accepts no more: try again later`;
    return new ShoalError('RESOURCE_EXHAUSTED', message);
  }

  /** Sends all proposals of one turn of the event loop as one message, so that they share one disk write. */
  #sendProposals(): void {
    const items = this.#unsent;
    this.#unsent = [];
    const data = packBuffers(items);
    const firstId = this.#lastProposalId - items.length + 1;
    this.#connection.post({ kind: 'propose', firstId, data }, transferList(data));
  }

  #takeProposal(id: number): WaitingProposal | undefined {
    const waiting = this.#proposals.get(id);
    if (waiting === undefined) return undefined;
    this.#proposals.delete(id);
    this.#bytesWaiting -= waiting.bytes;
    return waiting;
  }
}

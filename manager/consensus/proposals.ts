/** A proposal at its position in the log. */
interface PlacedProposal {
  readonly id: number;
  readonly index: number;
  readonly term: number;
}

/** Proposals `firstId`, `firstId` + 1, … at consecutive log indexes. */
export interface ProposalRange {
  readonly firstId: number;
  readonly firstIndex: number;
  readonly term: number;
  readonly count: number;
}

/** Outcomes of proposals. `unknown`: this member will never receive the entries that show whether they were committed. */
export interface ProposalOutcomes {
  /**
   * Ranges of indexes: proposals of one batch are mostly committed together, so fewer values are sent between
   * threads.
   */
  readonly committed: readonly ProposalRange[];
  readonly lost: readonly number[];
  readonly unknown: readonly number[];
}

/**
 * Decides the outcome of proposals by their position in the log.
 *
 * If the entry applied at that index has the proposal's term, the proposal is committed; if it has another term, the
 * proposal was overwritten. Once an entry of a later term is applied, all later indexes have at least that term, so
 * proposals waiting there from earlier terms are lost too.
 */
export class ProposalTracker {
  readonly #waiting = new Map<number, PlacedProposal[]>();
  #appliedTerm = 0;
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** Records that a proposal was appended to the log. */
  add(id: number, index: number, term: number): void {
    const waiting = this.#waiting.get(index);
    if (waiting === undefined) this.#waiting.set(index, [{ id, index, term }]);
    else waiting.push({ id, index, term });
    this.#count += 1;
  }

  /** Returns the outcomes of the proposals that these entries commit or overwrite. Pass every applied entry, in order. */
  applied(entries: readonly { readonly index: number; readonly term: number }[]): ProposalOutcomes {
    const committed: Writable<ProposalRange>[] = [];
    const lost: number[] = [];
    for (const { index, term } of entries) {
      for (const waiting of this.#take(index))
        if (waiting.term === term) addTo(committed, waiting);
        else lost.push(waiting.id);
      if (term > this.#appliedTerm) lost.push(...this.#takeLost(index, term));
    }
    return { committed, lost, unknown: [] };
  }

  /** Called when a snapshot replaced all entries up to `index`. The outcome of proposals below `index` becomes unknown. */
  replaced(index: number, term: number): ProposalOutcomes {
    const unknown: number[] = [];
    for (const at of [...this.#waiting.keys()])
      if (at < index) unknown.push(...this.#take(at).map((waiting) => waiting.id));
    const { committed, lost } = this.applied([{ index, term }]);
    return { committed, lost, unknown };
  }

  /** Called when this member was removed and gets no more entries. The outcome of all waiting proposals becomes unknown. */
  abandoned(): ProposalOutcomes {
    const unknown = [...this.#waiting.keys()].flatMap((index) => this.#take(index).map(({ id }) => id));
    return { committed: [], lost: [], unknown };
  }

  #take(index: number): readonly PlacedProposal[] {
    const waiting = this.#waiting.get(index);
    if (waiting === undefined) return [];
    this.#waiting.delete(index);
    this.#count -= waiting.length;
    return waiting;
  }

  #takeLost(appliedIndex: number, term: number): number[] {
    this.#appliedTerm = term;
    const lost: number[] = [];
    for (const [index, there] of this.#waiting) {
      if (index <= appliedIndex) continue;
      const left = there.filter((waiting) => waiting.term >= term);
      for (const waiting of there) if (waiting.term < term) lost.push(waiting.id);
      this.#count -= there.length - left.length;
      if (left.length > 0) this.#waiting.set(index, left);
      else this.#waiting.delete(index);
    }
    return lost;
  }
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };

function addTo(runs: Writable<ProposalRange>[], { id, index, term }: PlacedProposal): void {
  const last = runs.at(-1);
  if (last?.term === term && last.firstId + last.count === id && last.firstIndex + last.count === index)
    last.count += 1;
  else runs.push({ firstId: id, firstIndex: index, term, count: 1 });
}

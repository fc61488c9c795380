import type { NodeRefusals, Refusal } from '#proto/api/network.ts';
import { refusalKey } from '#proto/text/refusals.ts';

export const REFUSALS_MAX = 2_000;
/** Long enough to see a weekly job. */
const KEPT_MS = 8 * 86_400_000;

/** The recent refusals of one node. If it is full, the label with the most refusals loses its oldest. */
export class RefusalList {
  /** By service and direction, then by key; the newest last. */
  readonly #labels = new Map<string, Map<string, Refusal>>();
  readonly #droppedAt: Map<string, string>;
  #size = 0;

  constructor({ Refusals, DroppedAt }: NodeRefusals = { Refusals: [], DroppedAt: {} }) {
    this.#droppedAt = new Map(Object.entries(DroppedAt));
    for (const refusal of Refusals) this.add(refusal);
  }

  add(refusal: Refusal): void {
    const ofLabel = this.#labels.getOrInsert(`${refusal.Service} ${refusal.Direction}`, new Map());
    const key = refusalKey(refusal);
    const Count = refusal.Count + (ofLabel.get(key)?.Count ?? 0);
    if (!ofLabel.delete(key)) this.#size++;
    ofLabel.set(key, { ...refusal, Count });
    if (this.#size > REFUSALS_MAX) this.#dropOne(refusal.LastAt);
  }

  /** `*` stands for any service. */
  noteDropped(service: string, at: string): void {
    this.#droppedAt.set(service, at);
  }

  /** Forgets what is too old, and returns the rest. */
  current(nowMs: number): NodeRefusals {
    const oldest = new Date(nowMs - KEPT_MS).toISOString();
    for (const [service, at] of this.#droppedAt) if (at < oldest) this.#droppedAt.delete(service);
    for (const [label, ofLabel] of this.#labels) {
      for (const [key, { LastAt }] of ofLabel) if (LastAt < oldest && ofLabel.delete(key)) this.#size--;
      if (ofLabel.size === 0) this.#labels.delete(label);
    }
    const Refusals = [...this.#labels.values().flatMap((ofLabel) => ofLabel.values())];
    return { Refusals, DroppedAt: Object.fromEntries(this.#droppedAt) };
  }

  #dropOne(at: string): void {
    const largest = this.#labels.values().reduce((a, b) => (b.size > a.size ? b : a));
    const [key, { Service }] = largest.entries().next().value as [string, Refusal];
    largest.delete(key);
    this.#size--;
    this.noteDropped(Service, at);
  }
}

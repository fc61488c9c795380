import { Coalescer } from '#proto/base/coalescer.ts';
import type { Log } from '#proto/base/log.ts';
import { MESH_SLOTS_MAX } from '#proto/types/mesh.ts';
import { replaceFile } from '../core/linux/files/durable.ts';
import { maybeReadJson } from '../core/linux/files/maybe-read.ts';
import type { SlotFacts } from './plan/attachment/slots.ts';
import type { SandboxRecord } from './plan/sandbox-record.ts';

/** Remembers how the mesh slots of this node were used. Their owners are stored in a file that outlasts a reboot. */
export class SlotHistory implements AsyncDisposable {
  readonly #file: string | undefined;
  readonly #log: Log;
  readonly #owners: Map<number, string>;
  readonly #writes = new Coalescer(() => this.#write());
  #lastSlot = 0;

  constructor({ slotsFile }: { readonly slotsFile?: string | undefined }, { log }: { readonly log: Log }) {
    this.#file = slotsFile;
    this.#log = log;
    const stored = slotsFile === undefined ? undefined : maybeReadJson(slotsFile);
    this.#owners = new Map(Array.isArray(stored) ? stored.filter(isOwner) : []);
  }

  get facts(): Omit<SlotFacts, 'sandboxes'> {
    return { lastSlot: this.#lastSlot, slotOwners: this.#owners };
  }

  noteAssigned(record: SandboxRecord): void {
    this.#lastSlot = record.slot ?? this.#lastSlot;
    this.noteUsed(record);
  }

  /** Makes the container's slot the most recently used one. Only a new owner causes a write, which no caller waits for. */
  noteUsed({ slot, routedService }: SandboxRecord): void {
    if (slot === undefined) return;
    const isNewOwner = this.#owners.get(slot) !== routedService;
    this.#owners.delete(slot);
    if (routedService !== undefined) this.#owners.set(slot, routedService);
    if (isNewOwner) void this.#writes.run();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#writes.idle();
  }

  async #write(): Promise<void> {
    if (this.#file === undefined) return;
    await replaceFile(this.#file, JSON.stringify([...this.#owners])).catch((err: unknown) =>
      this.#log.warn('cannot store which services have used the mesh addresses', { err }),
    );
  }
}

function isOwner(entry: unknown): entry is [number, string] {
  if (!Array.isArray(entry)) return false;
  const [slot, service] = entry as unknown[];
  const isSlot = typeof slot === 'number' && Number.isInteger(slot) && slot >= 1 && slot <= MESH_SLOTS_MAX;
  return isSlot && typeof service === 'string';
}

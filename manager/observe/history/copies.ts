import type { Implementation, RpcDialer } from '#proto/rpc/types.ts';
import type { Member } from '../../consensus/consensus.ts';
import type { Frame, Frames } from './frames.ts';
import { type Entry, type Subject, sampleOf, valuesOf } from './sample.ts';

/** The kept events of the cluster, as texts that only the node's engine reads. */
export interface SharedEvents {
  /** Returns the next events after a serial number of this node, and the number to go on from. */
  sharedAfter(serial: number): EventsPage;
  /** Returns the serial number of another manager up to which its events were added. */
  serialOf(nodeId: string): number;
  /** Adds those events of another manager that are new. */
  addFrom(nodeId: string, page: EventsPage): void;
}

interface EventsPage {
  readonly events: readonly string[];
  readonly serial: number;
}

interface Copied {
  readonly frames: Frames;
  readonly events: SharedEvents;
}

const CALL_MS_MAX = 10_000;

/** Returns the service from which other managers copy this one's history. */
export function historyService({ frames, events }: Copied): Implementation<'History'> {
  return {
    listFrames: ({ serial }) => Promise.resolve(frames.after(serial)),
    async *readFrame(frame) {
      for await (const entries of frames.entriesOf(frame))
        yield {
          entries: entries.map(({ subject, sample }) => ({
            ...subject,
            values: valuesOf(sample).map((value) => value ?? -1),
          })),
        };
    },
    readEvents: ({ serial }) => Promise.resolve(events.sharedAfter(serial)),
  };
}

/** Copies what other managers have and this one lacks. No manager is special, so any that was present can fill a gap. */
export class Copier {
  readonly #modules: Copied & { readonly dialer: RpcDialer };
  /** By manager, the serial number up to which its frames were compared. */
  readonly #serials = new Map<string, number>();

  constructor(modules: Copied & { readonly dialer: RpcDialer }) {
    this.#modules = modules;
  }

  async copyFrom(member: Pick<Member, 'nodeId' | 'controlAddr'>, signal: AbortSignal): Promise<void> {
    const { frames, events, dialer } = this.#modules;
    const { nodeId, controlAddr } = member;
    const client = dialer.client('History', controlAddr, 'manager');
    const opts = { signal, timeoutMs: CALL_MS_MAX };
    for (;;) {
      const page = await client.readEvents({ serial: events.serialOf(nodeId) }, opts);
      if (page.events.length === 0) break;
      events.addFrom(nodeId, page);
    }
    const listed = await client.listFrames({ serial: this.#serials.get(nodeId) ?? 0 }, opts);
    for (const frame of listed.frames)
      if (frames.lacks(frame)) await frames.put(frame, await this.#fetch(controlAddr, frame, signal));
    this.#serials.set(nodeId, listed.serial);
  }

  async #fetch(addr: string, frame: Frame, stop: AbortSignal): Promise<Entry[]> {
    const signal = AbortSignal.any([stop, AbortSignal.timeout(CALL_MS_MAX)]);
    const client = this.#modules.dialer.client('History', addr, 'manager');
    const found: Entry[] = [];
    for await (const { entries } of client.readFrame(frame, { signal }))
      for (const { kind, id, name, project, values } of entries)
        found.push({
          subject: { kind: kind as Subject['kind'], id, name, project },
          sample: sampleOf(values),
        });
    // A stream that was cut short must not count as a whole frame.
    signal.throwIfAborted();
    return found;
  }
}

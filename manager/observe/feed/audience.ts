import type { WatchedStatus, WatchMessage } from '#proto/api/watch.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { scopedView } from '../../projects/scoped-view.ts';
import type { StoreView } from '../../store/view.ts';
import { Picture, type Touched } from './picture.ts';

export interface Viewer {
  readonly caller: Caller;
  /** Sends JSON, and calls back when the kernel has it or the connection has ended. */
  send(message: Buffer, sent: () => void): void;
  close(): void;
}

interface Backlog {
  bytes: number;
  /** Bytes of the last snapshot, which may be unsent beside UNSENT_BYTES_MAX. */
  snapshotBytes: number;
  hasMissed: boolean;
}

const UNSENT_BYTES_MAX = 256 * 1024;
const SILENT_MS_MAX = 10_000;

/** The viewers with equal rights. Each message is computed and encoded once for all of them. */
export class Audience {
  /** Stands for all viewers: only its rights count. */
  readonly caller: Caller;
  readonly #picture: Picture;
  readonly #viewers = new Map<Viewer, Backlog>();
  #status: { readonly value: WatchedStatus; readonly message: Buffer } | undefined;
  #snapshot: Buffer | undefined;
  #sentAtMs = 0;

  constructor(caller: Caller, view: StoreView) {
    this.caller = caller;
    this.#picture = new Picture(scopedView(view, caller, 'view'));
  }

  get viewers(): Viewer[] {
    return [...this.#viewers.keys()];
  }

  add(viewer: Viewer): void {
    const backlog = { bytes: 0, snapshotBytes: 0, hasMissed: false };
    this.#viewers.set(viewer, backlog);
    this.#sendSnapshot(viewer, backlog);
  }

  remove(viewer: Viewer): void {
    this.#viewers.delete(viewer);
  }

  update(view: StoreView, touched: Touched, nowMs: number): void {
    const message = this.#picture.update(scopedView(view, this.caller, 'view'), touched);
    if (Object.keys(message).length > 0) this.#snapshot = undefined;
    else if (nowMs - this.#sentAtMs < SILENT_MS_MAX) return;
    this.#sentAtMs = nowMs;
    this.#sendToAll(encoded(message));
  }

  showStatus(value: WatchedStatus): void {
    const message = encoded({ Status: value });
    if (this.#status?.message.equals(message)) return;
    this.#status = { value, message };
    this.#snapshot = undefined;
    this.#sendToAll(message);
  }

  #sendToAll(message: Buffer): void {
    for (const [viewer, backlog] of this.#viewers) {
      backlog.hasMissed ||= backlog.bytes > backlog.snapshotBytes + UNSENT_BYTES_MAX;
      if (!backlog.hasMissed) this.#send(viewer, backlog, message);
    }
  }

  #sendSnapshot(viewer: Viewer, backlog: Backlog): void {
    this.#snapshot ??= encoded({
      ...this.#picture.snapshot(),
      ...(this.#status && { Status: this.#status.value }),
    });
    backlog.hasMissed = false;
    backlog.snapshotBytes = this.#snapshot.length;
    this.#send(viewer, backlog, this.#snapshot);
  }

  /** A viewer that has missed messages gets a snapshot as soon as it has read the rest. */
  #send(viewer: Viewer, backlog: Backlog, message: Buffer): void {
    backlog.bytes += message.length;
    viewer.send(message, () => {
      backlog.bytes -= message.length;
      if (backlog.hasMissed && backlog.bytes === 0 && this.#viewers.has(viewer))
        this.#sendSnapshot(viewer, backlog);
    });
  }
}

function encoded(message: WatchMessage): Buffer {
  return Buffer.from(JSON.stringify(message));
}

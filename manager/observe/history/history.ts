import type { Implementation, RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Consensus, Leadership } from '../../consensus/consensus.ts';
import { Copier, historyService, type SharedEvents } from './copies.ts';
import { Frames } from './frames.ts';
import { type CurrentLoad, Recorder, type RecorderModules } from './recorder.ts';

export interface HistoryModules extends Omit<RecorderModules, 'frames'> {
  readonly nodeId: NodeId;
  readonly consensus: Pick<Consensus, 'leadership' | 'onLeadership' | 'members'>;
  readonly dialer: RpcDialer;
  readonly events: SharedEvents;
}

const COPY_EVERY_MS = 10_000;

/** The history of load on one manager: it records while it leads, and always copies from the other managers. */
export class History implements AsyncDisposable {
  readonly frames: Frames;
  readonly service: Implementation<'History'>;
  readonly #modules: HistoryModules;
  readonly #stopping = new AbortController();
  readonly #unfollow: () => void;
  readonly #keeping: Promise<void>;
  #recording: Promise<unknown> = Promise.resolve();
  #term: { readonly recorder: Recorder; readonly end: AbortController } | undefined;

  constructor(folder: string, modules: HistoryModules) {
    this.#modules = modules;
    this.frames = new Frames(folder, modules);
    this.service = historyService({ ...modules, frames: this.frames });
    this.#unfollow = modules.consensus.onLeadership((leadership) => this.#follow(leadership));
    this.#follow(modules.consensus.leadership());
    this.#keeping = this.#keep(this.#stopping.signal);
  }

  /** Undefined on a follower, and until a new leader has heard the nodes. */
  current(): CurrentLoad | undefined {
    return this.#term?.recorder.current;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#unfollow();
    this.#follow({ leading: false });
    this.#stopping.abort(new Error('the manager is stopping'));
    await Promise.all([this.#keeping, this.#recording]);
    this.frames[Symbol.dispose]();
  }

  #follow({ leading }: Pick<Leadership, 'leading'>): void {
    if (leading === (this.#term !== undefined)) return;
    this.#term?.end.abort(new Error('this manager no longer leads'));
    this.#term = undefined;
    if (!leading) return;
    const [recorder, end] = [new Recorder({ ...this.#modules, frames: this.frames }), new AbortController()];
    this.#term = { recorder, end };
    this.#recording = this.#recording.then(() => recorder.run(end.signal));
  }

  async #keep(signal: AbortSignal): Promise<void> {
    const { consensus, nodeId, clock, log } = this.#modules;
    const copier = new Copier({ ...this.#modules, frames: this.frames });
    let compactedSerial = 0;
    const compact = async (): Promise<void> => {
      const { frames, serial } = this.frames.after(compactedSerial);
      if (frames.length > 0) await this.frames.compact(signal);
      compactedSerial = serial;
    };
    do {
      for (const member of consensus.members().filter((each) => each.nodeId !== nodeId))
        await copier.copyFrom(member, signal).catch((err: unknown) => {
          log.debug('cannot copy the history of a manager, retrying', { node: member.nodeId, err });
        });
      await compact().catch((err: unknown) => {
        if (!signal.aborted) log.warn('cannot compact the history of load, retrying', { err });
      });
      await clock.sleep(COPY_EVERY_MS, signal).catch(() => undefined);
    } while (!signal.aborted);
  }
}

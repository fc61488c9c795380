import { backoffMs } from '#proto/base/backoff.ts';
import type { Random } from '#proto/base/random.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { registryAuth } from '#proto/convert/container-spec.ts';
import type { KeepImagesReply } from '#proto/gen/shoal.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { type DutyModules, runDuty } from '../../leader/duty.ts';
import type { StoreEvent } from '../../store/view.ts';
import { type Copy, type KeptReport, planCopies, type TrackedImage } from '../plan/images/copies.ts';
import { type ImageLogin, imageLogins } from '../plan/images/logins.ts';
import { takesImageCalls } from '../plan/images/reachable.ts';
import { usedImages } from '../plan/images/uses.ts';
import { NodeCalls, type NodeCallsModules } from './node-calls.ts';

/** Pause between two rounds. It limits the cost of many writes, and the rate at which workers are asked. */
const PAUSE_MS = 250;
const ASK_MS_MAX = 10_000;
const COPY_MS_MAX = 60 * 60_000;
/** A node that keeps images is asked again after this time, in case it has lost one with a damaged file. */
const REPORT_MS = 10 * 60_000;
const BACKOFF = { firstMs: 2_000, maxMs: REPORT_MS };

export type ImageKeeperModules = NodeCallsModules & DutyModules & { readonly random: Random };

/**
 * Keeps every image in use on two nodes, unless a registry gives it without a login. Its state is in memory only: the nodes
 * store what they keep, and the next leader asks them.
 */
export class ImageKeeper {
  readonly #modules: ImageKeeperModules;
  readonly #calls: NodeCalls;
  readonly #wake = new WakeSignal();
  /** By digest. */
  #images = new Map<string, TrackedImage>();
  readonly #reports = new Map<NodeId, KeptReport & { readonly failures: number }>();
  readonly #asking = new Set<NodeId>();
  readonly #copying = new Set<string>();
  #haveUsesChanged = true;

  constructor(modules: ImageKeeperModules) {
    this.#modules = modules;
    this.#calls = new NodeCalls(modules);
  }

  /** Runs until the signal aborts, which happens when this manager stops leading. */
  run(signal: AbortSignal): Promise<void> {
    const duty = {
      name: 'image-copies',
      wake: this.#wake,
      pauseMs: PAUSE_MS,
      iterate: () => this.#runRound(signal),
    };
    return runDuty({ ...duty, concerns: (event) => this.#record(event) }, this.#modules, signal);
  }

  /** Returns whether the event needs a round. */
  #record(event: StoreEvent): boolean {
    this.#calls.record({ events: [event] });
    const changesUses = mayChangeUses(event);
    this.#haveUsesChanged ||= changesUses;
    if (changesUses || event.table !== 'node') return changesUses;
    if (event.row === undefined || !takesImageCalls(event.row)) this.#reports.delete(event.id as NodeId);
    return this.#images.size > 0;
  }

  /** Begins the calls that are due. Returns the time until a report expires or a copy is tried again, if there is one. */
  #runRound(signal: AbortSignal): number | undefined {
    const nowMs = this.#modules.clock.monotonicMs();
    if (this.#haveUsesChanged) this.#readUses(nowMs);
    const nodes = [...this.#modules.store.view().nodes.all()].filter(takesImageCalls);
    const [images, reports, asking, copying] = [this.#images, this.#reports, this.#asking, this.#copying];
    const { ask, copy } = planCopies({ nowMs, nodes, images, reports, asking, copying });
    for (const node of ask) void this.#ask(node, signal);
    for (const each of copy) void this.#copy(each, signal);
    const times = [
      ...reports.values().map(({ expiresAtMs }) => expiresAtMs),
      ...images.values().map(({ retryAtMs }) => retryAtMs),
    ];
    const nextMs = times.reduce(
      (next, ms) => (ms > nowMs ? Math.min(next, ms) : next),
      Number.POSITIVE_INFINITY,
    );
    return Number.isFinite(nextMs) ? Math.ceil(nextMs - nowMs) : undefined;
  }

  #readUses(nowMs: number): void {
    const known = this.#images;
    this.#haveUsesChanged = false;
    this.#images = new Map();
    const view = this.#modules.store.view();
    const logins = imageLogins(view);
    for (const [digest, { references }] of usedImages(view)) {
      const [reference = ''] = references;
      const image = known.get(digest) ?? { reference, sinceMs: nowMs, failures: 0, retryAtMs: 0 };
      this.#images.set(digest, withLogin(image, logins.get(digest)));
    }
  }

  /** Asks a node which images it keeps. Never rejects. */
  async #ask(node: Node, signal: AbortSignal): Promise<void> {
    const { clock, random, log } = this.#modules;
    const requestedAtMs = clock.monotonicMs();
    this.#asking.add(node.id);
    try {
      await this.#keep(node, { copy: '', timeoutMs: ASK_MS_MAX }, signal);
    } catch (err) {
      log.debug('cannot ask a node for its images, retrying', { node: node.id, err });
      const failures = this.#reports.get(node.id)?.failures ?? 0;
      const expiresAtMs = clock.monotonicMs() + backoffMs(BACKOFF, failures, random);
      this.#reports.set(node.id, { requestedAtMs, expiresAtMs, kept: new Set(), failures: failures + 1 });
    } finally {
      this.#asking.delete(node.id);
      this.#wake.up();
    }
  }

  /** Has a node fetch an image from other nodes, and keep it. Never rejects. */
  async #copy({ digest, node, auth }: Copy, signal: AbortSignal): Promise<void> {
    const { clock, random, log } = this.#modules;
    const { reference, failures } = this.#images.get(digest) as TrackedImage;
    const fields = { image: reference, node: node.id };
    this.#copying.add(digest);
    try {
      const { kept, needsNoCopy } = await this.#keep(
        node,
        { copy: reference, auth, timeoutMs: COPY_MS_MAX },
        signal,
      );
      if (auth && needsNoCopy) return this.#change(digest, { origin: 'registry' });
      if (!kept.includes(digest)) throw new Error('the node found the image unused');
      log.info('a node keeps a copy of an image', fields);
      this.#change(digest, { failures: 0 });
    } catch (err) {
      if (!signal.aborted) log.warn('cannot copy an image to a second node, retrying', { ...fields, err });
      const retryAtMs = clock.monotonicMs() + backoffMs(BACKOFF, failures, random);
      this.#change(digest, { failures: failures + 1, retryAtMs });
    } finally {
      this.#copying.delete(digest);
      this.#wake.up();
    }
  }

  /** Calls `Keep` on a node, and records its reply. */
  async #keep(
    node: Node,
    {
      copy,
      auth,
      timeoutMs,
    }: { readonly copy: string; readonly auth?: Copy['auth']; readonly timeoutMs: number },
    stop: AbortSignal,
  ): Promise<KeepImagesReply> {
    const { clock } = this.#modules;
    const startedAtMs = clock.monotonicMs();
    const reply = await this.#calls.call(node, stop, (client, signal) =>
      client.keep({ copy, ...(auth && { auth: registryAuth.toWire(auth) }) }, { signal, timeoutMs }),
    );
    // A reply after a long copy is newer than the replies to requests that were sent meanwhile.
    const requestedAtMs = Math.max(startedAtMs, this.#reports.get(node.id)?.requestedAtMs ?? startedAtMs);
    const kept = new Set(reply.kept.filter((digest) => this.#images.has(digest)));
    const expiresAtMs = kept.size === 0 ? Number.POSITIVE_INFINITY : clock.monotonicMs() + REPORT_MS;
    this.#reports.set(node.id, { requestedAtMs, expiresAtMs, kept, failures: 0 });
    for (const digest of kept) this.#change(digest, { origin: 'nodes' });
    // A worker could prevent the copies of an image by claiming that a registry has it.
    for (const digest of node.role === 'manager' ? reply.inRegistry : []) {
      const { origin, auth: login } = this.#images.get(digest) ?? {};
      if (origin === undefined && login === undefined) this.#change(digest, { origin: 'registry' });
    }
    return reply;
  }

  #change(digest: string, fields: Partial<TrackedImage>): void {
    const image = this.#images.get(digest);
    if (image !== undefined) this.#images.set(digest, { ...image, ...fields });
  }
}

/** With another login, a copy that has failed is tried at once, and the registry is asked again whether it needs one. */
function withLogin(image: TrackedImage, login: ImageLogin | undefined): TrackedImage {
  if (login === undefined || sameValue(image.auth, login.auth)) return image;
  const { origin, ...rest } = image;
  return { ...rest, ...login, ...(origin === 'nodes' && { origin }), failures: 0, retryAtMs: 0 };
}

function mayChangeUses(event: StoreEvent): boolean {
  if (event.table === 'deployment')
    return event.row === undefined || event.previous === undefined || event.row.status.result !== undefined;
  if (event.table !== 'service') return false;
  const { row, previous } = event;
  return (
    row?.specVersion !== previous?.specVersion ||
    row?.pendingDelete !== previous?.pendingDelete ||
    row?.update?.state !== previous?.update?.state
  );
}

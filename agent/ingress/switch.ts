import { Coalescer } from '#proto/base/coalescer.ts';
import { ConditionKind } from '#proto/base/conditions.ts';
import { messageOf } from '#proto/base/errors.ts';
import { unlessLate } from '#proto/base/wake.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { Ingress, IngressModules } from './open.ts';
import { drainHaproxy, type IngressPlace, removeIngress } from './remove.ts';

/** After this time a version counts as applied anyway: a HAProxy that hangs must not keep the cluster's tasks from stopping. */
const APPLY_MS_MAX = 10_000;
/** How long requests may continue after the node's last route is gone. */
const DRAIN_MS_MAX = 5_000;

/** Runs HAProxy while the node has routes. Only then are the other modules of this folder loaded. */
export class IngressSwitch implements AsyncDisposable {
  readonly #place: IngressPlace;
  readonly #modules: IngressModules;
  readonly #switches = new Coalescer(() => this.#switch());
  #calls = 0;
  #newest: { readonly call: number; readonly assigned: NodeAssignments } | undefined;
  #ingress: Ingress | undefined;
  /** Set while the node has no routes. Initially unset, because an earlier daemon may have left a HAProxy. */
  #removal: { readonly done: Promise<void>; readonly hurry: AbortController } | undefined;
  #isDisposed = false;

  constructor(place: IngressPlace, modules: IngressModules) {
    this.#place = place;
    this.#modules = modules;
  }

  /**
   * Resolves when HAProxy sends no new request to a task that the assignments lack. Waits for `network` first, which makes
   * new tasks reachable, and passes its failure on.
   */
  async apply(assigned: NodeAssignments, network: Promise<void>): Promise<void> {
    const call = ++this.#calls;
    await network.catch(() => undefined);
    if (call > (this.#newest?.call ?? 0)) this.#newest = { call, assigned };
    await this.#switches.run();
    const applied = this.#newest && this.#ingress?.apply(this.#newest.assigned);
    if (applied !== undefined) await this.#limited(applied);
    await network;
  }

  /** HAProxy continues if the node has routes. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    await this.#switches.idle();
    await this.#close();
    await this.#finishRemoval();
  }

  async #switch(): Promise<void> {
    if (this.#isDisposed) return;
    if (this.#newest?.assigned.self.ingress !== undefined) return await this.#open();
    if (this.#removal !== undefined) return;
    await this.#close();
    const hurry = new AbortController();
    this.#removal = { done: this.#remove(hurry), hurry };
  }

  async #open(): Promise<void> {
    if (this.#ingress !== undefined) return;
    await this.#finishRemoval();
    try {
      const { openIngress } = await import('./open.ts');
      this.#ingress = await openIngress(this.#place, this.#modules);
    } catch (error) {
      this.#modules.conditions.set(ConditionKind.IngressDown, `cannot prepare haproxy: ${messageOf(error)}`);
      throw error;
    }
  }

  async #close(): Promise<void> {
    const ingress = this.#ingress;
    this.#ingress = undefined;
    await ingress?.[Symbol.asyncDispose]();
    this.#modules.conditions.clear(ConditionKind.IngressDown);
  }

  async #remove(hurry: AbortController): Promise<void> {
    const { clock, log } = this.#modules;
    const cancel = clock.timer(DRAIN_MS_MAX, () => hurry.abort());
    try {
      await drainHaproxy(this.#place, clock, hurry.signal);
      await removeIngress(this.#place, this.#modules);
    } catch (err) {
      log.warn('cannot remove haproxy, retrying with the next assignments', { err });
      this.#removal = undefined;
    } finally {
      cancel();
    }
  }

  async #finishRemoval(): Promise<void> {
    this.#removal?.hurry.abort();
    await this.#removal?.done;
    this.#removal = undefined;
  }

  async #limited(applied: Promise<void>): Promise<void> {
    await unlessLate(applied, APPLY_MS_MAX, this.#modules.clock);
  }
}

import type { NodeRefusals, Refusal } from '#proto/api/network.ts';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { RuleDirection } from '#proto/types/network-rules.ts';
import { netnsPath } from '../apply.ts';
import type { DataPlaneOpts } from '../data-plane.ts';
import type { NetCommands } from '../net-machine.ts';
import type { PlanContext, RouterContext } from '../plan/context.ts';
import { NODE_NAMESPACE } from '../plan/fragment.ts';
import { routerNamespace } from '../plan/names.ts';
import type { PlanInput } from '../plan/plan.ts';
import { Parties } from '../plan/reach/parties.ts';
import { packetOf, REFUSAL_SET_SIZE, REFUSAL_SETS, type RefusedPacket } from '../plan/reach/refusals.ts';
import type { Family } from '../plan/table.ts';
import type { NetworkRecords, SavedRefusals } from '../records.ts';
import { RefusalList } from './refusal-list.ts';
import { ResolvedNames } from './resolved-names.ts';

export interface RecorderModules {
  readonly commands: Pick<NetCommands, 'counters'>;
  readonly records: Pick<NetworkRecords, 'readRefusals' | 'saveRefusals'>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly log: Log;
}

/** The state to which the kernel was changed. */
interface Applied {
  readonly input: PlanInput;
  readonly context: PlanContext;
}

/** One set of the kernel. Without `router` it is in the node's namespace. */
interface Place {
  readonly router: RouterContext | undefined;
  readonly family: Family;
  readonly direction: RuleDirection;
}

/** Shorter than the kernel keeps its counters, so the daemon after a crash finds what was not saved. */
const SAVE_EVERY_MS = 10_000;

/**
 * Turns the kernel's counters of refused packets into refusals with names. It reads them every second and before each change of
 * the kernel, while the addresses still belong to the same tasks.
 */
export class RefusalRecorder implements Disposable {
  readonly names: ResolvedNames;
  readonly #opts: DataPlaneOpts;
  readonly #modules: RecorderModules;
  readonly #list: RefusalList;
  /** The packets of each element that are in the list already, by set. */
  #counted: SavedRefusals['counted'];
  /** Undefined while the kernel is being changed. */
  #applied: Applied | undefined;
  #isUnsaved = false;
  #saveAtMs = 0;
  #lastError = '';

  constructor(opts: DataPlaneOpts, modules: RecorderModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.names = new ResolvedNames(modules);
    const saved = modules.records.readRefusals();
    this.#list = new RefusalList(saved?.list);
    this.#counted = saved?.counted ?? {};
  }

  /** Takes what was refused so far, and reads no more until follow(). */
  pause(): void {
    this.collect();
    this.#applied = undefined;
  }

  /** Reads at once, because a table that was replaced counts from 0 again. */
  follow(input: PlanInput, context: PlanContext): void {
    this.#applied = { input, context };
    this.names.keepOnly(input.sandboxes);
    if (Object.keys(this.#counted).length > 0) this.collect();
  }

  collect(): void {
    if (this.#applied === undefined) return;
    const counted: SavedRefusals['counted'] = {};
    for (const place of placesOf(this.#applied)) {
      const name = [place.router?.id, place.family, place.direction].join();
      const before = this.#counted[name];
      const counters = this.#guarded(() => this.#read(place, before)) ?? before ?? {};
      if (Object.keys(counters).length > 0) counted[name] = counters;
    }
    this.#counted = counted;
    if (this.#modules.clock.monotonicMs() >= this.#saveAtMs) this.#maybeSave();
  }

  current(): NodeRefusals {
    this.collect();
    return this.#list.current(this.#modules.clock.wallMs());
  }

  [Symbol.dispose](): void {
    this.pause();
    this.#maybeSave();
  }

  /** Adds the packets since the counters were `before`, and returns the counters. */
  #read({ router, family, direction }: Place, before: Record<string, number> = {}): Record<string, number> {
    const { input, context } = this.#applied as Applied;
    const netns = netnsPath(this.#opts, router ? routerNamespace(router.id) : NODE_NAMESPACE);
    const set = { family, table: this.#opts.names.table, set: REFUSAL_SETS[direction] };
    const counters = this.#modules.commands.counters(netns, set);
    const LastAt = new Date(this.#modules.clock.wallMs()).toISOString();
    let parties: Parties | undefined;
    for (const [key, packets] of counters) {
      const known = before[key] ?? 0;
      if (packets === known) continue;
      parties ??= new Parties(input, context, router);
      const refusal = this.#named(parties, direction, packetOf(family, key));
      if (refusal) this.#list.add({ ...refusal, Count: packets < known ? packets : packets - known, LastAt });
      this.#isUnsaved = true;
    }
    if (counters.size >= REFUSAL_SET_SIZE) this.#list.noteDropped('*', LastAt);
    return Object.fromEntries(counters);
  }

  #named(
    parties: Parties,
    Direction: RuleDirection,
    packet: RefusedPacket,
  ): Omit<Refusal, 'Count' | 'LastAt'> | undefined {
    const found = parties.attribute(Direction, packet);
    if (found?.owner.service === undefined) return undefined;
    const { service, rules, containerId = '' } = found.owner;
    const { peer, port } = found;
    const names = Direction === 'to' && !peer.service ? this.names.namesOf(containerId, peer.address) : [];
    return {
      Service: service,
      Direction,
      Peer: {
        Address: peer.address,
        ...(peer.service && { Service: peer.service }),
        ...(names.length > 0 && { HostNames: names }),
      },
      Protocol: packet.protocol,
      ...(port > 0 && { Port: port }),
      Passed: rules?.onlyRecords === true,
    };
  }

  #maybeSave(): void {
    if (!this.#isUnsaved) return;
    const { clock, records } = this.#modules;
    this.#isUnsaved = false;
    this.#saveAtMs = clock.monotonicMs() + SAVE_EVERY_MS;
    this.#guarded(() =>
      records.saveRefusals({ list: this.#list.current(clock.wallMs()), counted: this.#counted }),
    );
  }

  /** A failure here must not keep the network from changing. */
  #guarded<Result>(work: () => Result): Result | undefined {
    try {
      return work();
    } catch (error) {
      const err = messageOf(error);
      if (err !== this.#lastError) this.#modules.log.warn('cannot record refused connections', { err });
      this.#lastError = err;
      return undefined;
    }
  }
}

function placesOf({ input: { sandboxes, cluster }, context }: Applied): Place[] {
  const hasRules =
    sandboxes.values().some(({ reach }) => reach?.rules) ||
    cluster?.services.values().some(({ rules }) => rules);
  if (!hasRules) return [];
  return [undefined, ...Object.values(context.routers)].flatMap((router) => {
    const families: Family[] = router && !router.subnet6 ? ['ip'] : ['ip', 'ip6'];
    return families.flatMap((family) =>
      (['to', 'from'] as const).map((direction) => ({ router, family, direction })),
    );
  });
}

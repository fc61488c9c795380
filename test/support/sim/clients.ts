import { codeOf } from '#proto/base/errors.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import { type Call, shortTextOf } from './checks/operation-histories.ts';
import type { ProcessState, SimManager } from './group/manager.ts';
import type { PlannedOperation, SimObject } from './objects.ts';
import type { SimTime } from './time.ts';

/** How long a client waits for an answer before its next operation. */
const PATIENCE_MS = 2500;
/** Delay between a client and a manager, in each direction. */
const WAY_MS_MAX = 3;

export interface ClientsOpts {
  readonly count: number;
  /** Limit for all clients together. */
  readonly operationsMax: number;
  /** Pause of each client between two operations. */
  readonly pauseMsMax: number;
}

export interface ClientsModules {
  readonly time: SimTime;
  readonly random: Random;
  readonly objects: readonly SimObject[];
  /** Returns the running managers. */
  readonly managers: () => readonly SimManager[];
  readonly note: (text: string) => void;
}

/** Outcome of an operation: `forget` if it certainly changed nothing, `unknown` if it may still take effect. */
type Ending = { readonly output: unknown } | 'forget' | 'unknown';

/** Users of the cluster; each runs one operation after the other. */
export class Clients {
  readonly #opts: ClientsOpts;
  readonly #modules: ClientsModules;
  #stopped = false;
  #numbers = 0;
  answered = 0;
  unknown = 0;

  constructor(opts: ClientsOpts, modules: ClientsModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  start(): void {
    for (let client = 1; client <= this.#opts.count; client += 1) void this.#live(`c${client}`);
  }

  stop(): void {
    this.#stopped = true;
  }

  async #live(client: string): Promise<void> {
    const { time, random, objects } = this.#modules;
    for (;;) {
      await time.sleep(random.next() * this.#opts.pauseMsMax);
      if (this.#stopped || this.#numbers >= this.#opts.operationsMax) return;
      await this.#use(client, objects[randomInt(random, objects.length)] as SimObject);
    }
  }

  /** One operation on each object. */
  async useAll(client: string): Promise<void> {
    for (const object of this.#modules.objects) await this.#use(client, object);
  }

  async #use(client: string, object: SimObject): Promise<void> {
    const { random, note } = this.#modules;
    this.#numbers += 1;
    const input = object.choose(random, this.#numbers);
    const wish = object.wish(input);
    const manager = this.#chooseManager(wish.kind);
    if (manager === undefined) return;
    const what = `${client} ${object.name} ${shortTextOf(input)} at ${manager.name}`;
    note(`${what} ...`);
    const call = object.history.call(input);
    const ending = await this.#within(this.#carryOut(manager, wish));
    note(`${what}: ${shortTextOf(ending)}`);
    this.#end(call, wish, ending);
  }

  #end(call: Call<unknown>, wish: PlannedOperation<unknown>, ending: Ending): void {
    if (typeof ending === 'object') {
      call.returned(ending.output);
      this.answered += 1;
    } else if (ending === 'forget' || wish.kind === 'read') call.forget();
    else this.unknown += 1;
  }

  /**
   * Writes go mostly to the leader, reads as often to any manager. If two managers believe that they lead, one gets
   * the writes and the other the reads.
   */
  #chooseManager(kind: PlannedOperation<unknown>['kind']): SimManager | undefined {
    const { random, managers } = this.#modules;
    const all = managers().filter(({ life }) => life?.raftModules !== undefined);
    const leaders = all.filter(({ leading }) => leading).sort((a, b) => b.term - a.term);
    const dice = random.next();
    if (leaders.length > 1 && dice < 0.8) return kind === 'read' ? leaders.at(-1) : leaders[0];
    const some = leaders.length > 0 && dice < (kind === 'read' ? 0.5 : 0.97) ? leaders : all;
    return some[randomInt(random, some.length)];
  }

  #within(ending: Promise<Ending>): Promise<Ending> {
    const { promise, resolve } = Promise.withResolvers<Ending>();
    const cancel = this.#modules.time.after(PATIENCE_MS, () => resolve('unknown'));
    void ending.then(resolve).finally(cancel);
    return promise;
  }

  async #carryOut(manager: SimManager, wish: PlannedOperation<unknown>): Promise<Ending> {
    try {
      const delayMs = this.#modules.random.next() * WAY_MS_MAX;
      return (await manager.ask((life) => fulfil(life, wish), delayMs)) ?? 'unknown';
    } catch (error) {
      return endingOf(codeOf(error));
    }
  }
}

async function fulfil({ store }: ProcessState, wish: PlannedOperation<unknown>): Promise<Ending> {
  if (store === undefined) return 'forget';
  if (wish.kind === 'read') {
    await store.readBarrier();
    return { output: wish.look(store.view()) };
  }
  const transaction = wish.plan(store.view());
  if (transaction === undefined) return 'forget';
  await store.update(transaction);
  return { output: wish.output };
}

/** These codes mean that nothing was changed. */
function endingOf(code: string): Ending {
  return code === 'UNAVAILABLE' || code === 'OUT_OF_SEQUENCE' || code === 'CONFLICT' ? 'forget' : 'unknown';
}

import { StoreMachine } from '#manager/store/machine.ts';
import type { StoreView } from '#manager/store/view.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import { readSurvival, type SurvivingState } from '../checks/survival.ts';
import type { SimGroup } from '../group/group.ts';
import { type SimManager, STATE_DIR } from '../group/manager.ts';

const LEADS_WITHIN_MS = 20_000;
const POLL_EVERY_MS = 5;
/** An interrupted recovery is repeated; the last attempt is never interrupted. */
const STARTS_MAX = 3;
const CUT_SHORT_CHANCE = 0.4;
const OPERATIONS_MAX = 14;
/** Managers that join after the recovery. */
const JOIN_MAX = 2;

/** All managers but one are lost for good, and the remaining one continues alone with its own state. */
export class Disaster {
  readonly #group: SimGroup;
  readonly #random: Random;
  /** Called with the survivor's state before any client uses it. */
  readonly #begins: (view: StoreView) => void;

  constructor(group: SimGroup, random: Random, begins: (view: StoreView) => void) {
    this.#group = group;
    this.#random = random;
    this.#begins = begins;
  }

  async happen(): Promise<void> {
    const survivors = this.#group.managers.filter((one) => readSurvival(one.disk, STATE_DIR) !== undefined);
    const survivor = survivors[randomInt(this.#random, survivors.length)];
    if (survivor === undefined) return;
    this.#group.loseAllBut(survivor, this.#random.next() < 0.5);
    const survival = await this.#goOnAlone(survivor);
    if (survival === undefined || !(await this.#comesToLead(survivor))) return;
    this.#check(survivor, survival);
    this.#group.isClosed = false;
    for (let count = randomInt(this.#random, JOIN_MAX + 1); count > 0; count -= 1)
      await this.#group.changes.add();
  }

  /** Returns the state with which the survivor continued. */
  async #goOnAlone(survivor: SimManager): Promise<SurvivingState | undefined> {
    for (let attempt = 1; attempt <= STARTS_MAX; attempt += 1) {
      const survival = readSurvival(survivor.disk, STATE_DIR);
      if (survival === undefined) break;
      this.#group.checker.goOnAlone(survivor.raftId, survival);
      await this.#startAlone(survivor, attempt < STARTS_MAX && this.#random.next() < CUT_SHORT_CHANCE);
      if (survivor.life?.raftModules !== undefined) return survival;
    }
    this.#group.checker.violate(`alone: ${survivor.name} does not go on with what it has`);
    return undefined;
  }

  async #startAlone(survivor: SimManager, isCutShort: boolean): Promise<void> {
    this.#group.note(`fault: ${survivor.name} goes on alone`);
    const started = survivor.start(undefined, true);
    const { life } = survivor;
    if (life === undefined) return started;
    if (isCutShort) life.disk.operationsLeft = randomInt(this.#random, OPERATIONS_MAX);
    await Promise.race([started, life.died]);
    life.disk.operationsLeft = Number.POSITIVE_INFINITY;
  }

  async #comesToLead(survivor: SimManager): Promise<boolean> {
    const { time, checker } = this.#group;
    for (let ms = 0; ms < LEADS_WITHIN_MS && !survivor.leading; ms += POLL_EVERY_MS)
      await time.sleep(POLL_EVERY_MS);
    if (!survivor.leading) checker.violate(`alone: ${survivor.name} does not come to lead`);
    return survivor.leading;
  }

  /** The survivor's state must equal the result of its own log up to the last entry, committed or not. */
  #check({ name, life }: SimManager, { lastIndex }: SurvivingState): void {
    if (life === undefined) return;
    const { checker } = this.#group;
    const { machine } = life;
    const again = new StoreMachine();
    again.apply(checker.history().filter(({ index }) => index <= machine.version));
    if (machine.version < lastIndex || again.hash() !== machine.hash())
      checker.violate(`alone: ${name} has another state than its log makes, up to entry ${lastIndex}`);
    this.#begins(machine.view());
  }
}

import { nullLog } from '#proto/base/log.ts';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import type { NodeRole } from '#proto/types/states.ts';
import { TraceLog } from '../trace-log.ts';
import { RoleCluster } from './role-cluster.ts';
import type { RoleNode } from './role-node.ts';

export interface RoleHistoryOpts {
  readonly seed: number;
  /** False plants a bug: a node accepts a certificate with another role than the latest one that it was sent. */
  readonly comparesRoles?: boolean;
  /** Called with a line of text for each event. */
  readonly tell?: (line: string) => void;
}

export interface RoleHistoryReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly figures: Readonly<Record<'commands' | 'kills' | 'leaves', number>>;
}

const STORM_MS = 5_000;
const PAUSE_MS_MAX = 400;
const AGREES_WITHIN_MS = 60_000;
const LEAVE_MS_MAX = 5_000;
const OPERATORS = 2;
/** Number of role changes without concurrent faults: every command must succeed, and the cluster must follow it. */
const CALM_ROUNDS = 8;

/**
 * Runs one history: operators change roles while nodes leave, join, are removed and are killed. Then all nodes run,
 * and spec, certificate, vote and manager of each must agree. Never throws.
 */
export function simulateRoles(opts: RoleHistoryOpts): Promise<RoleHistoryReport> {
  return new RoleHistory(opts).run();
}

class RoleHistory {
  readonly #opts: RoleHistoryOpts;
  readonly #random: Random;
  readonly #cluster: RoleCluster;
  readonly #figures = { commands: 0, kills: 0, leaves: 0 };
  #isStorm = true;
  #isLeaving = false;

  constructor(opts: RoleHistoryOpts) {
    this.#opts = opts;
    this.#random = seededRandom(opts.seed);
    const note = (text: string): void => this.#tell(text);
    const log = opts.tell === undefined ? nullLog : new TraceLog(note, '');
    const { comparesRoles = true } = opts;
    this.#cluster = new RoleCluster({ comparesRoles }, { random: this.#random, note, log });
  }

  async run(): Promise<RoleHistoryReport> {
    const { group } = this.#cluster;
    await this.#cluster.form(3, 2);
    await this.#agree('the cluster has formed');
    const operators = Array.from({ length: OPERATORS }, () => this.#operate());
    await group.time.run(group.time.nowMs + STORM_MS, () => group.checker.violation !== undefined);
    this.#isStorm = false;
    this.#restart();
    await group.ended(Promise.all(operators));
    await this.#clearUp();
    await this.#agree('all is well again');
    for (let round = 1; round <= CALM_ROUNDS && group.checker.violation === undefined; round += 1) {
      await group.ended(this.#changeRoles(this.#anyone()));
      await this.#agree('roles were changed once more');
    }
    const { violation } = group.checker;
    this.#tell(violation === undefined ? 'nothing wrong' : `VIOLATION ${violation}`);
    return { seed: this.#opts.seed, violation, figures: this.#figures };
  }

  /** Runs the commands of one operator, one after the other. */
  async #operate(): Promise<void> {
    while (this.#isStorm) {
      await this.#cluster.group.time.sleep(this.#random.next() * PAUSE_MS_MAX);
      const node = this.#anyone();
      const dice = this.#random.next();
      if (dice < 0.5) await this.#changeRoles(node);
      else if (dice < 0.7) this.#kill(node);
      else if (dice < 0.85) this.#restart();
      else if (dice < 0.95) await this.#replace(node);
      else await this.#remove(node);
    }
  }

  /** Promotes and demotes without waiting for the result. */
  async #changeRoles({ id }: RoleNode): Promise<void> {
    const first = randomInt(this.#random, 2);
    const count = 1 + randomInt(this.#random, 4);
    for (let at = 0; at < count; at += 1) {
      this.#figures.commands += 1;
      await this.#cluster.command((first + at) % 2 === 0 ? 'manager' : 'worker', id);
    }
  }

  #kill(node: RoleNode): void {
    if (node.daemon === undefined || this.#isLeaving) return;
    this.#tell(`${node.raft.name} is killed`);
    this.#figures.kills += 1;
    node.kill(this.#random.next() < 0.5);
  }

  #restart(): void {
    for (const node of this.#cluster.nodes) {
      if (node.daemon !== undefined || node.role === undefined) continue;
      this.#tell(`${node.raft.name} starts`);
      void node.start('again');
    }
  }

  /** The node leaves and its machine joins again at once, unless the remaining managers could lose their quorum. */
  async #replace(node: RoleNode): Promise<void> {
    const { nodes } = this.#cluster;
    const isWhole = nodes.every(({ daemon }) => daemon !== undefined) && !this.#cluster.disagreement();
    const managers = nodes.filter(({ role }) => role === 'manager').length;
    if (this.#isLeaving || !isWhole || managers < 2) return;
    this.#isLeaving = true;
    this.#figures.leaves += 1;
    this.#tell(`${node.raft.name} leaves`);
    await node.leave(LEAVE_MS_MAX);
    if (node.role === undefined) await this.#rejoin(node);
    else this.#restart();
    this.#isLeaving = false;
  }

  /** The old entry of the node stays in the list until it is demoted and removed. */
  async #rejoin(node: RoleNode): Promise<void> {
    const { nodes } = this.#cluster;
    nodes.splice(nodes.indexOf(node), 1);
    const role: NodeRole = this.#random.next() < 0.5 ? 'manager' : 'worker';
    await this.#cluster.join(role);
    await this.#cluster.forget(node.id);
  }

  /** A running worker is removed by force; its machine leaves, and joins again. */
  async #remove(node: RoleNode): Promise<void> {
    if (this.#isLeaving || node.daemon === undefined) return;
    this.#isLeaving = true;
    await this.#cluster.command('remove', node.id);
    if (this.#cluster.isForgotten(node.id)) {
      await node.leave(LEAVE_MS_MAX);
      await this.#rejoin(node);
    }
    this.#isLeaving = false;
  }

  async #clearUp(): Promise<void> {
    const { group } = this.#cluster;
    this.#restart();
    await group.until(() => group.leader() !== undefined, 'somebody leads');
    for (const node of this.#cluster.nodes.filter((one) => this.#cluster.isCutOff(one))) {
      this.#tell(`${node.raft.name} knows no manager any more`);
      await group.ended(node.leave(LEAVE_MS_MAX).then(() => this.#rejoin(node)));
    }
  }

  #agree(when: string): Promise<void> {
    const { group } = this.#cluster;
    this.#tell(when);
    return group
      .until(() => this.#cluster.disagreement() === undefined, 'roles agree', AGREES_WITHIN_MS)
      .then(() => {
        const other = this.#cluster.disagreement();
        if (other !== undefined) this.#tell(other);
      });
  }

  #anyone(): RoleNode {
    const { nodes } = this.#cluster;
    return nodes[randomInt(this.#random, nodes.length)] as RoleNode;
  }

  #tell(text: string): void {
    this.#opts.tell?.(`${this.#cluster.group.time.nowMs.toFixed(1).padStart(9)} ${text}`);
  }
}

import { signalDaemon } from '#deploy/local/daemon.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { goBackBy } from './backups.ts';
import { type History, nodeOf } from './history.ts';
import { type Moment, type Rewind, type Span, Violation, withAll } from './model.ts';
import type { Outage } from './plan.ts';
import { continuesByItself, STANDBY_MS } from './project.ts';

/** A silent node is down after this time. */
const DOWN_MS = 20_000;
/** A node is down after 15 seconds, and its lease ends 40 seconds later. */
export const LATE_MS = 65_000;
/** How long the operator waits for "No problems". If they stay, nothing is promised. */
const CALM_MS_MAX = 30_000;
/** While all nodes run and status does not complain, a copy is renewed within this time, also on a busy machine. */
const COPY_AGE_MS_MAX = STANDBY_MS + 120_000;
/** These tell of the past, and excuse no failover. */
const PAST_PROBLEMS: readonly string[] = ['writes-lost', 'job-due'];
const GIVES_UP = /^shoal volume (failover|restore) /;

/** What the operator knew when the node went away. */
interface Scene extends Outage {
  readonly node: string;
  readonly hasData: boolean;
  readonly isCalm: boolean;
  readonly volume: VolumeView;
  readonly beganMs: number;
}

/** Takes a node away, brings it back, and judges what has become of the data. */
export async function runOutage(history: History, outage: Outage): Promise<void> {
  const { operator } = history;
  const drained = outage.isAlone && outage.target === 'data' && nodeOf('other', await history.volume());
  if (drained) await operator.run(`docker node update --availability drain ${drained}`);
  const scene = await sceneOf(history, { ...outage, isAlone: drained !== false });
  await new Absence(history, scene).run(async () => {
    if (drained) await operator.run(`docker node update --availability active ${drained}`);
  });
  history.wholeSinceMs = Date.now();
}

async function sceneOf(history: History, outage: Outage): Promise<Scene> {
  const { operator, note } = history;
  let problems: string[] = [];
  const isCalm = await operator.sees(
    async () => {
      const found = await operator.problems(PAST_PROBLEMS);
      problems = found.map(({ Summary, Cause }) => `${Summary} (${Cause})`);
      return problems.length === 0;
    },
    outage.isAlone ? 0 : CALM_MS_MAX,
  );
  const volume = await history.volume();
  const node = nodeOf(outage.target, volume);
  // Without the state of its only manager the cluster is gone, which is the action `disaster`.
  const kind = node === 'm1' && ['dead-disk', 'rejoin'].includes(outage.kind) ? 'power-cut' : outage.kind;
  note(
    `  status: ${problems.join('; ') || 'No problems'}; data on ${volume.Node}, copy ${JSON.stringify(volume.Standby)}`,
  );
  return { ...outage, kind, node, hasData: node === volume.Node, isCalm, volume, beganMs: Date.now() };
}

class Absence {
  readonly #history: History;
  readonly #scene: Scene;
  /** The data's node has gone without a word, and the labels ask Shoal to go on without it. */
  readonly #isAutomatic: boolean;
  /** The volume as it was shown to the operator who gave its node up. */
  #givenUp: VolumeView | undefined;
  #goneMs = 0;

  constructor(history: History, scene: Scene) {
    this.#history = history;
    this.#scene = scene;
    this.#isAutomatic =
      scene.hasData && ['power-cut', 'dead-disk'].includes(scene.kind) && continuesByItself(history.project);
  }

  async run(afterReturn: () => Promise<void>): Promise<void> {
    const [history, { kind, node, beganMs, takesAside }] = [this.#history, this.#scene];
    history.note(`${node}: ${kind}`);
    await this.#leave();
    this.#goneMs = Date.now();
    await this.#stayAway();
    // What was confirmed after the application had come back must survive the return of the node.
    const continuedMs = this.#isServed() ? Date.now() : undefined;
    history.note(
      `${node} returns; the application ${continuedMs ? 'has answered' : 'was silent'} without it`,
    );
    await this.#return();
    await afterReturn();
    await this.#repair();
    const span = { fromMs: beganMs, untilMs: continuedMs ?? Date.now() };
    await history.written();
    const left = history.model.momentOf({ fromMs: beganMs, untilMs: this.#goneMs });
    const lost = await history.check(this.#rewinds(span));
    if (lost.length === 0 || this.#givenUp?.Recovery === 'restore') return;
    await history.checkReport(lost);
    if (takesAside && kind !== 'dead-disk') await this.#takeAside(withAll(left, lost));
  }

  async #takeAside(left: Moment): Promise<void> {
    const history = this.#history;
    const { Name, Losses = [] } = await history.volume();
    const id = Math.max(...Losses.map(({ ID }) => ID));
    await history.operator.until('the loss names the old folders', async () => {
      const losses = (await history.operator.volumes()).flatMap((volume) => volume.Losses ?? []);
      return losses.every(({ ID, Path }) => ID !== id || Path !== undefined);
    });
    await goBackBy(history, left, `shoal volume restore ${Name} --from-aside --loss ${id} --yes`);
  }

  async #leave(): Promise<void> {
    const [{ lab, operator }, { kind, node }] = [this.#history, this.#scene];
    const server = lab.server(node);
    if (kind === 'shutdown') return server.shutDown();
    if (kind === 'stopped-daemon') return server.stop('SIGTERM');
    if (kind === 'frozen-daemon') return void (await signalDaemon(server.node, 'SIGSTOP'));
    if (kind === 'power-cut') return server.powerOff();
    if (kind === 'dead-disk') return server.disk.cutPower();
    await operator.run('docker swarm leave --force', node);
    await operator.join(node);
  }

  async #stayAway(): Promise<void> {
    const [{ operator }, { kind, node, end, hasData, isCalm, isAlone }] = [this.#history, this.#scene];
    if (kind === 'frozen-daemon') return this.#hang();
    if (end === 'soon') return;
    if (this.#isAutomatic && isCalm) return this.#requireService();
    if (end === 'next' && hasData && node !== 'm1' && kind !== 'rejoin' && !isAlone) return this.#giveUp();
    const runsOn = !hasData || kind === 'stopped-daemon';
    await operator.sees(() => !runsOn && this.#isServed(), LATE_MS);
    if (runsOn && isCalm) await this.#requireService();
  }

  /** The daemon hangs until its node is down, or until a lease would have ended a while ago. */
  async #hang(): Promise<void> {
    const [{ operator, model }, { end, isCalm }] = [this.#history, this.#scene];
    await operator.wait(end === 'soon' ? DOWN_MS : DOWN_MS + LATE_MS);
    if (isCalm) model.checkReachable({ fromMs: this.#goneMs, untilMs: Date.now() });
  }

  async #requireService(): Promise<void> {
    const { kind, node } = this.#scene;
    if (!(await this.#history.isServedAsPromised(Date.now())))
      throw new Violation('promise', `the application stays silent after the ${kind} of ${node}`);
  }

  /** The operator does not expect the node back, and continues from a copy if status offers that. */
  async #giveUp(): Promise<void> {
    const [history, { kind, node }] = [this.#history, this.#scene];
    await history.operator.sees(async () => {
      if (kind !== 'stopped-daemon' && this.#isServed()) return true;
      const command = (await history.lastResorts()).find((each) => GIVES_UP.test(each));
      if (command === undefined) return false;
      if (kind === 'stopped-daemon') {
        history.note(`${node} is switched off, because the manual asks to end the old task first`);
        await history.lab.server(node).powerOff();
        this.#goneMs = Date.now();
      }
      await this.#follow(command, true);
      return true;
    }, LATE_MS);
  }

  async #follow(command: string, isDataGone: boolean): Promise<void> {
    const shown = await this.#history.volume();
    const { code } = await this.#history.operator.try(command);
    if (code === 0 && isDataGone && GIVES_UP.test(command)) this.#givenUp ??= shown;
  }

  async #return(): Promise<void> {
    const [{ lab, operator }, { kind, node }] = [this.#history, this.#scene];
    const server = lab.server(node);
    if (kind === 'dead-disk') {
      await server.powerOff();
      await server.powerOn('empty');
      await operator.join(node);
    } else if (!server.isOn) await server.powerOn();
    else if (kind === 'stopped-daemon') await server.start();
    else if (kind === 'frozen-daemon') await signalDaemon(server.node, 'SIGCONT');
    await operator.untilManaged();
  }

  /** After a machine has joined anew, the operator does what `next:` says. That is no consent while a server has the data. */
  async #repair(): Promise<void> {
    const [history, { kind, hasData }] = [this.#history, this.#scene];
    const tried = new Set<string>();
    await history.operator.until('all nodes and volumes are ready', async () => {
      if (await history.operator.isWhole()) return true;
      if (kind !== 'rejoin' && kind !== 'dead-disk') return false;
      const command = (await history.advice()).find(
        (each) => !tried.has(each) && !/acknowledge|aside|deploy/.test(each),
      );
      if (command === undefined) return false;
      tried.add(command);
      await this.#follow(command, hasData && kind === 'dead-disk');
      return false;
    });
  }

  /** Returns how far the labels or the operator have let the data go back; nothing if all must be there. */
  #rewinds(span: Span): Rewind[] {
    const [{ model, backup, project, wholeSinceMs }, { volume, isCalm, beganMs }] = [
      this.#history,
      this.#scene,
    ];
    if (!this.#isAutomatic && this.#givenUp === undefined) return [];
    // PostgreSQL fails over by itself only without loss.
    if (project.isPostgres && (this.#givenUp === undefined || this.#givenUp.Standby?.NoLoss)) return [];
    const since = (fromMs: number) => model.momentOf({ fromMs, untilMs: this.#goneMs });
    const shownMs = Date.parse((this.#givenUp ?? volume).Standby?.At ?? '') || 0;
    const isRestored = this.#givenUp ? this.#givenUp.Recovery === 'restore' : project.policy === 'restore';
    const dueMs = project.isPostgres ? 0 : beganMs - COPY_AGE_MS_MAX;
    const copy = isRestored ? backup : since(Math.max(shownMs, isCalm && dueMs > wholeSinceMs ? dueMs : 0));
    const rule = isRestored ? 'moment' : 'promise';
    return [copy ?? [], since(Infinity)].flat().map((to) => ({ ...span, to, rule }));
  }

  #isServed(): boolean {
    return this.#history.client.servedMs > this.#goneMs;
  }
}

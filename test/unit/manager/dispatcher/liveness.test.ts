import test from 'ava';
import { Liveness } from '#manager/dispatcher/liveness.ts';
import type { NodeId } from '#proto/types/ids.ts';

const PERIOD_MS = 5_000;
const GRACE_MS = 3 * PERIOD_MS;

const id = (name: string): NodeId => name as NodeId;

/** The liveness state of a leader at a virtual time. Managers in `managers` report all the time. */
class Scene {
  readonly liveness = new Liveness(() => ({ periodMs: PERIOD_MS, missesMax: 3 }));
  readonly managers = new Set<string>();
  /** Counts the starts of all managers. */
  #starts = 0;
  readonly #processes = new Map<string, number>();
  nowMs = 0;

  alive(manager: string, ...nodes: string[]): void {
    this.managers.add(manager);
    this.#hear(manager);
    for (const node of nodes) this.#report(manager, node, { alive: true, silentMs: 0 });
  }

  /** The manager has a session of the node, but has not heard it for a while. */
  silent(manager: string, node: string, silentMs: number): void {
    this.alive(manager);
    this.#report(manager, node, { alive: true, silentMs });
  }

  lost(manager: string, node: string, silentMs = 0): void {
    this.#report(manager, node, { alive: false, silentMs });
  }

  bye(manager: string, node: string, gone: string): void {
    this.#report(manager, node, { alive: false, silentMs: 0, gone });
  }

  /** The manager starts again without having been silent for long, and has no session any more. */
  restarted(manager: string): void {
    this.#starts += 1;
    this.#processes.set(manager, this.#starts);
    this.#hear(manager);
  }

  #hear(manager: string): void {
    const process = this.#processes.get(manager) ?? 0;
    this.liveness.managerReported({ managerId: id(manager), process }, this.nowMs);
  }

  #report(manager: string, node: string, report: { alive: boolean; silentMs: number; gone?: string }): void {
    this.liveness.nodeReported(id(manager), { nodeId: id(node), ...report }, this.nowMs);
  }

  pass(ms: number): void {
    for (const untilMs = this.nowMs + ms; this.nowMs < untilMs;) {
      this.nowMs = Math.min(this.nowMs + 500, untilMs);
      for (const manager of this.managers) this.#hear(manager);
      this.liveness.sweep(this.nowMs);
    }
  }

  state(node: string): string | undefined {
    return this.liveness.statusOf(id(node), this.nowMs)?.state;
  }
}

test('liveness: a node is ready from the first report of its session, as long as its manager keeps reporting', (t) => {
  const scene = new Scene();
  scene.alive('m1', 'a');
  t.is(scene.state('a'), 'ready');
  scene.pass(10 * GRACE_MS);
  t.is(scene.state('a'), 'ready');
});

test('liveness: a node without a session is down three periods after its last message, not before', (t) => {
  const scene = new Scene();
  scene.alive('m1', 'a', 'b', 'c');
  scene.lost('m1', 'a', 4_000);
  scene.pass(GRACE_MS - 4_000 - 1);
  t.is(scene.state('a'), undefined);
  scene.pass(1);
  t.deepEqual(scene.liveness.statusOf(id('a'), scene.nowMs), {
    state: 'down',
    message: 'heartbeat failure',
  });
  t.is(scene.state('b'), 'ready');
});

test('liveness: a node that connects to another manager within the grace period stays ready', (t) => {
  const scene = new Scene();
  scene.alive('m1', 'a');
  scene.lost('m1', 'a');
  scene.pass(GRACE_MS - 1_000);
  scene.alive('m2', 'a');
  scene.pass(GRACE_MS);
  t.is(scene.state('a'), 'ready');
});

test('liveness: after a node moved to another manager, reports of the former one are ignored', (t) => {
  const scene = new Scene();
  scene.alive('m1', 'a');
  scene.alive('m2', 'a');
  scene.lost('m1', 'a', 60_000);
  scene.bye('m1', 'a', 'late');
  scene.pass(GRACE_MS);
  t.is(scene.state('a'), 'ready');
  t.is(scene.liveness.holderOf(id('a')), id('m2'));
});

test('liveness: a node returned after a power failure; the end of its former session, of which a new leader hears last, has no effect', (t) => {
  const scene = new Scene();
  scene.alive('m2', 'a');
  scene.silent('m1', 'a', GRACE_MS - 1);
  t.is(scene.liveness.holderOf(id('a')), id('m2'));
  scene.lost('m1', 'a', GRACE_MS);
  scene.pass(10 * GRACE_MS);
  t.is(scene.state('a'), 'ready');
  t.is(scene.liveness.holderOf(id('a')), id('m2'));
});

test('liveness: a node that says goodbye is down at once with its reason, and ready again after it reconnects', (t) => {
  const scene = new Scene();
  scene.alive('m1', 'a');
  scene.bye('m1', 'a', 'node is leaving');
  t.deepEqual(scene.liveness.statusOf(id('a'), 0), { state: 'down', message: 'node is leaving' });
  scene.alive('m1', 'a');
  t.is(scene.state('a'), 'ready');
});

test('liveness: after a manager is lost, its nodes have a full grace period to connect elsewhere', (t) => {
  const scene = new Scene();
  scene.alive('m1', 'a', 'b');
  scene.alive('m2', 'c');
  scene.managers.delete('m1');
  scene.pass(PERIOD_MS + GRACE_MS - 1_000);
  t.is(scene.state('a'), undefined);
  scene.alive('m2', 'a');
  scene.pass(1_000);
  t.deepEqual([scene.state('a'), scene.state('b'), scene.state('c')], ['ready', 'down', 'ready']);
});

test('liveness: a lost manager is unknown at its next report, so that it must report all its nodes', (t) => {
  const scene = new Scene();
  const m1 = { managerId: id('m1'), process: 1 };
  t.false(scene.liveness.managerReported(m1, 0));
  t.true(scene.liveness.managerReported(m1, 1));
  scene.pass(PERIOD_MS + 1);
  t.false(scene.liveness.managerReported(m1, scene.nowMs));
  t.false(scene.liveness.managerReported({ ...m1, process: 2 }, scene.nowMs), 'it was started again');
});

test('liveness: a restarted manager has no sessions, so a node that went to another one is down when it falls silent', (t) => {
  const scene = new Scene();
  scene.alive('m1', 'a', 'b');
  scene.restarted('m1');
  scene.alive('m2', 'a');
  scene.pass(GRACE_MS);
  t.deepEqual([scene.state('a'), scene.state('b')], ['ready', 'down']);
  scene.lost('m2', 'a');
  scene.pass(GRACE_MS);
  t.is(scene.state('a'), 'down');
});

test('liveness: under a new leader, unreported nodes are unknown after one period and down after twice the grace period', (t) => {
  const scene = new Scene();
  scene.liveness.inherit([id('a'), id('b')], 0);
  t.is(scene.state('a'), undefined);
  scene.pass(PERIOD_MS);
  t.deepEqual([scene.state('a'), scene.state('b')], ['unknown', 'unknown']);
  scene.alive('m1', 'b');
  t.is(scene.state('b'), 'ready');
  scene.pass(2 * GRACE_MS - PERIOD_MS - 500);
  t.is(scene.state('a'), 'unknown');
  scene.pass(500);
  t.deepEqual([scene.state('a'), scene.state('b')], ['down', 'ready']);
});

test('liveness: if many nodes fall silent at once, their grace period doubles; a goodbye still counts at once', (t) => {
  const scene = new Scene();
  const nodes = Array.from({ length: 10 }, (_, i) => `n${i}`);
  scene.alive('m1', ...nodes);
  for (const node of nodes.slice(0, 4)) scene.lost('m1', node);
  scene.bye('m1', 'n9', 'bye');
  t.is(scene.state('n9'), 'down');
  scene.pass(2 * GRACE_MS - 500);
  t.is(scene.state('n0'), undefined);
  scene.pass(500);
  t.deepEqual(
    nodes.slice(0, 4).map((node) => scene.state(node)),
    ['down', 'down', 'down', 'down'],
  );
  t.is(scene.state('n5'), 'ready');
});

test('liveness: if 3 of 10 nodes or 1 of 3 fall silent, the grace period is the normal one', (t) => {
  const scene = new Scene();
  scene.alive('m1', ...Array.from({ length: 10 }, (_, i) => `n${i}`));
  for (const node of ['n0', 'n1', 'n2']) scene.lost('m1', node);
  scene.pass(GRACE_MS);
  t.deepEqual(
    ['n0', 'n1', 'n2'].map((node) => scene.state(node)),
    ['down', 'down', 'down'],
  );
  const small = new Scene();
  small.alive('m1', 'a', 'b', 'c');
  small.lost('m1', 'a');
  small.pass(GRACE_MS);
  t.is(small.state('a'), 'down');
});

test('liveness: the lost session of a node that was never alive has no effect', (t) => {
  const scene = new Scene();
  scene.lost('m1', 'a', 60_000);
  scene.pass(GRACE_MS);
  t.is(scene.state('a'), undefined);
});

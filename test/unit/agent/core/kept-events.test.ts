import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { streamOwnEvents } from '#agent/api/access/events.ts';
import type { Scope } from '#agent/api/access/scope.ts';
import { EventBus } from '#agent/core/events.ts';
import { KeptEvents } from '#agent/core/kept-events.ts';
import { nullLog } from '#proto/base/log.ts';
import { route } from '#proto/http/router.ts';
import { callRoutes } from '#test/support/routes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

class Daemon implements Disposable {
  readonly root = mkdtempSync(join(tmpdir(), 'shoal-events-'));
  readonly clock = new VirtualClock();
  kept!: KeptEvents;
  bus!: EventBus;

  constructor(bytesMax = 1e7) {
    this.start(bytesMax);
  }

  start(bytesMax = 1e7): void {
    const { clock } = this;
    this.kept = new KeptEvents({ folder: join(this.root, 'events'), bytesMax }, { clock, log: nullLog });
    this.bus = new EventBus({ clock, kept: this.kept });
  }

  async ids(): Promise<string[]> {
    return await Array.fromAsync(this.bus.since(0n), ({ id }) => id);
  }

  [Symbol.dispose](): void {
    this.kept[Symbol.dispose]();
    rmSync(this.root, { recursive: true });
  }
}

test('kept events: survive a restart, for 30 days', async (t) => {
  using daemon = new Daemon();
  daemon.bus.emit('container', 'die', 'old', {});
  await daemon.clock.advance(20 * 86_400_000);
  daemon.bus.emit('container', 'die', 'new', {});
  daemon.kept[Symbol.dispose]();
  daemon.start();
  t.deepEqual(await daemon.ids(), ['old', 'new']);
  await daemon.clock.advance(11 * 86_400_000);
  t.deepEqual(await daemon.ids(), ['new']);
});

test('kept events: the arguments of a command reach only the listeners', async (t) => {
  using daemon = new Daemon();
  const live: string[] = [];
  daemon.bus.on(({ action }) => live.push(action));
  daemon.bus.emit('container', 'exec_start: mysql -psecret\n-e x', 'a', {});
  t.deepEqual(live, ['exec_start: mysql -psecret\n-e x']);
  t.like(await Array.fromAsync(daemon.bus.since(0n)), [{ action: 'exec_start: mysql …' }]);
});

test('kept events: a stream goes from stored over unwritten to new events without a gap or a repeat', async (t) => {
  using daemon = new Daemon();
  let count = 0;
  const emit = (): void => daemon.bus.emit('container', 'start', String(count++), {});
  while (count < 500) emit();
  await daemon.clock.advance(1_000);
  while (count < 510) emit();
  const [stop, received] = [new AbortController(), [] as number[]];
  for await (const { id } of daemon.bus.stream(0n, stop.signal)) {
    received.push(Number(id));
    if (count < 1_200) emit();
    else stop.abort();
    if (count % 100 === 0) await daemon.clock.advance(1_000);
  }
  t.deepEqual(received, [...Array(1_200).keys()]);
});

test('kept events: neither health checks nor a failing service push out the others', async (t) => {
  using daemon = new Daemon(100_000);
  daemon.bus.emit('container', 'die', 'rare', {}, 'local', { serviceId: 'quiet' });
  for (let count = 0; count < 1_500; count++) {
    daemon.bus.emit('container', 'exec_die', 'check', {}, 'local', { serviceId: 'quiet', isRoutine: true });
    daemon.bus.emit('container', 'die', `crash ${count}`, {}, 'local', { serviceId: 'noisy' });
  }
  await daemon.clock.advance(1_000);
  const ids = await daemon.ids();
  t.deepEqual([ids[0], ids.at(-1)], ['rare', 'crash 1499']);
  t.true(ids.length > 500 && ids.length < 800);
  t.true(ids.filter((id) => id === 'check').length < 10);
});

test('kept events: wait in memory while they cannot be written', async (t) => {
  using daemon = new Daemon();
  writeFileSync(join(daemon.root, 'events'), '');
  daemon.bus.emit('container', 'die', 'a', {});
  await daemon.clock.advance(1_000);
  t.deepEqual(await daemon.ids(), ['a']);
  rmSync(join(daemon.root, 'events'));
  daemon.kept[Symbol.dispose]();
  daemon.start();
  t.deepEqual(await daemon.ids(), ['a']);
});

test('kept events: a manager copies the cluster’s events that it has missed, and forgets them when it leaves', async (t) => {
  using one = new Daemon();
  using other = new Daemon();
  for (const id of ['missed', 'both']) one.bus.emit('service', 'create', id, {}, 'swarm', { key: '1' });
  one.bus.emit('image', 'pull', 'foreign', {});
  await Promise.all([one.clock.advance(1_000), other.clock.advance(500)]);
  other.bus.emit('service', 'create', 'both', {}, 'swarm', { key: '1' });
  other.bus.emit('image', 'pull', 'own', {});
  other.kept.addFrom('m1', one.kept.sharedAfter(other.kept.serialOf('m1')));
  t.deepEqual(await other.ids(), ['missed', 'both', 'own']);
  t.deepEqual(one.kept.sharedAfter(other.kept.serialOf('m1')).events, []);
  other.kept.forgetCluster();
  t.deepEqual(await other.ids(), ['own']);
});

test('kept events: a viewer reads those of its project, also of removed services', async (t) => {
  using daemon = new Daemon();
  for (const project of ['shop', 'blog']) {
    daemon.bus.emit('task', 'fail', `task of ${project}`, {}, 'swarm', { project });
    daemon.bus.emit('container', 'die', `removed of ${project}`, {}, 'local', {
      serviceId: 's',
      firstProject: project,
    });
  }
  daemon.bus.emit('container', 'start', 'moved', {}, 'local', { serviceId: 's', firstProject: 'shop' });
  t.deepEqual((await eventsOfViewer(daemon, 'shop@0')).match(IDS), ['task of shop', 'removed of shop']);
});

const IDS = /(?<="ID":")[^"]+/g;

/** Returns the events that a viewer of the project `shop` gets, if that has this id. */
async function eventsOfViewer(daemon: Daemon, projectId: string, filters = {}): Promise<string> {
  await daemon.clock.advance(1_000);
  const engine = {
    modules: { events: daemon.bus, clock: daemon.clock, containers: new Map([['moved', {}]]) },
  };
  const caller = { rights: { isAdministrator: false, grants: [{ role: 'viewer', project: 'shop' }] } };
  const ownership = () => ({
    projectsOf: async (_: unknown, kind: string) => [kind === 'project' ? projectId : ''],
  });
  const events = route('GET /events', 'view', (request) =>
    streamOwnEvents({ engine, ownership, request: { ...request, caller } } as unknown as Scope),
  );
  const target = `/events?until=0s&filters=${encodeURIComponent(JSON.stringify(filters))}`;
  const { body } = await callRoutes([events], { method: 'GET', target, headers: {}, body: Buffer.alloc(0) });
  return body.toString();
}

test('kept events: a new project gets none of a removed one with its name', async (t) => {
  using daemon = new Daemon();
  daemon.bus.emit('task', 'fail', 'of 0.6.0', {}, 'swarm', { project: 'shop' });
  await daemon.clock.advance(1_000);
  const id = `shop@${daemon.clock.wallMs()}`;
  daemon.bus.emit('task', 'fail', 'late', {}, 'swarm', { project: 'shop@1' });
  daemon.bus.emit('container', 'die', 'left', {}, 'local', { serviceId: 's', firstProject: 'shop@1' });
  daemon.bus.emit('task', 'fail', 'own', {}, 'swarm', { project: id });
  t.deepEqual((await eventsOfViewer(daemon, id)).match(IDS), ['own']);
});

test('kept events: a viewer gets no command and no error, and no filter confirms one', async (t) => {
  using daemon = new Daemon();
  const owner = { serviceId: 's', firstProject: 'shop', isRoutine: true };
  daemon.bus.emit('container', 'exec_start: ping sesame', 'check', {}, 'local', owner);
  daemon.bus.emit('task', 'fail', 'task', { error: 'ping sesame: denied' }, 'swarm', { project: 'shop' });
  const text = await eventsOfViewer(daemon, 'shop@0');
  t.deepEqual([text.match(IDS), text.includes('sesame')], [['check', 'task'], false]);
  t.is(await eventsOfViewer(daemon, 'shop@0', { event: ['exec_start: ping sesame'] }), '');
  t.regex(await eventsOfViewer(daemon, 'shop@0', { event: ['exec_start'] }), /hidden from viewers/);
});

test('kept events: damage that SQLite does not notice stops neither readers nor the daemon', async (t) => {
  using daemon = new Daemon();
  for (const id of ['damaged', 'whole']) daemon.bus.emit('container', 'die', id, {});
  daemon.kept[Symbol.dispose]();
  {
    using database = new DatabaseSync(join(daemon.root, 'events', 'events.db'));
    database.exec(
      `UPDATE events SET json = 'x' WHERE json LIKE '%damaged%'; INSERT INTO shares VALUES ('none', 1e9)`,
    );
  }
  daemon.start();
  daemon.bus.emit('container', 'die', 'new', {});
  await daemon.clock.advance(1_000);
  t.deepEqual(await daemon.ids(), ['whole', 'new']);
});

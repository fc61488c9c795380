import test from 'ava';
import { changesOf, type Live, NOTHING_YET, withMessage } from '#deploy/console/model/live.ts';
import { Feed } from '#manager/observe/feed/feed.ts';
import { Picture } from '#manager/observe/feed/picture.ts';
import type { WatchMessage } from '#proto/api/watch.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { TaskState } from '#proto/types/states.ts';
import { placeTask, service, taskStatusIs } from '#test/support/store-changes.ts';
import { ApiLab, node } from '../../../manager/api/lab.ts';

function viewerOf(project: string): Caller {
  const rights = { isAdministrator: false, grants: [{ project, role: 'viewer' as const }] };
  return { name: project, credential: project, address: '', rights };
}

/** A console that applies what it is sent. While it is stalled, nothing counts as sent. */
class Page {
  readonly caller: Caller;
  readonly buffers: Buffer[] = [];
  live: Live = NOTHING_YET;
  stalled: (() => void)[] | undefined;
  isClosed = false;

  constructor(caller: Caller) {
    this.caller = caller;
  }

  send(message: Buffer, sent: () => void): void {
    this.buffers.push(message);
    this.live = withMessage(this.live, JSON.parse(message.toString()) as WatchMessage);
    if (this.stalled) this.stalled.push(sent);
    else sent();
  }

  close(): void {
    this.isClosed = true;
  }

  /** Returns `NODE SERVICE.SLOT STATE` of each task. */
  get tasks(): string[] {
    const all = [...this.live.tasksByNode.values()].flat();
    return all.map(({ NodeID, ServiceID, Slot, State }) => `${NodeID} ${ServiceID}.${Slot} ${State}`).sort();
  }
}

/** Opens a cluster with the nodes n1 and n2, and the service web. */
async function openFeed() {
  const lab = await ApiLab.open();
  const { store, clock } = lab.opened;
  await lab.write(node('n1'), node('n2'), service('web'));
  const status = { calls: 0, workMs: 0, summary: '', failure: undefined as Error | undefined };
  const statusFor = async () => {
    status.calls++;
    if (status.failure) throw status.failure;
    if (status.workMs > 0) await clock.sleep(status.workMs);
    const Deployments = [{ Stack: status.summary, Number: 1, Stage: 'updating' as const, Since: '' }];
    return { Level: 'ok' as const, Problems: [], Deployments, Services: [] };
  };
  const feed = new Feed({ store, clock, statusFor, log: nullLog });
  const open = (caller = ADMINISTRATOR) => {
    const page = new Page(caller);
    return Object.assign(page, { leave: feed.add(page) });
  };
  const place = (slot: number, on: string) => placeTask(lab.opened, { service: 'web', slot, node: on });
  return { lab, feed, clock, status, open, place, [Symbol.asyncDispose]: () => lab[Symbol.asyncDispose]() };
}

test('feed: differences lead to what a new snapshot shows, and leave other nodes as they are', async (t) => {
  await using opened = await openFeed();
  const { lab, clock, open, place } = opened;
  const [first] = [await place(1, 'n1'), await place(2, 'n2')];
  const page = open();
  t.deepEqual(page.tasks, ['n1 web.1 assigned', 'n2 web.2 assigned']);
  const before = page.live;
  await lab.write(taskStatusIs(first, TaskState.Failed), node('n10'));
  await lab.write(taskStatusIs(await place(1, 'n10'), TaskState.Running));
  await clock.advance(1_000);
  t.deepEqual(page.tasks, ['n10 web.1 running', 'n2 web.2 assigned']);
  t.deepEqual(
    page.live.nodes.map(({ Name }) => Name),
    ['local-manager', 'n1', 'n2', 'n10'],
  );
  t.is(page.live.tasksByNode.get('n2'), before.tasksByNode.get('n2'));
  t.true(changesOf(page.live, ['task']) > changesOf(before, ['task']));
  t.is(changesOf(page.live, ['service']), changesOf(before, ['service']));
  await lab.write({ kind: 'delete', table: 'node', id: 'n2' });
  await clock.advance(1_000);
  t.deepEqual(page.tasks, ['n10 web.1 running']);
  t.deepEqual({ ...open().live, changes: {} }, { ...page.live, changes: {} });
});

test('feed: a member learns nothing of other projects, until an object becomes its own', async (t) => {
  await using opened = await openFeed();
  const { lab, clock, open, place } = opened;
  t.is((await lab.call('POST', '/shoal/projects', { Name: 'shop' })).status, 201);
  const [outsider, member] = [open(viewerOf('shop')), open(viewerOf('default'))];
  await clock.advance(1_000);
  const before = outsider.live;
  await place(1, 'n1');
  await lab.write(service('db'));
  await clock.advance(2_000);
  t.is(outsider.live, before);
  t.deepEqual([member.tasks, member.live.changes.service], [['n1 web.1 assigned'], 1]);
  await lab.write({ kind: 'putOwner', owner: { id: 'service/web', project: 'shop' } });
  await clock.advance(1_000);
  t.deepEqual([outsider.tasks, member.tasks], [['n1 web.1 assigned'], []]);
  t.deepEqual([outsider.live.changes.service, member.live.changes.service], [1, 2]);
});

test('feed: viewers with equal rights share each message; work is paced by its cost, and ends with the last', async (t) => {
  await using opened = await openFeed();
  const { lab, clock, status, open } = opened;
  const pages = [open(), open({ ...ADMINISTRATOR, name: 'ann' })];
  status.workMs = 100;
  for (let second = 0; second < 10; second++) {
    await lab.write(node(`new${second}`));
    await clock.advance(1_000);
  }
  t.is(pages[0]?.buffers.at(-1), pages[1]?.buffers.at(-1));
  t.is(status.calls, 3);
  for (const page of pages) page.leave();
  await clock.advance(60_000);
  t.is(status.calls, 3);
});

test('feed: a slow reader gets no queue, but a snapshot when it has caught up', async (t) => {
  await using opened = await openFeed();
  const { clock, status, open, place } = opened;
  const [slow, fast] = [open(), open()];
  const stalled: (() => void)[] = [];
  slow.stalled = stalled;
  status.summary = 'x'.repeat(300_000);
  await clock.advance(6_000);
  const count = slow.buffers.length;
  for (const slot of [1, 2, 3]) {
    await place(slot, 'n1');
    await clock.advance(1_000);
  }
  t.deepEqual([slow.buffers.length, fast.tasks.length], [count, 3]);
  slow.stalled = undefined;
  for (const sent of stalled) sent();
  t.deepEqual([slow.buffers.length, slow.tasks], [count + 1, fast.tasks]);
});

test('feed: a quiet cluster sends a sign of life; a manager that has stopped closes its viewers', async (t) => {
  await using opened = await openFeed();
  const { clock, status, open } = opened;
  const page = open();
  await clock.advance(20_000);
  t.is(page.buffers.at(-1)?.toString(), '{}');
  status.failure = new ShoalError('NOT_MANAGER', 'demoted');
  await clock.advance(10_000);
  t.true(page.isClosed);
});

test('feed: viewers and tasks are bounded', async (t) => {
  await using opened = await openFeed();
  const { lab, feed, open, place } = opened;
  for (let count = 0; count < 50; count++) open();
  t.throws(() => feed.checkRoom(ADMINISTRATOR), { code: 'RESOURCE_EXHAUSTED' });
  t.notThrows(() => feed.checkRoom(viewerOf('default')));
  for (const slot of [1, 2, 3]) await place(slot, 'n1');
  const shown = (max: number) => withMessage(NOTHING_YET, new Picture(lab.view, max).snapshot());
  t.like(
    [shown(2), shown(3)].map(({ tasks, isPartial }) => [tasks.size, isPartial]),
    [
      [2, true],
      [3, false],
    ],
  );
});

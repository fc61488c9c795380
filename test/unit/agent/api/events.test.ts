import { Readable } from 'node:stream';
import test from 'ava';
import { eventRoutes } from '#agent/api/events.ts';
import { type EngineEvent, EventBus } from '#agent/core/events.ts';
import type { Engine } from '#agent/core/open-engine.ts';
import { callRoutes } from '#test/support/routes.ts';

const OBJECT_TYPES = [
  'container',
  'network',
  'volume',
  'daemon',
  'service',
  'node',
  'secret',
  'config',
] as const;

/** One event in each second from 1 on: one for each type of object, then one of an image. */
function routesWithEvents(): ReturnType<typeof eventRoutes> {
  let nowMs = 0;
  const clock = { wallMs: () => (nowMs += 1000) };
  const all: EngineEvent[] = [];
  const kept = {
    add: (event: EngineEvent) => void all.push(event),
    since: (fromNs: bigint) => Readable.from(all.filter(({ timeNs }) => timeNs >= fromNs)),
  };
  const events = new EventBus({ clock, kept });
  for (const type of OBJECT_TYPES) {
    const own = type === 'container' ? { image: 'host:5000/box:1', key: 'a=b' } : {};
    const scope = type === 'node' ? 'swarm' : 'local';
    events.emit(type, 'create', `${type}-id`, { name: `a-${type}`, ...own }, scope);
  }
  events.emit('image', 'tag', 'image-id', { name: 'other:1' });
  return eventRoutes({ engine: { modules: { events, clock: { wallMs: () => 1e6 } } } as unknown as Engine });
}

async function ask(query: Record<string, string>, version = '1.54', accept = '*/*') {
  const target = `/v${version}/events?${new URLSearchParams({ until: '100', ...query }).toString()}`;
  const call = { method: 'GET', target, headers: { accept }, body: Buffer.alloc(0) };
  const { status, headers, body } = await callRoutes(routesWithEvents(), call);
  return { status, type: headers['content-type'], lines: body.toString().split('\n').slice(0, -1) };
}

async function typesOf(query: Record<string, string>): Promise<string[]> {
  return (await ask(query)).lines.map((line) => (JSON.parse(line) as { Type: string }).Type);
}

test('events: each filter selects its events', async (t) => {
  const selected = (key: string, value: string) => typesOf({ filters: JSON.stringify({ [key]: [value] }) });
  for (const type of OBJECT_TYPES) {
    t.deepEqual(await selected(type, `a-${type}`), [type]);
    t.deepEqual(await selected(type, `${type}-i`), [type]);
    t.deepEqual(await selected('type', type), [type]);
  }
  t.deepEqual(await selected('plugin', 'a-container'), []);
  t.deepEqual(await selected('event', 'tag'), ['image']);
  t.deepEqual(await selected('scope', 'swarm'), ['node']);
  t.deepEqual(await selected('label', 'key=a=b'), ['container']);
  t.deepEqual(await selected('image', 'host:5000/box'), ['container']);
  t.deepEqual(await selected('image', 'other'), ['image']);
});

test('events: since and until limit the time', async (t) => {
  t.deepEqual(await typesOf({ since: '2', until: '3' }), ['network', 'volume']);
  t.deepEqual(await typesOf({ since: '2.000000001', until: '3.999999999' }), ['volume']);
  t.like(await ask({ since: '3', until: '2' }), {
    status: 400,
    lines: ['{"message":"`since` time (3) cannot be after `until` time (2)"}'],
  });
});

test('events: from API 1.52 the stream has the format that the client prefers', async (t) => {
  const both = 'application/json-seq;q=0.5, application/x-ndjson;q=0.9, text/plain';
  t.like(await ask({}, '1.52', both), { type: 'application/x-ndjson' });
  t.like(await ask({}, '1.51', both), { type: 'application/json' });
  t.like(await ask({}, '1.54', 'application/jsonl;q=0, */*'), { type: 'application/json' });
  const { type, lines } = await ask({}, '1.54', 'application/json-seq');
  t.is(type, 'application/json-seq');
  t.deepEqual(new Set(lines.map((line) => line.slice(0, 2))), new Set(['\x1e{']));
});

test('events: those of containers and images have the fields status and id', async (t) => {
  const events = (await ask({})).lines.map((line): unknown => JSON.parse(line));
  t.like(events, [{ status: 'create', id: 'container-id', from: 'host:5000/box:1' }, { status: undefined }]);
  t.like(events.at(-1), { status: 'tag', id: 'image-id', from: undefined });
});

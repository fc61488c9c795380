import { NS_PER_MS } from '#proto/base/duration.ts';
import { invalid } from '#proto/base/errors.ts';
import { preferredType } from '#proto/http/accept.ts';
import {
  type Filters,
  matchesFilter,
  matchesLabels,
  parseFilters,
  parseMoment,
} from '#proto/http/filters.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, type Reply, streamReply } from '#proto/http/types.ts';
import type { EngineEvent } from '../core/events.ts';
import type { Engine } from '../core/open-engine.ts';

const KEYS = [
  'config',
  'container',
  'daemon',
  'event',
  'image',
  'label',
  'network',
  'node',
  'plugin',
  'scope',
  'secret',
  'service',
  'type',
  'volume',
];

/** Routes for events of this machine and, on a manager, of its cluster. */
export function eventRoutes({ engine }: { engine: Engine }): Route[] {
  return [route('GET /events', 'view', (request) => events(engine, request))];
}

/** From API 1.52 the client chooses the format of the stream. */
const FORMATS_SINCE_MINOR = 52;
const JSON_SEQUENCE = 'application/json-seq';
const STREAM_TYPES = ['application/jsonl', 'application/x-ndjson', JSON_SEQUENCE];
/** Begins each text of a JSON sequence (RFC 7464). */
const RECORD_SEPARATOR = '\x1e';

/** Handles GET /events. Without `shown`, the caller sees all events as they are. */
export function events(
  { modules }: Engine,
  { query, headers, version, signal }: ApiRequest,
  shown?: Wanted['shown'],
): Reply {
  const wanted = { ...wantedEvents(query, modules.clock.wallMs()), shown };
  const isOld = version.minor < FORMATS_SINCE_MINOR;
  const type = (isOld ? undefined : preferredType(headers.accept, STREAM_TYPES)) ?? 'application/json';
  const prefix = type === JSON_SEQUENCE ? RECORD_SEPARATOR : '';
  const format = (event: EngineEvent): string => `${prefix}${eventJson(event)}\n`;
  return streamReply(type, lines(modules, wanted, format, signal));
}

interface Wanted {
  /** Nanoseconds since 1970. */
  readonly since: bigint | undefined;
  readonly until: bigint | undefined;
  readonly filters: Filters;
  /** Returns an event as the caller sees it; undefined if it is hidden. */
  readonly shown?: ((event: EngineEvent) => Promise<EngineEvent | undefined>) | undefined;
}

function wantedEvents(query: URLSearchParams, nowMs: number): Wanted {
  const texts = [query.get('since'), query.get('until')];
  const [since, until] = texts.map((text) => (text ? momentNs(text, nowMs) : undefined));
  if (since !== undefined && until !== undefined && since > until)
    throw invalid(`\`since\` time (${texts[0]}) cannot be after \`until\` time (${texts[1]})`);
  return { since, until, filters: parseFilters(query, KEYS) };
}

/** Seconds with a fraction are read exactly, so that a client can go on right after the last event that it got. */
function momentNs(text: string, nowMs: number): bigint {
  const [, seconds, fraction = ''] = /^(\d+)(?:\.(\d{1,9})\d*)?$/.exec(text) ?? [];
  if (seconds !== undefined) return BigInt(seconds + fraction.padEnd(9, '0'));
  return BigInt(Math.floor(parseMoment(text, nowMs) * NS_PER_MS));
}

async function* lines(
  { events, clock }: Pick<Engine['modules'], 'events' | 'clock'>,
  { since, until, filters, shown }: Wanted,
  format: (event: EngineEvent) => string,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const over = new AbortController();
  const stop = AbortSignal.any([signal, over.signal]);
  const leftMs = Number(until ?? 0n) / NS_PER_MS - clock.wallMs();
  const past = until !== undefined && leftMs <= 0;
  const cancel = until !== undefined && !past ? clock.timer(leftMs, () => over.abort()) : undefined;
  const chosen = (event: EngineEvent): boolean =>
    fitsFilters(event, filters) && (until === undefined || event.timeNs <= until);
  try {
    const source = past ? events.since(since ?? 0n) : events.stream(since, stop);
    for await (const event of source) {
      if (signal.aborted) return;
      const seen = shown && chosen(event) ? await shown(event) : event;
      // A filter must not match what is hidden, or it would confirm a guess.
      if (seen !== undefined && chosen(seen)) yield format(seen);
    }
  } finally {
    cancel?.();
  }
}

/** Inserts the time as text, because nanoseconds since 1970 exceed the exact range of JavaScript numbers. */
function eventJson(event: EngineEvent): string {
  const { type, action, id, attributes, scope, timeNs } = event;
  const body = {
    ...oldFields(event),
    Type: type,
    Action: action,
    Actor: { ID: id, Attributes: attributes },
    scope,
    time: Number(timeNs / 1_000_000_000n),
  };
  return `${JSON.stringify(body).slice(0, -1)},"timeNano":${timeNs}}`;
}

function oldFields({ type, action, id, attributes }: EngineEvent): object {
  if (type === 'container') return { status: action, id, from: attributes['image'] ?? '' };
  return type === 'image' ? { status: action, id } : {};
}

function fitsFilters(event: EngineEvent, filters: Filters): boolean {
  const { type, action, id, attributes } = event;
  // The end of a task is an event of its service and of its node, too.
  const isObject = (kind: string): boolean =>
    matchesFilter(filters, kind, (value) =>
      type === 'task'
        ? attributes[`${kind}.id`]?.startsWith(value) === true || attributes[`${kind}.name`] === value
        : type === kind && (id.startsWith(value) || attributes['name'] === value),
    );
  const image = attributes[type === 'image' ? 'name' : 'image'] ?? '';
  return (
    matchesFilter(filters, 'type', (value) => type === value) &&
    matchesFilter(filters, 'event', (value) => action === value || action.startsWith(`${value}:`)) &&
    matchesFilter(filters, 'scope', (value) => event.scope === value) &&
    matchesFilter(filters, 'image', (value) =>
      [image, withoutTag(image), id, withoutTag(id)].includes(value),
    ) &&
    ['container', 'network', 'volume', 'daemon', 'service', 'node', 'secret', 'config', 'plugin'].every(
      isObject,
    ) &&
    matchesLabels(filters, attributes)
  );
}

function withoutTag(reference: string): string {
  return reference.replace(/(:[^/@]+)?(@.*)?$/, '');
}

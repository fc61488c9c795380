import type { Duplex } from 'node:stream';
import { invalid } from '#proto/base/errors.ts';
import { skipBody } from '#proto/http/body.ts';
import { type ApiRequest, boolQuery, type Reply, streamReply } from '#proto/http/types.ts';
import { joinFrames, type LogFrame } from '#proto/logs/frames.ts';
import type { Container } from '../../core/containers/container.ts';
import { emitContainer } from '../../core/containers/container-events.ts';
import type { LogOpts, LogRecord } from '../../core/engine.ts';
import type { Attachment } from '../../core/execs/io.ts';
import { logAttributes, logTag } from '../../core/logs/attributes.ts';
import type { Engine } from '../../core/open-engine.ts';
import { streamFrame, streamMediaType } from './frames.ts';
import { parseDetachKeys, pumpInput, writeOutput, writeTo } from './pump.ts';

const NS_PER_SECOND = 1_000_000_000n;

/** Handles GET /containers/{id}/logs. */
export function logs({ containers, modules }: Engine, { ref, query, version, signal }: ApiRequest): Reply {
  const opts = logOpts(query);
  const container = containers.findWithLogs(ref);
  const { Tty: tty = false } = container.spec.config;
  const records = containers.logs(container.id, opts, signal);
  const shape: LogShape = {
    tty,
    timestamps: boolQuery(query, 'timestamps'),
    details: boolQuery(query, 'details') ? detailsOf(container, modules.machine.hostname) : undefined,
  };
  return streamReply(streamMediaType(tty, version.minor), shaped(records, shape));
}

function logOpts(query: URLSearchParams): LogOpts {
  const stdout = boolQuery(query, 'stdout');
  const stderr = boolQuery(query, 'stderr');
  if (!stdout && !stderr) throw invalid('Bad parameters: you must choose at least one stream');
  const since = unixTimeNs(query.get('since'));
  const until = unixTimeNs(query.get('until'));
  const tail = query.get('tail') ?? 'all';
  return {
    stdout,
    stderr,
    follow: boolQuery(query, 'follow'),
    ...(since > 0n ? { sinceNs: since } : {}),
    ...(until > 0n ? { untilNs: until } : {}),
    ...(/^\d+$/.test(tail) ? { tail: Number(tail) } : {}),
  };
}

/** Converts seconds since 1970, with up to nine decimals, to nanoseconds without rounding. */
export function unixTimeNs(text: string | null): bigint {
  if (text === null || text === '') return 0n;
  const match = /^(\d+)(?:\.(\d{1,9}))?$/.exec(text);
  if (!match) throw invalid(`invalid timestamp: ${text}`);
  return BigInt(match[1] as string) * NS_PER_SECOND + BigInt((match[2] ?? '').padEnd(9, '0'));
}

interface LogShape {
  readonly tty: boolean;
  readonly timestamps: boolean;
  /** Details such as `a=b,c=d`; undefined unless requested. */
  readonly details: string | undefined;
}

async function* shaped(
  batches: AsyncIterable<readonly LogRecord[]>,
  shape: LogShape,
): AsyncGenerator<Uint8Array> {
  const startsLine = { stdout: true, stderr: true };
  const withPrefix = (record: LogRecord): LogFrame => {
    const { stream, data } = record;
    const prefix = startsLine[stream] ? prefixOf(record, shape) : '';
    startsLine[stream] = data[data.length - 1] === NEWLINE;
    return { stream, prefix, data };
  };
  for await (const records of batches)
    if (records.length > 0) yield joinFrames(records.map(withPrefix), !shape.tty);
}

const NEWLINE = 0x0a;

function prefixOf({ at }: LogRecord, { timestamps, details }: LogShape): string {
  return `${timestamps ? `${at} ` : ''}${details === undefined ? '' : `${details} `}`;
}

/** Returns what the log options add to each line. The client splits it at `,` and `=`, so names and values are escaped. */
function detailsOf({ spec }: Container, hostname: string): string {
  const details = logAttributes(spec);
  if (spec.hostConfig.LogConfig?.Config?.tag) details.set('tag', shownTag(spec, hostname));
  const pairs = [...details].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return pairs.map((pair) => new URLSearchParams([pair]).toString()).join(',');
}

/** A tag that cannot be expanded, such as one with a function that only Docker has, must not keep the lines from the user. */
function shownTag(spec: Container['spec'], hostname: string): string {
  try {
    return logTag(spec, hostname);
  } catch {
    return spec.hostConfig.LogConfig?.Config?.tag ?? '';
  }
}

/** Handles POST /containers/{id}/attach: the connection then carries the container's streams. */
export async function attach(engine: Engine, request: ApiRequest): Promise<Reply> {
  const { ref, query, version } = request;
  const container = engine.containers.find(ref);
  const tty = container.spec.config.Tty ?? false;
  const wants = readAttachOptions(query, !tty);
  await skipBody(request);
  connectClient(engine, container, wants, () =>
    closingWithClient(request.hijack(streamMediaType(tty, version.minor))),
  );
  return { kind: 'hijacked' };
}

/**
 * A client that has disconnected looks like one that has only ended its input, and would be kept until the container's next
 * output. On a Unix socket an empty write tells them apart: it fails if the client is gone, which closes the connection.
 */
function closingWithClient(client: Duplex): Duplex {
  return client.once('end', () => void writeTo(client, Buffer.alloc(0)));
}

/** The options of an attach request. */
export interface AttachOptions {
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
  /** Send the existing output first. */
  readonly logs: boolean;
  /** Send new output. */
  readonly live: boolean;
  /** Prefix each piece of output with a header that names its stream. */
  readonly framed: boolean;
  readonly detachKeys: Buffer;
}

/** Reads the options. Throws INVALID_ARGUMENT for invalid detach keys. */
export function readAttachOptions(query: URLSearchParams, framed: boolean): AttachOptions {
  return {
    stdin: boolQuery(query, 'stdin'),
    stdout: boolQuery(query, 'stdout'),
    stderr: boolQuery(query, 'stderr'),
    logs: boolQuery(query, 'logs'),
    live: boolQuery(query, 'stream'),
    framed,
    detachKeys: parseDetachKeys(query.get('detachKeys')),
  };
}

/**
 * Connects a client to a container's streams. `open` is called after all checks, because no error response is
 * possible afterwards.
 */
export function connectClient(
  engine: Engine,
  container: Container,
  wants: AttachOptions,
  open: () => Duplex,
): void {
  const { Tty: tty = false, OpenStdin: hasStdin = false } = container.spec.config;
  const attachment = wants.live ? engine.containers.attach(container.id) : undefined;
  const client = open();
  const show = async ({ stream: from, data }: Pick<LogRecord, 'stream' | 'data'>): Promise<void> => {
    if (wants[from]) await writeOutput(client, wants.framed ? streamFrame(from, data) : data);
  };
  for (const event of ['finish', 'close']) client.once(event, () => attachment?.close());
  if (attachment && hasStdin && wants.stdin)
    void feed(engine, container, attachment, client, tty ? wants.detachKeys : undefined);
  else void pumpInput(client, { write: async () => undefined, end: () => undefined }, undefined);
  void (async () => {
    if (wants.logs) await replay(engine, container, wants, client);
    if (attachment) for await (const chunk of attachment.output) await show(chunk);
    client.end();
  })().catch(() => client.destroy());
}

async function feed(
  engine: Engine,
  container: Container,
  attachment: Attachment,
  client: Duplex,
  detachKeys: Buffer | undefined,
): Promise<void> {
  const sink = { write: (data: Uint8Array) => attachment.write(data), end: () => attachment.endInput() };
  const how = await pumpInput(client, sink, detachKeys);
  if (how === 'ended') return;
  emitContainer(engine.modules.events, container, 'detach');
  attachment.close();
}

async function replay(
  { containers }: Engine,
  container: Container,
  { stdout, stderr, framed }: AttachOptions,
  client: Duplex,
): Promise<void> {
  for await (const records of containers.logs(container.id, { stdout, stderr, follow: false })) {
    if (client.destroyed) return;
    if (records.length > 0) await writeTo(client, joinFrames(records, framed));
  }
}

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { RelayedTask } from '#proto/gen/shoal.ts';
import { hasBody, skipBody } from '#proto/http/body.ts';
import type { RequestLine } from '#proto/http/router.ts';
import { splice } from '#proto/http/splice.ts';
import type { ApiRequest, Reply } from '#proto/http/types.ts';
import type { Node } from '#proto/types/objects.ts';
import {
  callNode,
  lostError,
  type NodeCallModules,
  type NodeRequest,
  wholeBody,
} from '../../api/node-call.ts';
import { withLastWords } from './last-words.ts';

/* Passes a client's request to a node, and the node's answer back. Credentials stay here, and a node chooses few headers. */

const REQUEST_HEADERS = /^(user-agent|content-type|sec-websocket-.*)$/;
const REPLY_HEADERS = /^x-docker-container-path-stat$/;
const WEBSOCKET_HEADERS = /^sec-websocket-/;
/** No browser runs these as a page of the manager. */
const REPLY_TYPES = /^application\/(json|x-tar|x-ndjson|jsonl|vnd\.docker\.[a-z-]+)$/;

export interface Passage {
  readonly node: Node;
  readonly task: RelayedTask;
  readonly line: RequestLine;
  /** The id of the container or exec on the node. */
  readonly id: string;
  /** Called before the client learns that a connection which it has taken over is broken. */
  readonly onLost: (error: Error) => void;
}

export async function passOn(
  passage: Passage,
  request: ApiRequest,
  modules: NodeCallModules,
): Promise<Reply> {
  const { node, task, line } = passage;
  const { caller, method, signal } = request;
  const protocol = protocolOf(line);
  if (protocol === 'websocket') request.upgrade(protocol);
  const headers = {
    ...matching(request.headers, REQUEST_HEADERS),
    ...(protocol && { connection: 'Upgrade', upgrade: protocol }),
  };
  const target = targetOf(passage, request);
  const call = { caller, task, method, signal, headers, target, ...(await bodyOf(line, request)) };
  const { head, upgraded } = await callNode(node, call, modules);
  if (upgraded === undefined) return replyOf(passage, head);
  try {
    const client = protocol === 'websocket' ? acceptWebSocket(request, head) : hijack(request, head);
    splice(client, upgraded, (cause) => passage.onLost(lostError(node, cause)));
  } catch (error) {
    upgraded.destroy();
    throw error;
  }
  return { kind: 'hijacked' };
}

function protocolOf(line: RequestLine): 'tcp' | 'websocket' | undefined {
  if (line.endsWith('/ws')) return 'websocket';
  return /\/(attach|start|connect)$/.test(line) ? 'tcp' : undefined;
}

function targetOf({ line, id }: Passage, { target }: ApiRequest): string {
  const version = /^\/v[\d.]+(?=\/)/.exec(target)?.[0] ?? '';
  const path = line.slice(line.indexOf('/')).replace(/\{.*\}/, () => encodeURIComponent(id));
  return version + path + target.replace(/^[^?]*/, '');
}

async function bodyOf(line: RequestLine, request: ApiRequest): Promise<Pick<NodeRequest, 'body'>> {
  if (request.method === 'PUT') return { body: request.body };
  if (line.endsWith('/exec') || (line.endsWith('/start') && hasBody(request.headers)))
    return { body: Buffer.from(JSON.stringify(await request.json())) };
  await skipBody(request);
  return {};
}

async function replyOf({ node, line }: Passage, head: IncomingMessage): Promise<Reply> {
  const contentType = typeOf(head);
  const shared = {
    status: head.statusCode ?? 500,
    headers: matching(head.headers, REPLY_HEADERS),
    contentType,
  };
  if (head.headers['transfer-encoding'] !== undefined && head.headers['content-type'] !== undefined) {
    const body = withLastWords(head, { line, contentType }, (cause) => lostError(node, cause));
    return { ...shared, kind: 'stream', body };
  }
  const body = await wholeBody(node, head);
  return body.length === 0 ? { ...shared, kind: 'empty' } : { ...shared, kind: 'bytes', body };
}

function typeOf({ headers: { 'content-type': type = '' } }: IncomingMessage): string {
  return REPLY_TYPES.test(type) ? type : 'application/octet-stream';
}

function hijack(request: ApiRequest, head: IncomingMessage): Duplex {
  const client = request.hijack(typeOf(head));
  // On a Unix socket an empty write fails if the client is gone, and has not only ended its input.
  return client.once('end', () => void (client.writable && client.write(Buffer.alloc(0))));
}

function acceptWebSocket(request: ApiRequest, head: IncomingMessage): Duplex {
  const [, socket, early] = request.upgrade('websocket');
  const headers = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    ...matching(head.headers, WEBSOCKET_HEADERS),
  };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join('')}\r\n`);
  if (early.length > 0) socket.unshift(early);
  return socket;
}

function matching(headers: IncomingHttpHeaders, names: RegExp): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]) => (names.test(name) ? [[name, String(value)]] : [])),
  );
}

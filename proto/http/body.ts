import type { IncomingHttpHeaders } from 'node:http';
import { invalid } from '../base/errors.ts';
import { LIMITS } from '../base/limits.ts';
import type { ApiRequest } from './types.ts';

/** Whether a request has a body, according to its headers. */
export function hasBody(headers: IncomingHttpHeaders): boolean {
  return Number(headers['content-length'] ?? 0) > 0 || headers['transfer-encoding'] !== undefined;
}

/**
 * Discards the unused body of a request whose connection will be taken over, so that the following bytes are the
 * client's input. dockerode sends its options as a body with every attach. A chunked body without an upgrade stays
 * unread: it may be the input itself and never end.
 */
export async function skipBody({ headers, body }: Pick<ApiRequest, 'headers' | 'body'>): Promise<void> {
  if (headers['transfer-encoding'] !== undefined && headers.upgrade === undefined) return;
  if (hasBody(headers)) await readAll(body, LIMITS.httpBodyBytesMax);
}

/** Parses the body as JSON. INVALID_ARGUMENT with Docker's message if it is not JSON or too large. */
export async function readJson<T>(headers: IncomingHttpHeaders, body: AsyncIterable<Uint8Array>): Promise<T> {
  const type = headers['content-type'];
  if (type !== undefined && type.split(';')[0]?.trim().toLowerCase() !== 'application/json')
    throw invalid(`unsupported Content-Type header (${type}): must be 'application/json'`);
  const text = (await readAll(body, LIMITS.httpBodyBytesMax)).toString();
  if (text.trim() === '') throw invalid('invalid JSON: got EOF while reading request body');
  if (type === undefined) throw invalid("unsupported Content-Type header (): must be 'application/json'");
  try {
    return JSON.parse(text) as T;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    if (/after JSON/.test(reason)) throw invalid('unexpected content after JSON');
    throw invalid(`invalid JSON: ${inGoWords(reason, text)}`);
  }
}

/** The beginnings of V8's syntax errors, and how Go's decoder names the same place. */
const PLACES: readonly (readonly [RegExp, string])[] = [
  [/^Expected (double-quoted )?property name/, 'looking for beginning of object key string'],
  [/^Expected ':'/, 'after object key'],
  [/^Expected ',' or '}'/, 'after object key:value pair'],
  [/^Expected ',' or ']'/, 'after array element'],
];

/** Returns a syntax error of JSON.parse as Docker words it, which clients match; unchanged if it is a rare one. */
function inGoWords(reason: string, text: string): string {
  const token = /^Unexpected token '(.)'/su.exec(reason)?.[1];
  if (token !== undefined) return `invalid character '${token}' looking for beginning of value`;
  const position = Number(/ at position (\d+)/.exec(reason)?.[1] ?? text.length);
  if (position >= text.length) return 'unexpected EOF';
  const place = PLACES.find(([beginning]) => beginning.test(reason))?.[1];
  return place === undefined
    ? reason
    : `invalid character '${text[position]}' ${place} (position ${position})`;
}

export async function readAll(body: AsyncIterable<Uint8Array>, bytesMax: number): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of body) {
    length += chunk.length;
    if (length > bytesMax) throw invalid(`request body too large: at most ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

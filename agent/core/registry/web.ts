import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { ProgressSink } from '../image/progress.ts';
import type { HttpClient, HttpResponse } from './http.ts';

/** Maximum length of a server's error text in our message. */
const WORDS_MAX = 200;

/** Parses an http:// or https:// URL; undefined for anything else. */
export function parseWebUrl(text: string): URL | undefined {
  const url = URL.parse(text);
  return url?.protocol === 'http:' || url?.protocol === 'https:' ? url : undefined;
}

/** Sends a GET request. INVALID_ARGUMENT if the server returns an error status, UNAVAILABLE if it cannot be reached. */
export async function openUrl(
  url: URL,
  http: HttpClient,
  signal: AbortSignal,
  headers: Readonly<Record<string, string>> = {},
): Promise<HttpResponse> {
  const response = await http.send({ method: 'GET', url, headers, signal });
  if (response.status < 300) return response;
  const responseBody = await response.bytes().catch(() => Buffer.alloc(0));
  const words = responseBody.toString('utf8', 0, WORDS_MAX).trim();
  throw invalid(`failed to GET ${url.href} with status ${response.status}: ${words}`);
}

/** Streams a response body with progress messages. UNAVAILABLE if the body ends early. */
export async function* wholeBody(
  { body, headers }: HttpResponse,
  progress: ProgressSink,
): AsyncGenerator<Uint8Array> {
  const total = Number(headers['content-length'] ?? 0);
  let current = 0;
  for await (const chunk of body) {
    yield chunk;
    current += chunk.length;
    progress({ status: 'Downloading', current, total });
  }
  if (current < total)
    throw new ShoalError('UNAVAILABLE', `unexpected EOF: got ${current} of ${total} bytes`);
}

/** Downloads the content of a URL. */
export async function* contentAt(
  url: URL,
  http: HttpClient,
  progress: ProgressSink,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  yield* wholeBody(await openUrl(url, http, signal), progress);
}

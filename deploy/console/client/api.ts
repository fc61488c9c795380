import {
  ApiError,
  type ArgList,
  type Line,
  type LineOf,
  type Prepared,
  prepared,
  type ReplyOf,
  requestOf,
  type SendOpts,
} from '#proto/api/client.ts';
import { Cell } from './cell.ts';

/** proto/http/session.ts tells why a session needs a key beside its cookie. */
export const SESSION_KEY = 'shoal-session-key';

/** Counts the replies with status 401, after each of which the login may have ended. */
export const refusedLogins = new Cell(0);

/** Returns the JSON of the reply. Throws an ApiError. */
export function request<Of extends Line>(line: Of, ...args: ArgList<Of>): Promise<ReplyOf<Of>> {
  return send(prepared(line, ...args), args[0]?.signal);
}

export async function send<Reply>(
  { method, path, body }: Prepared<Reply>,
  signal?: AbortSignal,
): Promise<Reply> {
  const text = await (await open(method, path, { body, signal })).text();
  return (text === '' ? undefined : JSON.parse(text)) as Reply;
}

/** Yields the JSON lines of a reply, as many at a time as have arrived. It holds a connection until the signal aborts. */
export async function* jsonLines<Of extends Line>(
  line: Of,
  ...args: ArgList<Of>
): AsyncGenerator<LineOf<Of>[]> {
  const { body } = await open(...requestOf(line, ...args));
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader?.read(); chunk?.done === false; chunk = await reader?.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop() ?? '';
    yield lines.filter(Boolean).map((line) => JSON.parse(line) as LineOf<Of>);
  }
}

async function open(method: string, path: string, { body, signal }: SendOpts): Promise<Response> {
  const key = localStorage.getItem(SESSION_KEY);
  const response = await fetch(path, {
    method,
    headers: {
      ...(key !== null && { 'Shoal-Session-Key': key }),
      ...(body !== undefined && { 'Content-Type': 'application/json' }),
    },
    body: body === undefined ? null : JSON.stringify(body),
    signal: signal ?? null,
  }).catch(() => {
    throw new ApiError(0, 'the manager does not respond');
  });
  if (response.ok) return response;
  if (response.status === 401 && !path.startsWith('/shoal/access/session'))
    refusedLogins.set(refusedLogins.value + 1);
  const { message } = (await response.json().catch(() => ({}))) as { readonly message?: string };
  throw new ApiError(response.status, message ?? `the manager responded with status ${response.status}`);
}

export function asApiError(error: unknown): ApiError {
  return error instanceof ApiError
    ? error
    : new ApiError(0, error instanceof Error ? error.message : `${error}`);
}

/** Whether the same request may succeed later. */
export function isPassing(error: ApiError | undefined): boolean {
  return error !== undefined && (error.status === 0 || (error.status >= 500 && error.status !== 501));
}

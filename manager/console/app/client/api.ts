import { Cell } from './cell.ts';
import { SessionError, sessionHeaders } from './session.ts';

/** A refusal of the API, with its message. The status is 0 if no reply has arrived. */
export class ApiError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

interface RequestOpts {
  /** Sent as JSON. */
  readonly body?: unknown;
  readonly signal?: AbortSignal | undefined;
}

type Method = 'GET' | 'POST' | 'DELETE';

/** Counts the replies with status 401, after each of which the login may have ended. */
export const refusedLogins = new Cell(0);

/** A tag for paths that encodes each value: apiPath`/services/${name}`. */
export function apiPath(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw(parts, ...values.map(encodeURIComponent));
}

/** Returns the JSON of the reply; undefined for an empty one. Throws an ApiError. */
export async function request<T = undefined>(
  method: Method,
  path: string,
  opts: RequestOpts = {},
): Promise<T> {
  const text = await (await open(method, path, opts)).text();
  return (text === '' ? undefined : JSON.parse(text)) as T;
}

/** Yields the JSON lines of a reply, as many at a time as have arrived. It holds a connection until the signal aborts. */
export async function* jsonLines<T>(path: string, signal: AbortSignal): AsyncGenerator<T[]> {
  const { body } = await open('GET', path, { signal });
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader?.read(); chunk?.done === false; chunk = await reader?.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop() ?? '';
    yield lines.filter(Boolean).map((line) => JSON.parse(line) as T);
  }
}

async function open(method: Method, path: string, { body, signal }: RequestOpts): Promise<Response> {
  const response = await fetch(path, {
    method,
    headers: { ...sessionHeaders(), ...(body !== undefined && { 'Content-Type': 'application/json' }) },
    body: body === undefined ? null : JSON.stringify(body),
    signal: signal ?? null,
  }).catch(() => {
    throw new ApiError(0, 'the manager does not answer');
  });
  if (response.ok) return response;
  if (response.status === 401) refusedLogins.set(refusedLogins.value + 1);
  const { message } = (await response.json().catch(() => ({}))) as { readonly message?: string };
  throw new ApiError(response.status, message ?? `the manager has answered with status ${response.status}`);
}

export function asApiError(error: unknown): ApiError {
  if (error instanceof SessionError) return new ApiError(error.status, error.message);
  return error instanceof ApiError
    ? error
    : new ApiError(0, error instanceof Error ? error.message : `${error}`);
}

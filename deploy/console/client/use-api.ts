import { useEffect, useState } from 'preact/hooks';
import type { ApiError } from '#proto/api/client.ts';
import { type ArgList, type Line, prepared, type ReplyOf } from '#proto/api/client.ts';
import type { ObjectKind } from '#proto/api/watch.ts';
import { asApiError, isPassing, send } from './api.ts';
import { onChange } from './live.ts';

/** Both are undefined until the first reply. While the manager does not answer, the last data stays beside the error. */
export interface Loading<T> {
  readonly data?: T | undefined;
  readonly error?: ApiError | undefined;
}

interface ReloadOpts {
  /** Loads again after objects of these kinds have changed. */
  readonly on?: readonly ObjectKind[];
  /** Loads again at this interval, for measurements, of which no change is announced. */
  readonly everyMs?: number;
  /** With false, nothing is loaded. */
  readonly isWanted?: boolean;
}

/** The least time between two requests of one hook, however much changes. */
const PAUSE_MS = 1_000;
const RETRY_MS = 3_000;

/** Returns the reply to a GET, and keeps it current. */
export function useApi<Of extends Line>(line: Of, ...args: ArgList<Of, ReloadOpts>): Loading<ReplyOf<Of>> {
  type T = ReplyOf<Of>;
  const opts: ReloadOpts = args[0] ?? {};
  const path = opts.isWanted === false ? undefined : prepared(line, ...(args as ArgList<Of>)).path;
  const [state, setState] = useState<Loading<T> & { readonly path?: string }>({});
  useEffect(() => {
    if (path === undefined) return undefined;
    const ended = new AbortController();
    const report = ({ data, error }: Loading<T>): void =>
      setState((old) => ({ path, error, data: isPassing(error) && old.path === path ? old.data : data }));
    void keepLoading(path, opts, report, ended.signal);
    return () => ended.abort();
  }, [path, opts.on?.join(), opts.everyMs]);
  return state.path === path ? state : {};
}

async function keepLoading<T>(
  path: string,
  { on = [], everyMs }: ReloadOpts,
  report: (result: Loading<T>) => void,
  signal: AbortSignal,
): Promise<void> {
  let due = Promise.withResolvers<void>();
  const unsubscribe = onChange(on, () => due.resolve());
  signal.addEventListener('abort', () => {
    unsubscribe();
    due.resolve();
  });
  for (;;) {
    due = Promise.withResolvers();
    const result: Loading<T> = await send<T>({ method: 'GET', path }, signal).then(
      (data) => ({ data }),
      (error: unknown) => ({ error: asApiError(error) }),
    );
    if (signal.aborted) return;
    report(result);
    const waitMs = isPassing(result.error) ? RETRY_MS : everyMs;
    const timer = waitMs === undefined ? undefined : setTimeout(due.resolve, waitMs);
    await Promise.all([due.promise, new Promise((resolve) => setTimeout(resolve, PAUSE_MS))]);
    clearTimeout(timer);
    await visible();
  }
}

/** Resolves when the page is shown, so that a tab in the background costs the manager nothing. */
async function visible(): Promise<void> {
  while (document.hidden)
    await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, { once: true }));
}

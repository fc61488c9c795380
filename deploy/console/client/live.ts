import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { ApiError } from '#proto/api/client.ts';
import type { StatusView } from '#proto/api/observing.ts';
import type { ObjectKind, WatchMessage } from '#proto/api/watch.ts';
import { type Connection, changesOf, type Live, NOTHING_YET, withMessage } from '../model/live.ts';
import { Cell } from './cell.ts';
import { readSession, socketUrl } from './session.ts';
import { login } from './user.ts';

/* The page's one connection to the feed. */

const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 8_000;
/** A manager sends a message at least every 20 seconds. */
const SILENT_MS_MAX = 30_000;

const live = new Cell(NOTHING_YET);

export function useLive(): Live {
  return useSelected((all) => all);
}

export function useConnection(): Connection {
  return useSelected(({ connection }) => connection);
}

/** Returns what is wrong, and the states of all nodes and services; undefined until they are known. */
export function useStatus(): StatusView | undefined {
  const status = useSelected((all) => all.status);
  const Nodes = useSelected((all) => all.nodes);
  return useMemo(() => status && { ...status, Nodes }, [status, Nodes]);
}

/** Calls the listener when objects of these kinds may have changed. Returns the function that ends this. */
export function onChange(kinds: readonly ObjectKind[], listener: () => void): () => void {
  let seen = changesOf(live.value, kinds);
  return live.subscribe(() => {
    const newest = changesOf(live.value, kinds);
    if (newest !== seen && kinds.length > 0) listener();
    seen = newest;
  });
}

/** Makes all views load their data again, as after an action. */
export function announceChanges(): void {
  const { changes } = live.value;
  live.set({ ...live.value, changes: { ...changes, snapshot: (changes.snapshot ?? 0) + 1 } });
}

/** Keeps the connection open while a user is logged in. Another user, or one with other roles, starts with nothing. */
export function followFeed(): void {
  let followed: string | undefined;
  let wanted = new AbortController();
  login.subscribe(() => {
    const user = login.value?.user && JSON.stringify(login.value.user);
    if (user === followed) return;
    wanted.abort();
    [followed, wanted] = [user, new AbortController()];
    live.set(NOTHING_YET);
    if (user !== undefined) void stayConnected(wanted.signal);
  });
}

/** Renders the component again only when the selected value changes. */
function useSelected<T>(select: (all: Live) => T): T {
  const [, setSelected] = useState(() => select(live.value));
  const newestSelect = useRef(select);
  newestSelect.current = select;
  useLayoutEffect(() => {
    const update = (): void => setSelected(newestSelect.current(live.value));
    update();
    return live.subscribe(update);
  }, []);
  return select(live.value);
}

function showConnection(connection: Connection, signal: AbortSignal): void {
  if (!signal.aborted) live.set({ ...live.value, connection });
}

async function stayConnected(signal: AbortSignal): Promise<void> {
  let retryMs = RETRY_MS_MIN;
  while (!signal.aborted) {
    await follow(signal);
    const wasLive = live.value.connection === 'live';
    retryMs = wasLive ? RETRY_MS_MIN : Math.min(retryMs * 2, RETRY_MS_MAX);
    if (wasLive) showConnection('lost', signal);
    showConnection(await reasonOfLoss(), signal);
    // By chance, so that the consoles of a restarted manager do not return at once.
    await new Promise((resolve) => setTimeout(resolve, retryMs * (0.5 + Math.random() / 2)));
  }
}

/** Resolves when the connection has ended or fallen silent. */
function follow(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const socket = new WebSocket(socketUrl('/shoal/watch'));
    const end = (): void => {
      clearTimeout(silence);
      signal.removeEventListener('abort', end);
      socket.close();
      resolve();
    };
    let silence = setTimeout(end, SILENT_MS_MAX);
    signal.addEventListener('abort', end);
    socket.addEventListener('close', end);
    socket.addEventListener('message', ({ data }: MessageEvent<string>) => {
      clearTimeout(silence);
      silence = setTimeout(end, SILENT_MS_MAX);
      if (!signal.aborted) live.set(withMessage(live.value, JSON.parse(data) as WatchMessage));
    });
  });
}

/** Browsers do not tell why a WebSocket was refused. */
async function reasonOfLoss(): Promise<Connection> {
  try {
    const { Identity } = await readSession();
    if (Identity === undefined) return 'logged-out';
    return Identity.Administrator || Identity.Grants.length > 0 ? 'lost' : 'forbidden';
  } catch (error) {
    return error instanceof ApiError && error.status === 503 ? 'no-leader' : 'lost';
  }
}

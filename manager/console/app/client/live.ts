import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { StatusView } from '../../../status/replies.ts';
import type { ObjectKind, WatchMessage } from '../../feed/messages.ts';
import { type Connection, changesOf, type Live, NOTHING_YET, withMessage } from '../model/live.ts';
import { readSession, SessionError, socketUrl } from './session.ts';

/* The page's one connection to the feed. It is open while a component uses it. */

const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 8_000;
/** A manager sends a message at least every 20 seconds. */
const SILENT_MS_MAX = 30_000;

const listeners = new Set<() => void>();
let live = NOTHING_YET;
let wanted: AbortController | undefined;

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
  let seen = changesOf(live, kinds);
  return subscribe(() => {
    const newest = changesOf(live, kinds);
    if (newest !== seen && kinds.length > 0) listener();
    seen = newest;
  });
}

/** Makes all views load their data again, as after an action. */
export function announceChanges(): void {
  const changes = { ...live.changes, snapshot: (live.changes.snapshot ?? 0) + 1 };
  if (wanted !== undefined) publish({ ...live, changes }, wanted.signal);
}

/** Renders the component again only when the selected value changes. */
function useSelected<T>(select: (all: Live) => T): T {
  const [, setSelected] = useState(() => select(live));
  const newestSelect = useRef(select);
  newestSelect.current = select;
  useEffect(() => subscribe(() => setSelected(newestSelect.current(live))), []);
  return select(live);
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  listener();
  if (wanted === undefined) {
    wanted = new AbortController();
    void stayConnected(wanted.signal);
  }
  return () => {
    listeners.delete(listener);
    if (listeners.size > 0) return;
    wanted?.abort();
    wanted = undefined;
    // The next user may be another one.
    live = NOTHING_YET;
  };
}

function publish(next: Live, signal: AbortSignal): void {
  if (signal.aborted) return;
  live = next;
  for (const listener of [...listeners]) listener();
}

async function stayConnected(signal: AbortSignal): Promise<void> {
  let retryMs = RETRY_MS_MIN;
  while (!signal.aborted) {
    await follow(signal);
    retryMs = live.connection === 'live' ? RETRY_MS_MIN : Math.min(retryMs * 2, RETRY_MS_MAX);
    if (live.connection === 'live') publish({ ...live, connection: 'lost' }, signal);
    const connection = await reasonOfLoss();
    publish({ ...live, connection }, signal);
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
      publish(withMessage(live, JSON.parse(data) as WatchMessage), signal);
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
    return error instanceof SessionError && error.status === 503 ? 'no-leader' : 'lost';
  }
}

import { useEffect, useState } from 'preact/hooks';
import type { RequestJson } from '#proto/api/ingress.ts';
import { asApiError, jsonLines } from '../../client/api.ts';
import type { Loading } from '../../client/use-api.ts';
import { MEASURED_EVERY_MS } from './context.ts';

interface Requests {
  /** The newest first. */
  readonly requests: readonly RequestJson[];
  /** Why some are missing. */
  readonly warnings: readonly string[];
}

/** Returns the last requests to the routes of a service. Without a name it loads nothing. */
export function useRequests(name: string | undefined, count: number): Loading<Requests> {
  const [state, setState] = useState<Loading<Requests>>({});
  useEffect(() => {
    if (name === undefined) return undefined;
    const ended = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const load = async (): Promise<void> => {
      const result = await read({ name, tail: count }, ended.signal);
      if (ended.signal.aborted) return;
      setState(result);
      timer = setTimeout(load, MEASURED_EVERY_MS);
    };
    void load();
    return () => {
      ended.abort();
      clearTimeout(timer);
    };
  }, [name, count]);
  return state;
}

async function read(query: { name: string; tail: number }, signal: AbortSignal): Promise<Loading<Requests>> {
  try {
    const entries = (await Array.fromAsync(jsonLines('GET /shoal/access-log', { query, signal }))).flat();
    const warnings = entries.flatMap((entry) =>
      'time' in entry ? [] : 'error' in entry ? entry.error : entry.warning,
    );
    return { data: { requests: entries.filter((entry) => 'time' in entry).reverse(), warnings } };
  } catch (error) {
    return { error: asApiError(error) };
  }
}

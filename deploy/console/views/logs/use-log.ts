import { useEffect, useState } from 'preact/hooks';
import type { ApiError } from '#proto/api/client.ts';
import { asApiError, jsonLines } from '../../client/api.ts';
import { EMPTY_LOG, type Log, type LogSearch, logsQuery, shownLog, withEntries } from '../../model/logs.ts';

/** `log` is absent until the first search has ended. */
interface LogState {
  readonly log?: Log | undefined;
  readonly failure?: ApiError | undefined;
}

const RENDER_EVERY_MS = 200;
const RETRY_MS = 3_000;

/** Returns the last lines that match. While `isSearching`, they are still those of an earlier search. */
export function useLog(search: LogSearch, follows: boolean): LogState & { readonly isSearching: boolean } {
  const key = JSON.stringify([search, follows]);
  const [state, setState] = useState<LogState & { readonly key?: string }>({});
  useEffect(() => {
    const ended = new AbortController();
    let latest: LogState | undefined;
    const render = (): void => {
      if (latest !== undefined) setState({ ...latest, log: latest.log && shownLog(latest.log, search), key });
      latest = undefined;
    };
    const timer = setInterval(render, RENDER_EVERY_MS);
    void keepReading(search, follows, (newest) => (latest = newest), ended.signal);
    return () => {
      clearInterval(timer);
      ended.abort();
    };
  }, [key]);
  return { ...state, isSearching: state.key !== key };
}

/**
 * Each request reads the last lines again, and then follows them. No time could tell where to continue instead, because the
 * lines of different tasks do not arrive in order of time.
 */
async function keepReading(
  search: LogSearch,
  follows: boolean,
  report: (state: LogState) => void,
  signal: AbortSignal,
): Promise<void> {
  let shown: Log | undefined;
  while (!signal.aborted) {
    const request = new AbortController();
    try {
      let log = EMPTY_LOG;
      const query = logsQuery(search, Date.now(), follows);
      for await (const entries of jsonLines('GET /shoal/logs', {
        query,
        signal: AbortSignal.any([signal, request.signal]),
      })) {
        log = withEntries(log, entries, search.tail + (search.skip ?? 0));
        if (log.mark === undefined) continue;
        shown = log;
        report({ log });
        // The next request puts the node's lines in their places, and ends the warning.
        if (log.mark === 'node-returned') break;
      }
      if (!follows || log.error !== undefined) return report({ log });
    } catch (error) {
      const failure = asApiError(error);
      report({ log: shown, failure });
      if (failure.status >= 400 && failure.status < 500) return;
    } finally {
      request.abort();
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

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

/** Returns the last lines that match. The lines of an earlier search stay until those of the new one have arrived. */
export function useLog(search: LogSearch, follows: boolean): LogState {
  const [state, setState] = useState<LogState>({});
  useEffect(() => {
    const ended = new AbortController();
    let latest: LogState | undefined;
    const render = (): void => {
      if (latest !== undefined) setState(latest);
      latest = undefined;
    };
    const timer = setInterval(render, RENDER_EVERY_MS);
    const report = ({ log, failure }: LogState): void => {
      latest = { log: log && shownLog(log, search), failure };
    };
    void keepReading(search, follows, report, ended.signal);
    return () => {
      clearInterval(timer);
      ended.abort();
    };
  }, [JSON.stringify(search), follows]);
  return state;
}

/** A stream that follows has no mark after the old lines, so these are read first, by a request that ends. */
async function keepReading(
  search: LogSearch,
  follows: boolean,
  report: (state: LogState) => void,
  signal: AbortSignal,
): Promise<void> {
  let known: Log | undefined;
  while (!signal.aborted) {
    const isFirst = known === undefined;
    try {
      let log = known ?? EMPTY_LOG;
      for await (const entries of jsonLines('GET /shoal/logs', {
        query: logsQuery(search, Date.now(), known),
        signal,
      })) {
        log = withEntries(log, entries, search.tail + (search.skip ?? 0));
        if (isFirst) continue;
        known = log;
        report({ log });
      }
      known = log;
      report({ log });
      if (!follows || log.error !== undefined) return;
      if (isFirst) continue;
    } catch (error) {
      const failure = asApiError(error);
      report({ log: known, failure });
      if (failure.status >= 400 && failure.status < 500) return;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    if (known !== undefined) report({ log: known });
  }
}

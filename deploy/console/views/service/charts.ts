import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { EventJson } from '#proto/api/docker.ts';
import { useParameter } from '../../client/address.ts';
import { asApiError, jsonLines } from '../../client/api.ts';
import { useApi } from '../../client/use-api.ts';
import { unixSeconds } from '../../model/logs.ts';
import { marksOf } from '../../model/service/charts.ts';
import { type Content, html } from '../../parts/html.ts';
import { DEFAULT_RANGE, LoadCharts } from './load-charts.ts';

/** `error` tells why newer events are missing. */
interface TaskEvents {
  readonly events: readonly EventJson[];
  readonly error?: string;
}

/** More marks than this would only fill the chart. The line of restarts counts all. */
const EVENTS_MAX = 200;

/** The load of a service, also of a removed one, with its deployments and crashes. */
export function ChartsTab({ name }: { readonly name: string }): Content {
  const [since] = useParameter('since', DEFAULT_RANGE);
  const revisions = useApi('GET /shoal/services/{id}/revisions', { id: name, on: ['service'] });
  const { events, error } = useFailures(name, since);
  const legend = html`
    <span class="service-mark tone-neutral">Deployment</span>
    <span class="service-mark tone-error">Failed task${error !== undefined && ` (incomplete: ${error})`}</span>`;
  return h(LoadCharts, {
    kind: 'service',
    id: name,
    marks: marksOf(revisions.data ?? [], events),
    legend,
  });
}

function useFailures(name: string, since: string): TaskEvents {
  const [state, setState] = useState<TaskEvents>({ events: [] });
  useEffect(() => {
    const ended = new AbortController();
    const filters = { type: ['task'], service: [name], event: ['fail', 'reject'] };
    const query = { since: unixSeconds(since, Date.now()), filters };
    const follow = async (): Promise<void> => {
      for await (const more of jsonLines('GET /events', { query, signal: ended.signal }))
        setState(({ events }) => ({ events: [...events, ...more].slice(-EVENTS_MAX) }));
    };
    setState({ events: [] });
    follow().catch((error: unknown) => {
      if (!ended.signal.aborted) setState((old) => ({ ...old, error: asApiError(error).message }));
    });
    return () => ended.abort();
  }, [name, since]);
  return state;
}

import { type Route, route } from '#proto/http/router.ts';
import type { Reply } from '#proto/http/types.ts';

/** Route for the metrics of this node. `scrape` returns them in Prometheus' text format. */
export function metricsRoutes(scrape: () => Promise<string>): Route[] {
  return [
    route(
      'GET /metrics',
      'view',
      async () => metricsReply(await scrape()),
      'Returns the [metrics](metrics.md) of this node, without the series of projects that the caller may not view.',
    ),
  ];
}

export function metricsReply(text: string): Reply {
  return { kind: 'bytes', status: 200, contentType: 'text/plain; version=0.0.4', body: Buffer.from(text) };
}

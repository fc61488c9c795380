import { type Answer, implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';

/** Route for the metrics of this node. `scrape` returns them in Prometheus' text format. */
export function metricsRoutes(scrape: () => Promise<string>): Route[] {
  return [implement('GET /metrics', async () => metricsReply(await scrape()))];
}

export function metricsReply(text: string): Answer<'GET /metrics'> {
  return { kind: 'bytes', status: 200, contentType: 'text/plain; version=0.0.4', body: Buffer.from(text) };
}

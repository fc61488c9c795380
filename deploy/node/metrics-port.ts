import type { Log } from '#proto/base/log.ts';
import { type AccessCheck, ADMINISTRATOR } from '#proto/http/access.ts';
import { route } from '#proto/http/router.ts';
import { type ApiServer, serveApi } from '#proto/http/server.ts';
import type { Reply } from '#proto/http/types.ts';

interface MetricsPortModules {
  /** Returns the metrics in Prometheus' text format. */
  readonly scrape: () => Promise<string>;
  readonly permits: AccessCheck;
  readonly log: Log;
}

/** Stricter than those of the Engine API, because this port has no authentication. */
const LIMITS = { headerBytesMax: 16 * 1024, requestMsMax: 60_000, closeGraceMs: 0 };
const SIGNPOST = 'This port serves /metrics. To open the web console, run: shoal console\n';

/** Serves `/metrics` without authentication. */
export function serveMetrics(
  address: { readonly host: string; readonly port: number },
  { scrape, permits, log }: MetricsPortModules,
): Promise<ApiServer> {
  const routes = [
    route('GET /metrics', 'view', async () => textReply(await scrape(), 'text/plain; version=0.0.4')),
    route('GET /', 'view', () => textReply(SIGNPOST, 'text/plain')),
  ];
  const listen = [{ kind: 'tcp', ...address }] as const;
  return serveApi({ routes, permits, caller: ADMINISTRATOR, listen, limits: LIMITS }, { log });
}

function textReply(text: string, contentType: string): Reply {
  return { kind: 'bytes', status: 200, contentType, body: Buffer.from(text) };
}

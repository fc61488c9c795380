import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { messageOf } from '#proto/base/errors.ts';
import { assetAt } from './assets.ts';
import type { LoadSummary } from './cluster-summary.ts';
import type { Feed } from './feed.ts';
import type { TaskConnections } from './service-paths.ts';

export interface DashboardOpts {
  readonly host: string;
  readonly port: number;
}

export interface DashboardModules {
  /** Returns the metrics in Prometheus text format. */
  readonly metrics: () => Promise<string>;
  /** Returns undefined on a worker, which serves metrics but no page. */
  readonly feed: () => Feed | undefined;
  /** Name of this node. */
  readonly hostname: string;
  /** Returns what the load balancing of this node knows of a service. */
  readonly connections: (serviceId: string) => Promise<readonly TaskConnections[]>;
}

const LOAD_BYTES_MAX = 16 * 1024;
const SECURITY = { 'Content-Security-Policy': "default-src 'self'", 'X-Content-Type-Options': 'nosniff' };

/** Serves metrics and the dashboard without authentication. Requests cannot change the cluster. */
export interface Dashboard extends AsyncDisposable {
  readonly port: number;
}

export async function serveDashboard(opts: DashboardOpts, modules: DashboardModules): Promise<Dashboard> {
  const server = createServer((request, response) => {
    response.on('error', () => response.destroy());
    answer(request, response, modules).catch((error: unknown) => {
      if (response.headersSent) response.destroy();
      else respond(response, 500, messageOf(error));
    });
  });
  server.on('upgrade', (request, socket, head) => {
    const feed = modules.feed();
    if (request.url === '/feed' && feed !== undefined && !isFromOtherSite(request))
      feed.accept(request, socket, head);
    else socket.destroy();
  });
  await listen(server, opts);
  const address = server.address();
  return {
    port: typeof address === 'object' && address !== null ? address.port : opts.port,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

/**
 * Returns true if a browser sends the request for a page of another site. Browsers let any page open a WebSocket
 * (RFC 6455, 10.2) or send a POST. A page cannot set `X-Forwarded-Host`, in which a reverse proxy names the site.
 */
function isFromOtherSite({ headers }: IncomingMessage): boolean {
  if (headers.origin === undefined) return false;
  const site = URL.parse(headers.origin)?.host;
  return site === undefined || ![headers.host, headers['x-forwarded-host']].includes(site);
}

function listen(server: Server, { host, port }: DashboardOpts): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, () => {
      // Without an error listener, a failed accept() would end the daemon.
      server.on('error', () => undefined);
      resolve();
    });
  });
}

async function answer(
  request: IncomingMessage,
  response: ServerResponse,
  modules: DashboardModules,
): Promise<void> {
  const path = (request.url ?? '/').split('?')[0] ?? '/';
  if (request.method === 'POST' && isFromOtherSite(request))
    return respond(response, 403, `pages of ${request.headers.origin} may not send requests here`);
  if (request.method === 'POST' && path === '/load') return takeLoad(request, response, modules.feed());
  if (request.method !== 'GET') return respond(response, 405, 'only GET is served here');
  if (path === '/metrics')
    return respond(response, 200, await modules.metrics(), 'text/plain; version=0.0.4');
  if (modules.feed() === undefined)
    return respond(response, 404, 'this node is no manager: the page is on managers');
  const [, serviceId] = /^\/paths\/(\w+)$/.exec(path) ?? [];
  if (serviceId !== undefined) return showPaths(response, serviceId, modules);
  const asset = await assetAt(path);
  if (asset === undefined) return respond(response, 404, 'no such page');
  respond(response, 200, asset.body, asset.type);
}

async function showPaths(
  response: ServerResponse,
  serviceId: string,
  modules: DashboardModules,
): Promise<void> {
  const paths = await modules.feed()?.paths(serviceId, modules);
  if (paths === undefined) return respond(response, 404, 'no such service');
  respond(response, 200, JSON.stringify(paths), 'application/json');
}

/** Accepts the counters of a load generator, which are shown but not stored. */
async function takeLoad(
  request: IncomingMessage,
  response: ServerResponse,
  feed: Feed | undefined,
): Promise<void> {
  let text = '';
  for await (const chunk of request.setEncoding('utf8')) {
    text += chunk;
    if (text.length > LOAD_BYTES_MAX) return respond(response, 413, 'too long');
  }
  const load = loadOf(text);
  if (load === undefined) return respond(response, 400, '{"sent", "failed", "versions"} is expected');
  feed?.reportLoad(load);
  respond(response, 204, '');
}

function loadOf(text: string): LoadSummary | undefined {
  try {
    const { sent, failed, versions } = JSON.parse(text) as LoadSummary;
    if (!Number.isInteger(sent) || !Number.isInteger(failed) || typeof versions !== 'object')
      return undefined;
    return { sent, failed, versions };
  } catch {
    return undefined;
  }
}

function respond(
  response: ServerResponse,
  status: number,
  body: string,
  type = 'text/plain; charset=utf-8',
): void {
  response.writeHead(status, { ...SECURITY, 'Content-Type': type });
  response.end(body);
}

import type { RequestSummaryView } from '#proto/api/ingress.ts';
import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { AccessSummary, AccessSummaryRequest } from '#proto/gen/shoal.ts';
import { RequestTable } from '#proto/logs/request-table.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { Node } from '#proto/types/objects.ts';
import type { ClusterReadingModules } from './cluster-reading.ts';
import { logAddrOf } from './node-stream.ts';

type Modules = Pick<ClusterReadingModules, 'store' | 'dialer'>;

/** A busy node may first finish the summaries of other users. */
const NODE_MS_MAX = 30_000;

/** Adds up the summaries of all ingress nodes, and names the nodes whose requests are missing. */
export async function summarizeRequests(
  request: AccessSummaryRequest,
  modules: Modules,
  signal: AbortSignal,
): Promise<RequestSummaryView> {
  const { nodes, cluster } = modules.store.view();
  const table = new RequestTable();
  const merges = new Limiter(1);
  const merge = async ({ rows }: AccessSummary): Promise<void> => {
    for (const row of rows) table.countsOf(row).add(row);
    await yieldToEventLoop();
  };
  const Nodes = await Promise.all(
    [...nodes.all()]
      .filter((node) => isIngressNode(node, cluster))
      .map(async (node) => {
        const Name = node.description?.hostname ?? node.id;
        try {
          const summary = await summaryOf(node, request, modules, signal);
          await merges.run(() => merge(summary));
          const { beginsAtMs } = summary;
          return {
            Name,
            ...(beginsAtMs > request.sinceMs && { BeginsAt: new Date(beginsAtMs).toISOString() }),
          };
        } catch (error) {
          return {
            Name,
            Error: codeOf(error) === 'NOT_IMPLEMENTED' ? 'its daemon needs an upgrade' : messageOf(error),
          };
        }
      }),
  );
  const Rows = table.finish().map(({ service, route, path, counts }) => ({
    ...{ Service: service, Route: route, ...(path !== '' && { Path: path }) },
    ...{ Requests: counts.requests, ClientErrors: counts.clientErrors, ServerErrors: counts.serverErrors },
    ...{ P50Ms: counts.percentileMs(50), P99Ms: counts.percentileMs(99) },
  }));
  return {
    Rows: Rows.sort((a, b) => b.Requests - a.Requests),
    Nodes: Nodes.sort((a, b) => a.Name.localeCompare(b.Name)),
  };
}

async function summaryOf(
  node: Node,
  request: AccessSummaryRequest,
  { dialer }: Modules,
  signal: AbortSignal,
): Promise<AccessSummary> {
  const addr = logAddrOf(node);
  if (addr === undefined) throw new ShoalError('UNAVAILABLE', 'the node is down');
  return await dialer
    .client('AccessLogs', addr, 'node')
    .summarize(request, { signal, timeoutMs: NODE_MS_MAX });
}

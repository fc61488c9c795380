import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { asciiJson } from '#proto/base/text.ts';
import { clientFor } from '../context.ts';
import { apiLineBatches } from '../engine-client.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import type { RangeOpts } from '../logs/log-stream.ts';
import { addRangeOptions, printLog, withReasonOfEnd } from '../logs/log-stream.ts';
import { printJson } from '../output.ts';
import { printable } from '../printable.ts';
import { chosenRoutes, detailLines, HEADINGS, problemLines, rowsOf } from './text.ts';
import { addTop } from './top.ts';

interface RouteOpts extends ListOpts {
  readonly service?: string;
  readonly stack?: string;
}

/** `shoal route …`. */
export function routeCommand(): Command {
  const route = new Command('route');
  addList(route, 'ls', 'addresses')
    .description('List routes with their tasks, certificates and problems')
    .option('--service <name>', 'only the routes of this service')
    .option('--stack <name>', 'only the routes of this stack')
    .action(list);
  route
    .command('inspect <route...>')
    .description('Show routes in detail, by SERVICE, SERVICE/NAME, or the HOST or address that they serve')
    .option('--pretty', 'print text instead of JSON', false)
    .action(inspect);
  addLogs(route);
  addTop(route);
  return route;
}

async function list({ service, stack, ...opts }: RouteOpts, command: Command): Promise<void> {
  const routes = await callApi(clientFor(command), 'GET /shoal/routes', {
    query: { ...(service && { service }), ...(stack && { stack }) },
  });
  printList(opts, rowsOf(routes, Date.now()), {
    headings: HEADINGS,
    row: (row) => row,
    key: ([address = '']) => address,
    json: routes,
  });
  const problems = opts.json || opts.quiet ? [] : problemLines(routes);
  if (problems.length > 0) console.log(['', ...problems.map((line) => printable(line))].join('\n'));
}

async function inspect(
  refs: string[],
  { pretty }: { readonly pretty: boolean },
  command: Command,
): Promise<void> {
  const all = await callApi(clientFor(command), 'GET /shoal/routes');
  const routes = [...new Set(refs.flatMap((ref) => chosenRoutes(all, ref)))];
  if (pretty) console.log(routes.map((route) => detailLines(route).join('\n')).join('\n\n'));
  else printJson(routes);
}

/** `shoal route logs`. */
function addLogs(route: Command): void {
  const logs = route
    .command('logs [service-or-host]')
    .description('Show the requests that all ingress nodes have served, as lines of JSON');
  addRangeOptions(logs, 'requests').action(async (name: string | undefined, opts: RangeOpts) => {
    const read = (changed: Partial<RangeOpts>) => {
      const { follow, ...range } = { ...opts, ...changed };
      return apiLineBatches(clientFor(logs), 'GET /shoal/access-log', {
        query: { ...range, follow: String(follow), name: name ?? '' },
      });
    };
    await printLog(withReasonOfEnd(read), asciiJson);
  });
}

import type { Command } from 'commander';
import { asciiJson } from '#proto/base/text.ts';
import { clientFor } from '../context.ts';
import { apiLines } from '../engine-client.ts';
import { addRangeOptions, printLog, type RangeOpts } from '../logs/log-stream.ts';

/** `shoal route logs`. */
export function addLogs(route: Command): void {
  const logs = route
    .command('logs [service-or-host]')
    .description('Show the requests that all ingress nodes have served, as lines of JSON');
  addRangeOptions(logs, 'requests').action(
    async (name: string | undefined, { follow, ...range }: RangeOpts) => {
      const query = { ...range, follow: String(follow), name: name ?? '' };
      await printLog(apiLines(clientFor(logs), 'GET /shoal/access-log', { query }), asciiJson);
    },
  );
}

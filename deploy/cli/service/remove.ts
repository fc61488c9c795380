import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { clientFor, runForEachName } from '../context.ts';

/** Adds `shoal service rm`. */
export function addRemove(service: Command): void {
  service
    .command('rm <service...>')
    .description('Remove services')
    .action(async (names: string[], _opts: object, command: Command) => {
      await runForEachName(names, (name) =>
        callApi(clientFor(command), 'DELETE /services/{id}', { id: name }),
      );
    });
}

import type { Command } from 'commander';
import type { DeploymentView } from '#manager/api/revisions/stack-history.ts';
import { clientFor } from '../context.ts';
import { humanAge, printJson, printTable } from '../output.ts';
import { rollBack } from './service-revisions.ts';

/** `shoal stack history` and `shoal stack rollback`. */
export function addStackRevisions(stack: Command): void {
  stack
    .command('history <stack>')
    .description('List the deployments of a stack and the services that each one changed')
    .option('--json', 'print the reply of the API', false)
    .action(async (name: string, opts: { json: boolean }, command: Command) => {
      const path = `/shoal/stacks/${encodeURIComponent(name)}/deployments`;
      const deployments = await clientFor(command).call<readonly DeploymentView[]>('GET', path);
      if (opts.json) return printJson(deployments);
      const rows = deployments.map(({ Deployment, EndedAt, Changed }) => [
        String(Deployment),
        `${humanAge(Date.parse(EndedAt), Date.now())} ago`,
        Changed.map(({ Service, Revision }) => `${Service} (revision ${Revision})`).join(', '),
      ]);
      printTable(['DEPLOYMENT', 'ENDED', 'CHANGED'], rows.reverse());
    });
  stack
    .command('rollback <stack> [deployment]')
    .description(
      'Restore the specs that the services had after a deployment, by default the one before the last',
    )
    .option('-d, --detach', 'do not wait until the services have converged', false)
    .action(
      async (name: string, deployment: string | undefined, opts: { detach: boolean }, command: Command) => {
        const path = `/shoal/stacks/${encodeURIComponent(name)}/rollback`;
        const query = deployment === undefined ? {} : { deployment };
        const services = await rollBack(clientFor(command), path, query, opts.detach);
        if (services.length === 0) console.log('Every service has the spec of that deployment already.');
      },
    );
}

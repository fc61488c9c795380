import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { askToConfirm } from './confirm.ts';
import { clientFor } from './context.ts';
import { withProgress } from './progress/waiting.ts';

interface RecoverOpts {
  readonly force: boolean;
  readonly yes: boolean;
  readonly dryRun: boolean;
}

/** `shoal swarm recover`: continues the cluster with this manager alone. */
export function addRecover(swarm: Command): void {
  swarm
    .command('recover')
    .description('Continue the cluster with this manager alone, after the others are lost for good')
    .option('-f, --force', 'even if other managers answer or there is a quorum', false)
    .option('--dry-run', 'only print what would be done', false)
    .option('-y, --yes', 'do not ask', false)
    .addHelpText(
      'after',
      `
Run it on the manager that is left; of several, on the one that knows most ("shoal swarm status").
The same as "docker swarm init --force-new-cluster", with a look at the other managers first.
Afterwards, let new managers join or promote workers until there are three.`,
    )
    .action(recover);
}

async function recover(opts: RecoverOpts, command: Command): Promise<void> {
  const client = clientFor(command);
  const plan = await withProgress(
    'asking the other managers',
    callApi(client, 'POST /shoal/recover', { body: { DryRun: true } }),
  );
  for (const refusal of plan.Refusals) console.log(`! ${refusal}`);
  for (const step of plan.Steps) console.log(`- ${step}`);
  if (opts.dryRun) return;
  if (plan.Refusals.length > 0 && !opts.force) {
    throw new Error('not recovered, for the reasons above: use --force to recover anyway');
  }
  if (!(await askToConfirm('Recover?', opts.yes))) throw new Error('not recovered');
  const { NodeID } = await withProgress(
    'recovering the cluster',
    callApi(client, 'POST /shoal/recover', { body: { Force: opts.force } }),
  );
  console.log(`\nThe cluster continues: node ${NodeID} is its only manager.`);
  console.log('Add managers: "shoal swarm join-token manager" on this node, or "shoal node promote".');
}

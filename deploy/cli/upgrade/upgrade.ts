import { Command } from 'commander';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { printPlanHeading } from '../cluster-name.ts';
import { addressFor, clientFor } from '../context.ts';
import { withConfirmation, withPackageOption } from '../fleet/node-commands.ts';
import { printJson, printTable } from '../output.ts';
import type { ApplyOpts } from './apply.ts';
import { refuseFormerEncryption } from './encrypted-networks.ts';
import { readUpgradeFacts } from './facts.ts';
import { planUpgrade, type UpgradePlan } from './plan.ts';

/** `shoal upgrade …`. */
export function upgradeCommand(): Command {
  const upgrade = new Command('upgrade');
  upgrade
    .command('plan')
    .description('Show the order of the nodes, what waits until the end, and risks')
    .option('--json', 'print the plan as JSON', false)
    .action(async (opts: { json: boolean }, command: Command) => {
      const client = clientFor(command);
      const plan = planUpgrade(await readUpgradeFacts(client, SHOAL_VERSION));
      if (plan.steps.some(({ isDone }) => !isDone)) await refuseFormerEncryption(client);
      if (opts.json) return printJson(plan);
      await printPlanHeading(client);
      print(plan);
    });
  withPackageOption(withConfirmation(upgrade.command('apply')))
    .description('Back the managers up, and install a new release by SSH, node by node')
    .argument(
      '[host...]',
      '[USER@]HOST[:PORT] of nodes that were not set up by SSH; with a manager among them, no login is needed',
    )
    .action(async (hosts: string[], opts: ApplyOpts, command: Command) =>
      (await import('./apply.ts')).applyUpgrade(
        hosts,
        { ...opts, hasContext: addressFor(command).from === '--context' },
        () => clientFor(command),
      ),
    );
  return upgrade;
}

function print({ steps, waits, risks }: UpgradePlan): void {
  const rows = steps.map(({ name, role, release, state, isDone }, index) => {
    return [`${index + 1}`, name, role, release, state, isDone ? 'done' : 'upgrade'];
  });
  printTable(['STEP', 'NODE', 'ROLE', 'VERSION', 'STATE', 'ACTION'], rows);
  if (waits !== undefined) console.log(`\n${waits}`);
  for (const { what, advice } of risks) console.log(`\nRisk: ${what}\n  → ${advice}`);
}

import { type Command, Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { askLine, confirm, mayAsk, yesOption } from '../confirm.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';

/* Whether restored managers are a trial, and what follows a restore or recovery. */

interface Opts {
  readonly yes: boolean;
}

export interface PurposeOpts {
  readonly production?: boolean;
  readonly trial?: boolean;
}

export function addPurposeOptions(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--production',
        'replace the lost cluster: write its backups, and run its schedules and alerts',
      ).conflicts('trial'),
    )
    .option('--trial', 'restore for a drill; the default where the command cannot ask');
}

/** Returns whether a restore makes a trial. Only `--production`, or that word at a terminal, says no. */
export async function choosesTrial(
  opts: PurposeOpts & { readonly yes?: boolean; readonly dryRun?: boolean },
): Promise<boolean> {
  if (opts.production) return false;
  if (opts.trial || opts.dryRun) return true;
  if (!mayAsk(opts)) {
    console.error('Warning: this restores a trial. To replace a lost cluster, use --production.');
    return true;
  }
  const answer = await askLine(
    'Type "trial" for a drill, or "production" if this cluster replaces the original, which is gone: ',
  );
  if (answer === 'trial' || answer === 'production') return answer === 'trial';
  throw invalid(`expected "trial" or "production", found "${answer}": nothing was restored`);
}

export function addRestoredCommands(swarm: Command): void {
  swarm
    .command('resume')
    .description(
      'Resume the expiries, removals, failovers and DNS updates that a restore or recovery has suspended',
    )
    .addOption(yesOption())
    .action(resume);
  swarm
    .command('end-trial')
    .description('Promote a restored trial to production')
    .addOption(yesOption())
    .action(endTrial);
}

export async function printSuspended(client: EngineClient): Promise<void> {
  const { Suspended, Cancelled } = await callApi(client, 'GET /shoal/suspended');
  for (const what of Cancelled) console.log(`Cancelled: ${what}.`);
  for (const what of Suspended) console.log(`Suspended: ${what}.`);
  if (Suspended.length > 0) console.log('If all that is still wanted: "shoal swarm resume".');
}

async function resume({ yes }: Opts, command: Command): Promise<void> {
  const client = clientFor(command);
  const { Suspended } = await callApi(client, 'GET /shoal/suspended');
  if (Suspended.length === 0) return console.log('Nothing is suspended.');
  for (const what of Suspended) console.log(`Suspended: ${what}.`);
  if (!(await confirm(client, 'critical', 'Resume all this? It may delete or replace data.', { yes })))
    throw new ShoalError('CANCELLED', 'nothing was resumed');
  await callApi(client, 'POST /shoal/resume');
  console.log('Resumed. Expiries count from now.');
}

async function endTrial({ yes }: Opts, command: Command): Promise<void> {
  const client = clientFor(command);
  const { Trial } = await callApi(client, 'GET /shoal/raft');
  if (
    Trial &&
    !(await confirm(
      client,
      'critical',
      'Is the original cluster gone? This one will write to its repositories.',
      { yes },
    ))
  )
    throw new ShoalError('CANCELLED', 'the cluster is still a trial');
  await callApi(client, 'POST /shoal/end-trial');
  console.log('The trial has ended: backups, schedules, alerts, certificate orders and exports run again.');
  await printSuspended(client);
}

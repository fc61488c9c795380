import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { confirm, yesOption } from '../confirm.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';

/* What follows a restore or recovery of the managers. */

interface Opts {
  readonly yes: boolean;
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
    .description('Make a cluster that was restored with --trial the real one')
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

import { randomUUID } from 'node:crypto';
import type { Command } from 'commander';
import { Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { RestoreTestResult, RestoreTestView } from '#proto/api/restore-tests.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { effortText, TEST_ACTIVITIES, UNCHECKED, UNCHECKED_REMEDY } from '#proto/text/restore-tests.ts';
import { checkStackName, stackOf } from '#proto/types/stacks.ts';
import { printPlanHeading } from '../cluster-name.ts';
import { clientFor } from '../context.ts';
import { printable } from '../printable.ts';
import { NO_DEADLINE, waitUntil } from '../progress/wait.ts';
import { withProjectOptions } from '../stack/project-options.ts';
import { stackFor } from '../stack/project-stack.ts';
import type { Client } from '../volume/requests.ts';
import { showPlan } from '../volume/restore-plan.ts';
import { ageOf } from '../volume-text.ts';

interface TestOpts {
  readonly check?: string;
  readonly service?: string;
  readonly timeout?: string;
  readonly cancel?: boolean;
  readonly detach: boolean;
}

export function addTestCommand(backup: Command): void {
  withProjectOptions(backup.command('test'))
    .argument('[stack]', 'by default that of the Compose project in this directory')
    .description('Restore the newest backups of a stack into an isolated copy, check that, and remove it')
    .option(
      '--check <command>',
      'a shell command that finds your data; a test passes only with one. Default: the labels shoal.restore-test.check',
    )
    .option('--service <name>', 'the check gets the image, environment and secrets of this service')
    .option(
      '--timeout <duration>',
      'fail after this time; default: the label shoal.restore-test.timeout, or 1h',
    )
    .addOption(new Option('--cancel', 'end the test in progress').conflicts(['check', 'service', 'timeout']))
    .option('-d, --detach', 'do not wait for the end', false)
    .action(async (stack: string | undefined, opts: TestOpts, command: Command) =>
      (opts.cancel ? cancel : start)(clientFor(command), await stackFor(command, stack), opts),
    );
}

async function start(
  client: Client,
  name: string,
  { check, service, timeout, detach }: TestOpts,
): Promise<void> {
  const body = { ID: randomUUID(), Check: check, Service: service, Timeout: timeout };
  const { ID } = await callApi(client, 'POST /shoal/stacks/{name}/restore-test', { name, body });
  console.error(
    `Testing the restore of stack ${name}. It continues without this command: see "shoal backup ls ${name}".`,
  );
  if (detach) return;
  const { Last } = await follow(client, name, ID);
  if (Last?.ID !== ID) throw new ShoalError('CANCELLED', `the restore test of stack ${name} was cancelled`);
  report(name, Last);
}

interface CopyOpts extends Pick<TestOpts, 'detach'> {
  readonly as: string;
  readonly at?: string;
  readonly dryRun?: boolean;
}

/** Restores a stack into an isolated copy that keeps running. */
export async function restoreBeside(
  client: Client,
  name: string,
  { as, at, dryRun, detach }: CopyOpts,
): Promise<void> {
  checkStackName(as);
  const time = at !== undefined && { At: at };
  await printPlanHeading(client, name);
  await showPlan(client, { Stack: name, ...time }, { as });
  console.log(
    `Creates:   stack ${as}, without routes, published ports or a way out. Stack ${name} stays as it is.`,
  );
  if (dryRun) return;
  const body = { ID: randomUUID(), As: as, ...time };
  const { ID } = await callApi(client, 'POST /shoal/stacks/{name}/restored-copy', { name, body });
  if (detach) return console.log(as);
  const { LastCopy: copy } = await follow(client, name, ID);
  if (copy?.ID !== ID)
    throw new ShoalError('CANCELLED', `the restore of stack ${name} as ${as} was cancelled`);
  if (copy.Error !== undefined)
    throw refused(`stack ${name} was not restored as ${as}: ${failureText(copy)}`);
  const services = await callApi(client, 'GET /services');
  const names = services.flatMap(({ Spec }) => (stackOf(Spec.Labels) === as ? Spec.Name : [])).sort();
  console.log(`Stack ${as} runs with the data of ${copy.Moment?.replace(/\.\d+/, '')}.`);
  for (const service of names) console.log(`To use:    shoal exec ${service} sh`);
  console.log(`To remove: shoal stack rm --volumes ${as}`);
}

async function cancel(client: Client, name: string, { detach }: TestOpts): Promise<void> {
  const { ID } = await callApi(client, 'DELETE /shoal/stacks/{name}/restore-test', { name });
  if (!detach) await follow(client, name, ID);
  console.log(`The restore test of stack ${name} is cancelled.`);
}

async function follow(client: Client, name: string, id: string): Promise<RestoreTestView> {
  return await waitUntil({ see: `shoal backup ls ${name}`, deadlineMs: NO_DEADLINE }, async ({ reader }) => {
    const view = await callApi(reader(client), 'GET /shoal/stacks/{name}/restore-test', { name });
    if (view.Running?.ID !== id) return { result: view };
    return { waiting: [`stack ${view.Running.TemporaryStack}: ${TEST_ACTIVITIES[view.Running.Stage]}`] };
  });
}

function report(name: string, result: RestoreTestResult): void {
  const { Warnings, Volumes, Moment = '' } = result;
  for (const warning of Warnings) console.error(printable(`Warning: ${warning}`));
  if (result.Error !== undefined)
    throw refused(`the restore test of stack ${name} has failed: ${failureText(result)}`);
  const moment = Moment.replace(/\.\d+/, '');
  if (result.Result !== 'passed')
    throw refused(
      `the copy of stack ${name} from ${moment} (${Volumes.join(', ')}) was ${UNCHECKED}: ${UNCHECKED_REMEDY}`,
    );
  console.log(
    `Stack ${name} can be restored to ${moment} (${Volumes.join(', ')}). The test ${effortText(result)}.`,
  );
}

function failureText(result: RestoreTestResult): string {
  return printable([result.Error, ...result.LogLines].join('\n  '));
}

/** Returns what `shoal backup ls` says about the restore tests of a stack. */
export function testLines(stack: string, view: RestoreTestView, nowMs: number): string[] {
  const { Running, Last, LastSuccess, NextAt } = view;
  return [
    LastSuccess
      ? `a restore last worked ${ageOf(LastSuccess.EndedAt, nowMs)} ago, and ${effortText(LastSuccess)}.`
      : `no restore test has succeeded yet. Run "shoal backup test ${stack}".`,
    Last?.Result === 'unchecked' &&
      `the copy of the last test was ${UNCHECKED}, ${ageOf(Last.EndedAt, nowMs)} ago: ${UNCHECKED_REMEDY}.`,
    Last?.Error && `the last test failed ${ageOf(Last.EndedAt, nowMs)} ago: ${failureText(Last)}`,
    Running && `a test is ${TEST_ACTIVITIES[Running.Stage]}.`,
    NextAt && `the next test is due at ${NextAt.replace(/\.\d+/, '')}.`,
  ].flatMap((line) => (line ? `Stack ${stack}: ${line}` : []));
}

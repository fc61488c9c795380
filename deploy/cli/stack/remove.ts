import type { Command } from 'commander';
import { callApi, type Transport } from '#proto/api/client.ts';
import type { StackRemovalView } from '#proto/api/stacks.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { unacceptedOf, unacceptedText } from '#proto/text/plans/dangers.ts';
import { removalLines } from '#proto/text/plans/stack-plan-lines.ts';
import { previewStackOf } from '#proto/types/previews.ts';
import { planHeading } from '../cluster-name.ts';
import { askAboutDangers, confirm, type Stake } from '../confirm.ts';
import { clientFor } from '../context.ts';
import { printJson } from '../output.ts';
import { unlessNotFound } from '../progress/retry.ts';
import { DONE, waitUntil } from '../progress/wait.ts';
import { outputFor } from '../terminal.ts';
import { requireManager } from './manager-check.ts';
import { printDangers } from './plan-text.ts';
import { previewOf } from './preview.ts';
import { namedStackOf, stackFor } from './project-stack.ts';
import { StackClient } from './stack-client.ts';

export interface RemoveOpts {
  readonly volumes: boolean;
  readonly preview?: string;
  readonly dryRun: boolean;
  readonly yes: boolean;
  readonly accept?: readonly string[];
  readonly json: boolean;
}

/** Longer than the usual times in which a task drains and stops. */
const WAIT_MS_MAX = 5 * 60_000;

/** `shoal stack rm`: shows what goes, asks, removes, and waits until it is gone. */
export async function removeStack(
  given: string | undefined,
  opts: RemoveOpts,
  command: Command,
): Promise<void> {
  const of = await stackFor(command, given);
  const preview =
    opts.preview === undefined
      ? undefined
      : previewOf(opts.preview, of, { cwd: process.cwd(), env: process.env });
  const name = preview ? previewStackOf(preview) : of;
  const client = clientFor(command);
  await requireManager(client);
  const stack = new StackClient(name, client);
  const out = outputFor(opts);
  const query = { volumes: opts.volumes || preview !== undefined };
  const plan = await unlessNotFound(stack.ask('GET /shoal/stacks/{name}/removal', { query }));
  if (plan === undefined && preview === undefined)
    throw new ShoalError('NOT_FOUND', `stack ${name} not found: see "shoal stack ls"`);
  // Fails if the preview exists in a project that the caller cannot see.
  if (plan === undefined) await stack.ask('GET /shoal/stacks/{name}/preview', {});
  if (opts.json) printJson({ Stack: name, Objects: [], Kept: [], ...plan });
  if (plan === undefined) return out.print([`There is no preview ${name}. Nothing changes.`]);
  if (preview && (plan.Preview?.Name !== preview.name || plan.Preview.Of !== preview.of))
    throw refused(`stack ${name} is not that preview. Nothing was removed`);
  out.print([await planHeading(client, name)], 'bold');
  out.print(removalLines(plan).map((line) => `  ${line}`));
  const dangers = plan.Dangers?.filter(({ Accept = '' }) => !opts.accept?.includes(Accept)) ?? [];
  printDangers(out, dangers);
  if (opts.dryRun) return;
  if (!(await askAboutDangers(client, unacceptedOf(dangers), opts)))
    throw refused(unacceptedText(name, dangers));
  const isNamed = preview !== undefined || namedStackOf(command, given) !== undefined;
  if (!(await confirm(client, ...questionOf(name, plan, isNamed), opts)))
    throw refused('Nothing was removed');
  // A repeated request finds nothing if the first has been carried out.
  const accept = unacceptedOf(plan.Dangers ?? []).join() || undefined;
  await unlessNotFound(
    stack.ask('DELETE /shoal/stacks/{name}', { query: { ...query, accept, 'planned-on': plan.PlannedOn } }),
  );
  await awaitEnd(client, name);
  out.print([`${name} is removed.`]);
}

/** A script needs --yes to delete data that is no preview's, and if it names no stack: its argument may be an unset variable. */
function questionOf(name: string, { Objects, Preview }: StackRemovalView, isNamed: boolean): [Stake, string] {
  if (Preview === undefined && Objects.some(({ Kind }) => Kind === 'volume'))
    return ['critical', `This deletes the data of ${name}.`];
  return [isNamed ? 'reversible' : 'critical', `Remove ${name}?`];
}

/** Throws if something is left that will not go soon. */
async function awaitEnd(client: Transport, name: string): Promise<void> {
  let left: string[] = [];
  const giveUp = (): never => {
    const text = `stack ${name} is removed, except for these, which the leader deletes as soon as it can:`;
    throw new ShoalError('UNAVAILABLE', [text, ...left].join('\n  '));
  };
  await waitUntil<void>(
    { see: 'shoal stack ls', deadlineMs: WAIT_MS_MAX, atDeadline: giveUp },
    async ({ reader }) => {
      const plan = await unlessNotFound(
        callApi(reader(client), 'GET /shoal/stacks/{name}/removal', { name }),
      );
      const { Pending = [], Removing } = plan ?? {};
      if (Pending.length === 0 && !Removing) return DONE;
      left = Pending.map(({ Kind, Name, Reason }) => `${Kind} ${Name}${Reason ? `: ${Reason}` : ''}`);
      if (Pending.length > 0 && Pending.every(({ Reason }) => Reason)) giveUp();
      return { waiting: [`stack ${name}: removing, ${left.length} left`] };
    },
  );
}

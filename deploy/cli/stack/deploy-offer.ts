import { randomUUID } from 'node:crypto';
import { ApiError } from '#proto/api/client.ts';
import type { DeploymentRequest, StackPlanView } from '#proto/api/stacks.ts';
import { messageOf } from '#proto/base/errors.ts';
import { unacceptedText } from '#proto/text/plans/dangers.ts';
import { noticesOf } from '#proto/text/plans/notices.ts';
import { clusterName, planHeading } from '../cluster-name.ts';
import { mayAsk } from '../confirm.ts';
import { openBoard } from './board.ts';
import { withPlannedPulls } from './build/pulls.ts';
import { planOf } from './deploy-request.ts';
import { type Run, type RunOutcome, refuse } from './deploy-run.ts';
import { withFolderImages } from './folders/folder-images.ts';
import { sendFolders } from './folders/send-folders.ts';
import { catchInterrupt } from './interrupt.ts';
import { confirmPlan } from './other-deployments.ts';
import { printStackPlan } from './plan-text.ts';
import { stoppedText } from './status-text.ts';
import { EXIT, followDeployment, submitChange } from './watch.ts';

const PLANS_MAX = 5;

/** Shows the plan, and submits the request if the user agrees. A script has confirmed no plan, so a stale one is made again. */
export async function offer(
  run: Run,
  request: DeploymentRequest,
  first: StackPlanView,
  unbuilt: readonly string[] = [],
): Promise<RunOutcome> {
  for (let [plan, count] = [first, 1]; ; count++) {
    try {
      return await offerOnce(run, request, plan, unbuilt);
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 409) || mayAsk(run.opts) || count === PLANS_MAX)
        throw error;
      const next = await planOf(run, request);
      if (next.PlannedOn === plan.PlannedOn) throw error;
      run.errors.print([`${run.stack.name} has changed since this plan was made. Planning again.`]);
      plan = next;
    }
  }
}

async function offerOnce(
  run: Run,
  request: DeploymentRequest,
  plan: StackPlanView,
  unbuilt: readonly string[],
): Promise<RunOutcome> {
  const { opts, stack, out, errors, notices, client } = run;
  const accept = async (more: readonly string[] = []): Promise<RunOutcome> => ({
    ...(await submit(run, {
      ...withPlannedPulls(request, plan),
      ...(plan.PlannedOn && { PlannedOn: plan.PlannedOn }),
      Accept: [...(request.Accept ?? []), ...more],
    })),
    plan,
  });
  notices.add(noticesOf(plan));
  if (plan.Problems.length > 0) return refuse(run, plan.Problems);
  if (opts.dryRun) await showDryRun(run, plan, unbuilt);
  else if (plan.Unchanged && plan.Expires !== undefined) return await accept();
  else if (plan.Unchanged) out.print([`${await upToDateLine(run)}${stoppedText(plan)}`]);
  if (opts.dryRun || plan.Unchanged) {
    notices.printNotes();
    return { exitCode: EXIT.deployed, plan, unbuilt };
  }
  printStackPlan(out, await planHeading(client, stack.name), plan, notices);
  notices.printBroken();
  const subject = opts.only ? `only ${opts.only.join(', ')} of ${stack.name}` : stack.name;
  const accepted = await confirmPlan(client, { question: `Deploy ${subject}?`, dangers: plan.Dangers }, opts);
  if (accepted) return await accept(accepted);
  const Message = mayAsk(opts) ? 'Nothing was deployed.' : unacceptedText(stack.name, plan.Dangers);
  errors.print([Message]);
  return { exitCode: EXIT.notDeployed, plan, ...(!mayAsk(opts) && { problems: [{ Message }] }) };
}

async function upToDateLine({
  client,
  stack,
  opts: { only },
}: Pick<Run, 'client' | 'stack' | 'opts'>): Promise<string> {
  const subject = only ? `${stack.name} (only ${only.join(', ')})` : stack.name;
  return `${subject} is up to date. Nothing changes on cluster ${await clusterName(client)}.`;
}

async function showDryRun(
  { client, out, stack, opts, notices }: Run,
  plan: StackPlanView,
  unbuilt: readonly string[],
): Promise<void> {
  if (opts.json) return;
  const built = unbuilt.join(', ');
  if (!plan.Unchanged) printStackPlan(out, await planHeading(client, stack.name), plan, notices);
  else
    out.print([
      built === ''
        ? await upToDateLine({ client, stack, opts })
        : `No setting changes on cluster ${await clusterName(client)}.`,
    ]);
  if (built !== '')
    out.print([
      `Not built: ${built}. If an image has changed, a deployment also replaces its tasks, or runs its job.`,
    ]);
}

/** Returns the images by their names, or the outcome if a folder could not be sent. */
async function sendMissingFolders(
  { unsent, client, out, errors, stack }: Run,
  signal: AbortSignal,
): Promise<Map<string, string> | RunOutcome> {
  if (unsent.length === 0) return new Map();
  out.print([`Sending the directories of ${stack.name}`], 'bold');
  try {
    using board = openBoard(out);
    return await sendFolders(unsent, { client, board }, signal);
  } catch (error) {
    errors.print([`${signal.aborted ? 'Interrupted' : messageOf(error)}. Nothing was deployed.`]);
    if (signal.aborted) return { exitCode: EXIT.interrupted };
    return { exitCode: EXIT.notDeployed, problems: [{ Key: 'volumes', Message: messageOf(error) }] };
  }
}

async function submit(run: Run, request: DeploymentRequest): Promise<RunOutcome> {
  using interrupt = catchInterrupt();
  const images = await sendMissingFolders(run, interrupt.signal);
  if (!(images instanceof Map)) return images;
  const body = {
    ...withFolderImages(request, (image) => images.get(image) ?? image),
    RequestID: randomUUID(),
  };
  const sent = await submitChange(
    (wait) => run.stack.submit('POST /shoal/stacks/{name}/deployments', { body }, wait),
    run,
    interrupt.signal,
  );
  if (!('reply' in sent)) return sent;
  const { Deployment } = sent.reply;
  run.notices.add(noticesOf(sent.reply).map(run.loaded.decrypted.hideInProblem));
  run.notices.printNotes();
  if (!run.opts.detach) run.notices.repeatBroken();
  if (Deployment !== undefined) return await followDeployment(Deployment, run.opts, run, interrupt.signal);
  run.out.print([await upToDateLine(run)]);
  return { exitCode: EXIT.deployed };
}

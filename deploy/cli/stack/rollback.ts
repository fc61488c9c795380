import { randomUUID } from 'node:crypto';
import type { Command } from 'commander';
import type { RollbackPlanView, StackRollbackView } from '#proto/api/stacks.ts';
import { refused } from '#proto/base/errors.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { unacceptedText } from '#proto/text/plans/dangers.ts';
import { noticesOf } from '#proto/text/plans/notices.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';
import { clusterName } from '../cluster-name.ts';
import { mayAsk } from '../confirm.ts';
import { clientFor } from '../context.ts';
import { catchInterrupt } from './interrupt.ts';
import { NoticePrinter } from './notice-printer.ts';
import { confirmPlan } from './other-deployments.ts';
import { printStackPlan } from './plan-text.ts';
import { credentialsFor } from './registry-credentials.ts';
import { StackClient } from './stack-client.ts';
import { stoppedText } from './status-text.ts';
import {
  EXIT,
  exitWith,
  followDeployment,
  type Outcome,
  submitChange,
  type WatchModules,
  watchModules,
} from './watch.ts';

const ROLLBACK = 'POST /shoal/stacks/{name}/rollback';

interface RollbackOpts {
  readonly detach?: boolean;
  readonly yes?: boolean;
  readonly accept?: readonly string[];
  readonly dryRun?: boolean;
}

/** `shoal stack rollback`: shows what changes, restores an earlier deployment and watches. Sets the exit status. */
export function rollBackStack(
  name: string,
  number: number | undefined,
  opts: RollbackOpts,
  command: Command,
): Promise<void> {
  return exitWith(async () => {
    const client = clientFor(command);
    const modules = watchModules(new StackClient(name, client), {});
    const plan = await showPlan(
      { deployment: number, accept: opts.accept?.join() },
      await clusterName(client),
      modules,
    );
    if (opts.dryRun || plan.Unchanged) return EXIT.deployed;
    const { Dangers: dangers } = plan;
    const accepted = await confirmPlan(client, { question: `Roll back ${name}?`, dangers }, opts);
    if (!accepted) throw refused(mayAsk(opts) ? 'Nothing was rolled back' : unacceptedText(name, dangers));
    return (await restore(plan, { ...opts, accept: [...(opts.accept ?? []), ...accepted] }, modules))
      .exitCode;
  });
}

/** Returns the outcome of the deployment that carries out the plan. */
async function restore(
  { Restores: target, Pulls = {}, PlannedOn }: RollbackPlanView,
  opts: RollbackOpts,
  modules: WatchModules,
): Promise<Outcome> {
  const body = { RegistryAuth: await loginsFor(Pulls, modules) };
  using interrupt = catchInterrupt();
  const query = {
    deployment: target,
    accept: opts.accept?.join() || undefined,
    'request-id': randomUUID(),
    'planned-on': PlannedOn,
    logins: true,
  };
  const sent = await submitChange(
    (wait) => modules.stack.submit(ROLLBACK, { query, body }, wait) as Promise<StackRollbackView>,
    modules,
    interrupt.signal,
  );
  if (!('reply' in sent)) return sent;
  const { Deployment, Warnings } = sent.reply;
  modules.errors.print(
    Warnings.map((text) => `Warning: ${text}`),
    'yellow',
  );
  if (Deployment !== undefined) return await followDeployment(Deployment, opts, modules, interrupt.signal);
  modules.out.print(['Every service has the spec of that deployment already.']);
  return { exitCode: EXIT.deployed };
}

/** Returns the client's logins for these images, by the name of the service. */
async function loginsFor(
  images: Readonly<Record<string, string>>,
  { errors }: WatchModules,
): Promise<Record<string, RegistryAuth>> {
  const { byImage, warnings } = await credentialsFor(Object.values(images));
  errors.print(
    warnings.map((text) => `Warning: ${text}`),
    'yellow',
  );
  return Object.fromEntries(
    Object.entries(images).flatMap(([service, image]) =>
      byImage.has(image) ? [[service, byImage.get(image) as RegistryAuth]] : [],
    ),
  );
}

/** Prints what a rollback changes, and returns its plan. Throws its problems. */
async function showPlan(
  wanted: { readonly deployment: number | undefined; readonly accept: string | undefined },
  cluster: string,
  { stack, out, errors }: WatchModules,
): Promise<RollbackPlanView> {
  const query = { ...wanted, 'dry-run': true };
  const plan = (await stack.ask(ROLLBACK, { query })) as RollbackPlanView;
  if (plan.Problems.length > 0) throw refused(plan.Problems.map(formatProblem).join('\n'));
  const title = `Rollback of ${stack.name} to deployment ${plan.Restores} on cluster ${cluster}`;
  const notices = new NoticePrinter({}, { out, errors });
  // A rollback that starts returns its warnings itself.
  notices.add(
    noticesOf(plan).filter(({ Level }) => Level === 'note' || (plan.Unchanged && Level === 'warning')),
  );
  if (plan.Unchanged) out.print([`${title}: nothing changes.${stoppedText(plan)}`]);
  else printStackPlan(out, title, plan, notices);
  return plan;
}

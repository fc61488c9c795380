import { randomUUID } from 'node:crypto';
import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { RollbackPlanView, StackRollbackView } from '#proto/api/stacks.ts';
import { refused } from '#proto/base/errors.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { noticesOf } from '#proto/text/plans/notices.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';
import { clusterName } from '../cluster-name.ts';
import { clientFor } from '../context.ts';
import { type EngineClient, isUnknownRoute } from '../engine-client.ts';
import { followProgress } from '../progress/service.ts';
import { catchInterrupt } from './interrupt.ts';
import { NoticePrinter } from './notice-printer.ts';
import { confirmPlan } from './other-deployments.ts';
import { printStackPlan } from './plan-text.ts';
import { credentialsFor } from './registry-credentials.ts';
import { StackClient, tooOld } from './stack-client.ts';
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
    const hasDeployments = await knowsDeployments(client);
    if (opts.dryRun && !hasDeployments) throw tooOld();
    if (!hasDeployments) {
      await requireConsent(client, modules.stack, opts);
      // Sent only once: without an id, a repeated request could go back twice.
      const { Services } = (await modules.stack.send(ROLLBACK, {
        query: { deployment: number },
      })) as StackRollbackView;
      return followServices(client, Services, opts);
    }
    const plan = await showPlan(number, await clusterName(client), modules);
    if (opts.dryRun || plan.Unchanged) return EXIT.deployed;
    await requireConsent(client, modules.stack, opts);
    const done = await restore(plan, opts, modules);
    return 'exitCode' in done ? done.exitCode : followServices(client, done.Services, opts);
  });
}

async function requireConsent(client: EngineClient, stack: StackClient, opts: RollbackOpts): Promise<void> {
  if (!(await confirmPlan(client, stack, `Roll back ${stack.name}?`, opts)))
    throw refused('Nothing was rolled back');
}

/** Returns the outcome of the deployment that carries out the plan, or the reply if the managers have stored none. */
async function restore(
  { Restores: target, Pulls = {} }: RollbackPlanView,
  opts: RollbackOpts,
  modules: WatchModules,
): Promise<Outcome | StackRollbackView> {
  const body = { RegistryAuth: await loginsFor(Pulls, modules) };
  using interrupt = catchInterrupt();
  const query = { deployment: target, 'request-id': randomUUID(), logins: true };
  const sent = await submitChange(
    (wait) => modules.stack.submit(ROLLBACK, { query, body }, wait) as Promise<StackRollbackView>,
    modules,
    interrupt.signal,
  );
  if (!('reply' in sent)) return sent;
  const { Deployment } = sent.reply;
  // A leader of release 0.3.0 sends no warnings.
  const { Warnings = [] }: Partial<StackRollbackView> = sent.reply;
  modules.errors.print(
    Warnings.map((text) => `Warning: ${text}`),
    'yellow',
  );
  return Deployment === undefined
    ? sent.reply
    : await followDeployment(Deployment, opts, modules, interrupt.signal);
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

/** While a manager runs release 0.3.0, a rollback is an ordinary update of each service. */
async function followServices(
  client: EngineClient,
  ids: readonly string[],
  { detach }: RollbackOpts,
): Promise<number> {
  if (ids.length === 0) console.log('Every service has the spec of that deployment already.');
  if (!detach) for (const id of ids) await followProgress(client, id);
  return EXIT.deployed;
}

/** Release 0.3.0 would take a dry run for a rollback. It is known by its lack of the list of stacks. */
async function knowsDeployments(client: EngineClient): Promise<boolean> {
  try {
    await callApi(client, 'GET /shoal/stacks', { stale: true });
    return true;
  } catch (error) {
    if (isUnknownRoute(error)) return false;
    throw error;
  }
}

/** Prints what a rollback changes, and returns its plan. Throws its problems. */
async function showPlan(
  number: number | undefined,
  cluster: string,
  { stack, out, errors }: WatchModules,
): Promise<RollbackPlanView> {
  const query = { deployment: number, 'dry-run': true };
  const plan = (await stack.ask(ROLLBACK, { query })) as RollbackPlanView;
  if (plan.Problems.length > 0) throw refused(plan.Problems.map(formatProblem).join('\n'));
  const title = `Rollback of ${stack.name} to deployment ${plan.Restores} on cluster ${cluster}`;
  const notices = new NoticePrinter({}, { out, errors });
  // A rollback that starts returns its warnings itself.
  notices.add(
    noticesOf(plan).filter(({ Level }) => Level === 'note' || (plan.Unchanged && Level === 'warning')),
  );
  if (plan.Unchanged) out.print([`${title}: nothing changes.`]);
  else printStackPlan(out, title, plan, notices);
  return plan;
}

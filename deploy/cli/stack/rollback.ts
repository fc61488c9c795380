import { randomUUID } from 'node:crypto';
import type { Command } from 'commander';
import type { RollbackPlanView, StackRollbackView } from '#manager/api/revisions/stack-history.ts';
import { formatProblem } from '#manager/control/deployments/problems.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { followProgress } from '../progress.ts';
import { printStackPlan } from './plan-text.ts';
import { isUnknownRoute, StackClient, tooOld } from './stack-client.ts';
import { EXIT, exitWith, followDeployment, submitChange, type WatchModules, watchModules } from './watch.ts';

interface RollbackOpts {
  readonly detach?: boolean;
  readonly dryRun?: boolean;
}

/** Release 0.3.0 replies only with `Services`. */
type RollbackReply = Pick<StackRollbackView, 'Services'> & Partial<StackRollbackView>;

const UNCHANGED = 'Every service has the spec of that deployment already.';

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
    const hasPlans = await plansRollbacks(client);
    if (opts.dryRun && !hasPlans) throw tooOld();
    const target = hasPlans ? await showPlan(number, modules) : number;
    if (opts.dryRun) return EXIT.deployed;
    const path = `/shoal/stacks/${encodeURIComponent(name)}/rollback`;
    const query = { ...deploymentQuery(target), 'request-id': randomUUID() };
    // Release 0.3.0 ignores the id, so a repeated request could go back twice.
    const sent = hasPlans
      ? await submitChange(
          (wait) => modules.stack.submit<RollbackReply>('rollback', { query }, wait),
          modules,
        )
      : { reply: await client.call<RollbackReply>('POST', path, { query }) };
    if (!('reply' in sent)) return sent.exitCode;
    const { Services, Deployment, Warnings = [] } = sent.reply;
    modules.errors.print(
      Warnings.map((text) => `Warning: ${text}`),
      'yellow',
    );
    if (Deployment !== undefined) return (await followDeployment(Deployment, opts, modules)).exitCode;
    if (Services.length === 0) modules.out.print([UNCHANGED]);
    if (!opts.detach) for (const id of Services) await followProgress(client, id);
    return EXIT.deployed;
  });
}

/** Release 0.3.0 would take a dry run for a rollback. It is known by its lack of the list of stacks. */
async function plansRollbacks(client: EngineClient): Promise<boolean> {
  try {
    await client.call('GET', '/shoal/stacks', { query: { stale: '1' } });
    return true;
  } catch (error) {
    if (isUnknownRoute(error)) return false;
    throw error;
  }
}

/** Prints what a rollback changes, and returns the number of the deployment that it restores. Throws its problems. */
async function showPlan(number: number | undefined, { stack, out }: WatchModules): Promise<number> {
  const query = { ...deploymentQuery(number), 'dry-run': '1' };
  const plan = await stack.ask<RollbackPlanView>('POST', 'rollback', { query });
  if (plan.Problems.length > 0) throw new Error(plan.Problems.map(formatProblem).join('\n'));
  const title = `Rollback of ${stack.name} to deployment ${plan.Restores}`;
  if (plan.Unchanged) out.print([`${title}: nothing changes.`]);
  else printStackPlan(out, title, plan);
  return plan.Restores;
}

function deploymentQuery(number: number | undefined): Record<string, string> {
  return number === undefined ? {} : { deployment: String(number) };
}

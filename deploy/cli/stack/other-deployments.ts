import type { DeploymentView, StackBaseline, StackDanger } from '#proto/api/stacks.ts';
import { unacceptedOf } from '#proto/text/plans/dangers.ts';
import { askAboutDangers, confirm, mayAsk, type Target } from '../confirm.ts';
import { unlessNotFound } from '../progress/retry.ts';
import type { StackClient } from './stack-client.ts';

/* Finds out what colleagues and CI jobs deploy while a command runs. */

/** Returns the baseline of a command that started `elapsedMs` ago. */
export async function readBaseline(stack: StackClient, elapsedMs: number): Promise<StackBaseline> {
  const baseline = await stack.ask('GET /shoal/stacks/{name}/baseline', {});
  return { ...baseline, StartedAt: baseline.StartedAt - Math.floor(elapsedMs) };
}

/** Returns a function that names the deployments that users have made since this call. */
export async function trackDeployments(stack: StackClient): Promise<() => Promise<string[]>> {
  const last = (await historyOf(stack)).at(-1)?.Deployment ?? 0;
  return async () =>
    (await historyOf(stack))
      .filter(({ Deployment, Authors = [] }) => Deployment > last && Authors.length > 0)
      .map(({ Deployment, Authors = [] }) => `deployment ${Deployment} by ${Authors.join(', ')}`);
}

/**
 * Asks about the plan that was just shown, and about each of its dangers. Returns those that the user has accepted; undefined if the user
 * declines, or if a danger stays unaccepted because no user can be asked.
 */
export async function confirmPlan(
  target: Target,
  { question, dangers }: { readonly question: string; readonly dangers: readonly StackDanger[] },
  opts: { readonly yes?: boolean },
): Promise<string[] | undefined> {
  const open = unacceptedOf(dangers);
  if (!mayAsk(opts)) return open.length === 0 ? [] : undefined;
  const agrees =
    open.length > 0 ? askAboutDangers(target, open, opts) : confirm(target, 'reversible', question, opts);
  return (await agrees) ? open : undefined;
}

/** Returns the services that running or queued deployments have yet to finish. */
export async function unfinishedServices(stack: StackClient): Promise<string[]> {
  const open = (await historyOf(stack)).filter(({ Result }) => Result === undefined);
  // A change of a single service is in the history, but has no status.
  const all = await Promise.all(
    open.map(({ Deployment }) => unlessNotFound(stack.status(Deployment, undefined))),
  );
  return all
    .flatMap((status) => status?.Services ?? [])
    .filter(({ Step }) => Step !== 'done' && Step !== 'unchanged')
    .map(({ Name }) => Name);
}

async function historyOf(stack: StackClient): Promise<readonly DeploymentView[]> {
  return (await unlessNotFound(stack.ask('GET /shoal/stacks/{name}/deployments', {}))) ?? [];
}

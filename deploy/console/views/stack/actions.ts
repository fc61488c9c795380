import { h } from 'preact';
import type { RollbackPlanView, StackRollbackView } from '#proto/api/stacks.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { changeLines } from '#proto/text/plans/stack-plan-lines.ts';
import { request } from '../../client/api.ts';
import { counted } from '../../model/format.ts';
import { abortCommand, rollBackCommand } from '../../model/stack/commands.ts';
import { abortLines } from '../../model/stack/deployments.ts';
import { type Action, ActionButton } from '../../parts/action.ts';
import { type Content, html } from '../../parts/html.ts';
import { PlanLines } from '../../parts/plan.ts';

/** Without a number, it restores the last good deployment. */
export function rollBackButton(stack: string, project: string | undefined, number?: number): Content {
  const label = number === undefined ? 'Roll back' : 'Roll back to this';
  return h(ActionButton, {
    label,
    icon: 'undo',
    right: 'deploy',
    project,
    action: () => rollBack(stack, number),
  });
}

/** `numbers` are those of the unfinished deployments. */
export function abortButton(stack: string, project: string | undefined, numbers: readonly number[]): Content {
  const action = (): Action => abort(stack, numbers);
  return h(ActionButton, { label: 'Abort deployment', icon: 'close', right: 'deploy', project, action });
}

function rollBack(stack: string, number: number | undefined): Action {
  const line = 'POST /shoal/stacks/{name}/rollback';
  // What the plan has shown is restored, and only once, also if the request is repeated after a lost reply.
  const query = { deployment: number, 'request-id': crypto.randomUUID() };
  return {
    title: `Roll back ${stack}`,
    confirm: 'Roll back',
    initial: {},
    command: () => rollBackCommand(stack, number),
    plan: async (_, signal) => {
      const dryRun = { deployment: number, 'dry-run': true };
      const plan = (await request(line, { name: stack, query: dryRun, signal })) as RollbackPlanView;
      if (plan.Problems.length > 0) throw new Error(plan.Problems.map(formatProblem).join('; '));
      if (plan.Unchanged) throw new Error(`${stack} already runs as after deployment ${plan.Restores}`);
      query.deployment = plan.Restores;
      const warnings = [...plan.Dangers.map(formatProblem), ...(plan.Warnings ?? [])];
      return html`
        <p>The services get the settings of deployment ${plan.Restores}. The data in volumes stays as it is.</p>
        ${h(PlanLines, { lines: changeLines(plan), warnings })}`;
    },
    run: async () => rollBackText((await request(line, { name: stack, query })) as StackRollbackView),
  };
}

function rollBackText({ Deployment, Restores, Services, Warnings }: StackRollbackView): string {
  const started =
    Deployment === undefined
      ? `${counted(Services.length, 'service')} got the settings of deployment ${Restores}.`
      : `Deployment ${Deployment} has begun to restore deployment ${Restores}.`;
  return [started, ...Warnings].join(' ');
}

function abort(stack: string, numbers: readonly number[]): Action {
  return {
    title: `Abort the deployment of ${stack}`,
    confirm: 'Abort',
    isDangerous: true,
    initial: {},
    command: () => abortCommand(stack),
    plan: async (_, signal) => {
      const progresses = numbers.map((number) =>
        request('GET /shoal/stacks/{name}/deployments/{number}', { name: stack, number, signal }),
      );
      const running = (await Promise.all(progresses)).filter(({ Result }) => Result === undefined);
      if (running.length === 0) throw new Error(`the deployment of ${stack} has ended meanwhile`);
      return h(PlanLines, { lines: running.flatMap(abortLines) });
    },
    run: async () => {
      const { Deployments } = await request('POST /shoal/stacks/{name}/abort', { name: stack });
      return `Deployment ${Deployments.join(', ')} is aborted, and its services are going back.`;
    },
  };
}

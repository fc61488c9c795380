import { h } from 'preact';
import type { RollbackPlanView, StackRollbackView } from '#proto/api/stacks.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { unacceptedOf } from '#proto/text/plans/dangers.ts';
import { changeLines, removalLines } from '#proto/text/plans/stack-plan-lines.ts';
import { request } from '../../client/api.ts';
import { followDeployments, followRemoval, followServices } from '../../client/following.ts';
import { bytesText } from '../../model/format.ts';
import { noticesOf } from '../../model/notices.ts';
import { abortCommand, rollBackCommand } from '../../model/stack/commands.ts';
import { abortLines, versionText } from '../../model/stack/deployments.ts';
import { type Action, ActionButton } from '../../parts/action.ts';
import type { ButtonProps } from '../../parts/button.ts';
import { Facts } from '../../parts/card.ts';
import { type Accepted, dangerBoxes } from '../../parts/dangers.ts';
import { followed } from '../../parts/followed.ts';
import { type Content, html } from '../../parts/html.ts';
import { PlanLines } from '../../parts/plan.ts';

interface RollBackOpts extends Partial<Pick<ButtonProps, 'label' | 'kind'>> {
  /** By default the last good deployment. */
  readonly number?: number;
}

export function rollBackButton(
  stack: string,
  project: string | undefined,
  { number, ...look }: RollBackOpts = {},
): Content {
  const action = (): Action<Accepted> => rollBack(stack, number);
  return h(ActionButton<Accepted>, {
    label: 'Roll back',
    icon: 'undo',
    right: 'deploy',
    project,
    action,
    ...look,
  });
}

export function removePreviewButton(name: string, project: string | undefined): Content {
  const action = (): Action => removePreview(name);
  return h(ActionButton, { label: 'Remove', icon: 'close', right: 'deploy', project, action });
}

function removePreview(name: string): Action {
  let plannedOn: string | undefined;
  return {
    ...{ title: `Remove ${name}`, confirm: 'Remove', isDangerous: true, initial: {} },
    command: () => ['shoal', 'stack', 'rm', '--volumes', name],
    plan: async (_, signal) => {
      const plan = await request('GET /shoal/stacks/{name}/removal', {
        name,
        query: { volumes: true },
        signal,
      });
      plannedOn = plan.PlannedOn;
      const lines = removalLines(plan, bytesText);
      return h(PlanLines, { notices: ['The preview stops, and its data is deleted.'], lines });
    },
    run: async () => {
      await request('DELETE /shoal/stacks/{name}', {
        name,
        query: { volumes: true, 'planned-on': plannedOn },
      });
      return followed(followRemoval(name));
    },
  };
}

/** `numbers` are those of the unfinished deployments. */
export function abortButton(stack: string, project: string | undefined, numbers: readonly number[]): Content {
  const action = (): Action => abort(stack, numbers);
  return h(ActionButton, { label: 'Abort deployment', icon: 'close', right: 'deploy', project, action });
}

function rollBack(stack: string, number: number | undefined): Action<Accepted> {
  const line = 'POST /shoal/stacks/{name}/rollback';
  // What the plan has shown is restored, and only once, also if the request is repeated after a lost reply.
  const query = { deployment: number, 'request-id': crypto.randomUUID() };
  let dangers: readonly string[] = [];
  let plannedOn: string | undefined;
  return {
    title: `Roll back ${stack}`,
    confirm: 'Roll back',
    initial: { accepted: [] },
    fields: (values, set) => dangerBoxes(dangers, values, set),
    hasOpenDanger: ({ accepted }) => dangers.some((danger) => !accepted.includes(danger)),
    command: ({ accepted }) => [
      ...rollBackCommand(stack, number),
      ...accepted.flatMap((danger) => ['--accept', danger]),
    ],
    plan: async (_, signal) => {
      const dryRun = { deployment: number, 'dry-run': true };
      const plan = (await request(line, { name: stack, query: dryRun, signal })) as RollbackPlanView;
      if (plan.Problems.length > 0) throw new Error(plan.Problems.map(formatProblem).join('; '));
      if (plan.Unchanged) throw new Error(`${stack} already runs as after deployment ${plan.Restores}`);
      query.deployment = plan.Restores;
      plannedOn = plan.PlannedOn;
      dangers = unacceptedOf(plan.Dangers);
      const warnings = [...plan.Dangers.map(formatProblem), ...(plan.Warnings ?? [])];
      const history = await request('GET /shoal/stacks/{name}/deployments', { name: stack, signal });
      const version = (wanted: number | undefined): string | undefined => {
        const found = history.find(({ Deployment }) => Deployment === wanted);
        return found && versionText(found, Date.now());
      };
      const facts = {
        From: version(history.at(-1)?.Deployment),
        'Back to': version(plan.Restores) ?? `Deployment ${plan.Restores}`,
      };
      const notices = [...noticesOf(plan), 'The data in volumes stays as it is.'];
      return html`${h(PlanLines, { notices, lines: changeLines(plan), warnings })}${h(Facts, { facts })}`;
    },
    run: async ({ accepted }) => {
      const args = {
        name: stack,
        query: { ...query, accept: accepted.join() || undefined, 'planned-on': plannedOn },
      };
      const { Deployment, Services, Warnings } = (await request(line, args)) as StackRollbackView;
      const follow =
        Deployment === undefined
          ? followServices(Services)
          : followDeployments(stack, [Deployment], 'succeeded');
      return followed(follow, Warnings);
    },
  };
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
      return followed(followDeployments(stack, Deployments, 'aborted'));
    },
  };
}

import type { ProblemView, StatusView } from '#proto/api/observing.ts';
import type { DeploymentStatusView, DeploymentView } from '#proto/api/stacks.ts';
import type { DeploymentStage, ServicePhase } from '#proto/types/deployment.ts';
import { counted, durationText, relativeText } from '../format.ts';
import { stacksOf } from '../overview/summary.ts';
import type { State, Tone } from '../tones.ts';

const STAGES: Readonly<Record<DeploymentStage, string>> = {
  waiting: 'Wait for its turn',
  fetching: 'Fetch images',
  'backing-up': 'Back up volumes',
  updating: 'Update services',
  observing: 'Observe',
  removing: 'Clean up',
  'going-back': 'Roll back',
};

export const PHASE_STATES: Readonly<Record<ServicePhase, State>> = {
  unchanged: { tone: 'neutral', text: 'unchanged' },
  waiting: { tone: 'neutral', text: 'waiting' },
  fetching: { tone: 'busy', text: 'fetching' },
  updating: { tone: 'busy', text: 'updating' },
  'running-job': { tone: 'busy', text: 'running' },
  done: { tone: 'good', text: 'done' },
  failed: { tone: 'error', text: 'failed' },
  'going-back': { tone: 'warning', text: 'rolling back' },
  'went-back': { tone: 'warning', text: 'rolled back' },
  replaced: { tone: 'neutral', text: 'handed over' },
  removed: { tone: 'done', text: 'removed' },
};

export interface StageMark {
  readonly label: string;
  readonly tone: Tone;
  readonly isCurrent: boolean;
}

/** Returns the stages of a running deployment. The API does not tell in which one a deployment that goes back has failed. */
export function stagesOf(stage: DeploymentStage): StageMark[] {
  const backup = stage === 'backing-up' ? [stage] : [];
  const forward: readonly DeploymentStage[] = ['fetching', ...backup, 'updating', 'observing', 'removing'];
  const stages = stage === 'going-back' ? [stage] : stage === 'waiting' ? [stage, ...forward] : forward;
  const now = stages.indexOf(stage);
  return stages.map((each, at) => ({
    label: STAGES[each],
    tone: at < now ? 'good' : at === now ? 'busy' : 'neutral',
    isCurrent: at === now,
  }));
}

/** Returns the author's message, or else what the deployment has done. */
export function titleOf({ Message, Restores, Changed }: DeploymentView): string {
  if (Message) return Message;
  if (Restores !== undefined) return `Rollback to deployment ${Restores}`;
  if (Changed.length === 0) return 'No message';
  return `Change of ${Changed.length === 1 ? Changed[0]?.Service : counted(Changed.length, 'service')}`;
}

/** Returns `Deployment 8 · Fix the cart · ann · 3 h ago`. */
export function versionText(deployment: DeploymentView, nowMs: number): string {
  const { Deployment, Authors = [], CreatedAt } = deployment;
  return [
    `Deployment ${Deployment}`,
    titleOf(deployment),
    ...Authors,
    relativeText(Date.parse(CreatedAt), nowMs),
  ].join(' · ');
}

/** Returns how long a deployment has taken; undefined while it runs. */
export function tookText({ Result, CreatedAt, EndedAt }: DeploymentView): string | undefined {
  const ms = Date.parse(EndedAt) - Date.parse(CreatedAt);
  return Result && (ms < 1_000 ? 'under 1 s' : durationText(ms));
}

/** Returns what a deployment that has not succeeded leaves behind, as sentences. */
export function aftermathOf({ Result, JobsRun, Kept, RestoreCommand }: DeploymentStatusView): string[] {
  if (Result === undefined || Result === 'succeeded') return [];
  const states = {
    'rolled-back': 'The services were rolled back.',
    aborted: 'The services were rolled back.',
    failed: 'Not every service was rolled back.',
    replaced: 'A later deployment took its place.',
  };
  const jobs = JobsRun.length > 0 ? [`The work of these jobs is not undone: ${JobsRun.join(', ')}.`] : [];
  const kept = Kept
    ? [`These still run in the new version, so that no data is lost: ${Kept.join(', ')}.`]
    : [];
  const restore = RestoreCommand ? [`"${RestoreCommand}" brings back the data from before it.`] : [];
  return [states[Result], ...kept, ...jobs, ...restore];
}

/** Returns the state of a stack's worst service; while a deployment runs, only a failure comes before that. */
export function stackState(
  stack: string,
  status: Pick<StatusView, 'Services' | 'Deployments'>,
): State | undefined {
  const state = stacksOf(status.Services).find(({ name }) => name === stack)?.state;
  const isDeploying = status.Deployments.some(({ Stack }) => Stack === stack);
  return isDeploying && state?.tone !== 'error' ? { tone: 'busy', text: 'deploying' } : state;
}

/** Returns the problems of a stack, also those that are effects of another one, such as of a node that is down. */
export function problemsOf(stack: string, problems: readonly ProblemView[]): ProblemView[] {
  return problems.flatMap((problem) =>
    problem.Stack === stack ? [problem] : problem.Effects.filter(({ Stack }) => Stack === stack),
  );
}

/** Returns what an abort would undo at this moment, as the lines of a plan. */
export function abortLines({ Deployment, Services, JobsRun }: DeploymentStatusView): string[] {
  const untouched: readonly ServicePhase[] = ['unchanged', 'waiting', 'fetching'];
  const begun = Services.filter(({ Name, Step }) => !untouched.includes(Step) && !JobsRun.includes(Name));
  const lines = [
    ...begun.map(({ Name }) => `  ${Name}: is rolled back; if it is new and has no data, it is removed`),
    ...JobsRun.map((name) => `  ${name}: has run, and its work is not undone`),
  ];
  return [
    `deployment ${Deployment}: ends`,
    ...(lines.length > 0 ? lines : ['  it has changed no service yet']),
  ];
}

import type { DeploymentStatusView, FailureView, ServiceProgressView } from '#proto/api/stacks.ts';
import { elapsed } from '#proto/base/duration.ts';
import { unjudgedText } from '#proto/text/deployment-problems.ts';
import type { DeploymentResult } from '#proto/types/deployment.ts';
import { harmless } from '../terminal.ts';
import type { Row } from './board.ts';

/** The status of a deployment, with the last lines of the task that has failed. */
export interface StatusReport extends DeploymentStatusView {
  readonly Log?: readonly string[];
}

type Phase = ServiceProgressView['Step'];

const PHASES: Readonly<Record<Phase, Pick<Row, 'state' | 'color' | 'isBrief'>>> = {
  unchanged: { state: 'unchanged', color: 'dim' },
  waiting: { state: 'waiting', color: 'dim' },
  fetching: { state: 'fetching', isBrief: true },
  updating: { state: 'updating' },
  'running-job': { state: 'running' },
  done: { state: 'done', color: 'green' },
  failed: { state: 'failed', color: 'red' },
  'going-back': { state: 'rolling back', color: 'yellow' },
  'went-back': { state: 'rolled back', color: 'yellow' },
  replaced: { state: 'handed over', color: 'yellow' },
  removed: { state: 'removed', color: 'green' },
};

/** In these phases the numbers of tasks say nothing. */
const UNCOUNTED: readonly Phase[] = ['waiting', 'fetching', 'failed', 'replaced', 'removed'];

/** In these phases the detail changes with every state of a task. */
const PASSING: readonly Phase[] = ['fetching', 'updating', 'running-job', 'going-back'];

export function serviceRow({ Name, Step, Ready, Desired, Detail }: ServiceProgressView): Row {
  const count = UNCOUNTED.includes(Step) || Desired === 0 ? '' : `${Ready}/${Desired}`;
  const row = { name: Name, ...PHASES[Step] };
  if (PASSING.includes(Step)) return { ...row, detail: count, activity: Detail ?? '' };
  return { ...row, detail: [count, Detail].filter(Boolean).join('  ') };
}

/** Returns the end of a command's last line; empty if no service is stopped. */
export function stoppedText({ Stopped }: { readonly Stopped?: readonly string[] }): string {
  return Stopped ? ` Stopped until "shoal start": ${Stopped.join(', ')}.` : '';
}

/** Returns how a deployment has ended. After a failure: its cause, the task's last lines, and what went back. */
export function outcomeLines(status: StatusReport): string[] {
  const { Stack, Deployment, Result, Summary, Failure, CreatedAt, EndedAt } = status;
  const name = `Deployment ${Deployment} of ${Stack}`;
  if (Result === undefined) return [`${name} has not ended: ${Summary}`];
  const tookMs = Math.max(0, Date.parse(EndedAt ?? CreatedAt) - Date.parse(CreatedAt));
  if (Result === 'succeeded')
    return [`${name} succeeded in ${elapsed(tookMs)}${unjudgedText(status.Unjudged)}.${stoppedText(status)}`];
  const hasFailed = Result === 'rolled-back' || Result === 'failed';
  return [
    hasFailed ? `${name} failed: ${Failure?.Message ?? Summary}` : `${name} was ${Result}.`,
    ...(Failure === undefined ? [] : taskLines(Failure, status.Log ?? [])),
    ...undoneLines(status),
    ...(status.RollbackError ? [`Not rolled back: ${status.RollbackError}`] : []),
    stateSentence(Result, status),
    ...(status.RestoreCommand && Result !== 'replaced'
      ? [`To bring back the data from before the deployment: ${status.RestoreCommand}`]
      : []),
  ];
}

export function warningLines({ Warnings = [] }: StatusReport): string[] {
  return Warnings.map((text) => `Warning: ${harmless(text)}`);
}

function undoneLines({ WentBack, RemovedAgain = [], Kept = [], JobsRun }: StatusReport): string[] {
  const lists = {
    'Rolled back': WentBack.filter((name) => !RemovedAgain.includes(name)),
    'New, and removed again': RemovedAgain,
    'Still running in the new version, so that no data is lost': Kept,
    'Jobs that ran, and are not undone': JobsRun,
  };
  return Object.entries(lists)
    .filter(([, names]) => names.length > 0)
    .map(([title, names]) => `${title}: ${names.join(', ')}`);
}

function taskLines({ Task, Node, ExitCode }: FailureView, log: readonly string[]): string[] {
  if (Task === undefined) return [];
  const where = Node === undefined ? '' : ` on ${Node}`;
  const code = ExitCode === undefined ? '' : `, exit code ${ExitCode}`;
  const lines = log.length === 0 ? 'no log lines' : 'its last log lines:';
  return [`  Task ${Task}${where}${code}, ${lines}`, ...log.map((line) => `  | ${harmless(line)}`)];
}

function stateSentence(
  result: Exclude<DeploymentResult, 'succeeded'>,
  { Stack: stack, Kept }: StatusReport,
): string {
  if (result === 'replaced') return `Follow the deployment that took its place: shoal stack wait ${stack}`;
  if (result === 'failed') return `Not every service is as it was before: see "shoal stack ps ${stack}".`;
  if (Kept)
    return `The other services of ${stack} are as they were before. A first start may still be filling a volume: leave that service unchanged, and "shoal deploy" waits for it.`;
  return `The services of ${stack} are as they were before.`;
}

/** Returns the message and the short commit of a deployment, as far as it has them. */
export function noteOf({
  Message,
  GitCommit,
  ImagesFrom,
}: Pick<DeploymentStatusView, 'Message' | 'GitCommit' | 'ImagesFrom'>): string {
  const commit = GitCommit?.replace(/^([0-9a-f]{8})[0-9a-f]+/, '$1');
  return harmless([commit, ImagesFrom && `from ${ImagesFrom}`, Message].filter(Boolean).join(' '));
}

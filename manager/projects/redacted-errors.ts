import { HIDDEN_CAUSE } from '#proto/types/access/shown-labels.ts';
import type { DeploymentFailure } from '#proto/types/deployment.ts';
import type { Revision, Task, TaskStatus, UpdateStatus } from '#proto/types/objects.ts';
import { FAULT_WORDS, TaskState, type UpdateState } from '#proto/types/states.ts';
import type { FailedTask, RolloutCause, RolloutResult } from '#proto/types/verdict.ts';

/*
 * Errors as viewers see them. From the start of a container on, an error can quote its command, or the output of a health
 * check or hook, and other errors quote that one. So viewers get a text that is made of the typed facts alone.
 */

/** Returns a row with a text in place of its `error`, if it has one. */
export function withHiddenError<Row extends { readonly error?: string }>(row: Row): Row {
  return row.error === undefined ? row : { ...row, error: HIDDEN_CAUSE };
}

/** Errors from before the start stay, such as a missing image or node. */
export function redactedTask(task: Task): Task {
  const { status } = task;
  if (status.state < TaskState.Starting || status.state === TaskState.Rejected) return task;
  const hasTrafficOutput =
    status.passesTraffic === false &&
    (status.state === TaskState.Running || status.state === TaskState.Failed);
  if (status.error === undefined && !hasTrafficOutput) return task;
  return {
    ...task,
    status: {
      ...status,
      ...(status.error !== undefined && { error: taskErrorOf(status) }),
      ...(hasTrafficOutput && { message: `started, and fails its traffic check: ${HIDDEN_CAUSE}` }),
    },
  };
}

function taskErrorOf(status: TaskStatus): string {
  const { exitCode = 0 } = status.container ?? {};
  const exit = exitCode === 0 ? '' : `task: non-zero exit (${exitCode})`;
  const { fault } = status;
  const text = fault === 'out-of-memory' ? `${exit || 'a process was killed'}${FAULT_WORDS[fault]}` : exit;
  if (text === status.error) return text;
  return [text, fault === 'unhealthy' && FAULT_WORDS.unhealthy, HIDDEN_CAUSE].filter(Boolean).join(': ');
}

/** Undefined: the message is written without the error of any started task. */
const CAUSE_WORDS: Readonly<Record<RolloutCause['kind'], string | undefined>> = {
  'task-ended': 'failed',
  unhealthy: 'is unhealthy',
  'not-ready': 'did not become ready',
  'not-placed': undefined,
  dependency: 'lacks a dependency',
  move: 'lacks a volume',
  requests: undefined,
  'unfinished-start': undefined,
  'out-of-memory': 'ran out of memory',
  unknown: 'failed',
};

function failureText(subject: string, what: string, task: FailedTask | undefined): string {
  const code = task?.exitCode === undefined ? '' : ` with exit code ${task.exitCode}`;
  return `${task ? `task ${task.name}` : subject} ${what}${code}: ${HIDDEN_CAUSE}`;
}

function redactedCause(cause: RolloutCause): RolloutCause {
  const what = CAUSE_WORDS[cause.kind];
  return what === undefined ? cause : { ...cause, message: failureText('the service', what, cause.task) };
}

export function redactedFailure(failure: DeploymentFailure): DeploymentFailure {
  const subject = failure.service === undefined ? 'the deployment' : `service ${failure.service}`;
  return { ...failure, message: failureText(subject, 'failed', failure.task) };
}

const UPDATE_WORDS: Readonly<Record<Exclude<UpdateState, 'updating'>, string>> = {
  paused: 'update paused',
  completed: 'update completed',
  rollback_started: 'update rolled back',
  rollback_paused: 'rollback paused',
  rollback_completed: 'rollback completed',
};

const OUTCOME_WORDS: Readonly<Record<RolloutResult, string>> = {
  succeeded: UPDATE_WORDS.completed,
  failed: UPDATE_WORDS.paused,
  'rolled-back': UPDATE_WORDS.rollback_started,
  replaced: 'update replaced',
};

function updateText(words: string, message: string): string {
  const isPlain = message === '' || Object.values(UPDATE_WORDS).includes(message);
  return isPlain ? message : `${words}: ${HIDDEN_CAUSE}`;
}

/** An update in progress names only its canaries, or a task that waits for a node. */
export function redactedUpdate(update: UpdateStatus): UpdateStatus {
  const { state, message } = update;
  return state === 'updating' ? update : { ...update, message: updateText(UPDATE_WORDS[state], message) };
}

export function redactedResult({ outcome, verdict }: Revision): Pick<Revision, 'outcome' | 'verdict'> {
  const { result = 'replaced' } = verdict ?? {};
  return {
    ...(outcome !== undefined && { outcome: updateText(OUTCOME_WORDS[result], outcome) }),
    ...(verdict?.cause && { verdict: { ...verdict, cause: redactedCause(verdict.cause) } }),
  };
}

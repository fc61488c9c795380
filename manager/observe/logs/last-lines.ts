import type { Clock } from '#proto/base/clock.ts';
import { maskSecrets } from '#proto/base/text.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { Store, StoreView } from '../../store/view.ts';
import type { LogBroker } from './broker.ts';

const LINES_MAX = 20;
const LINE_CHARS_MAX = 500;
/** A deployment that goes back waits for the lines. */
const READ_MS_MAX = 3_000;
/** Colours and other control sequences of terminals, and single control characters except the tab. */
const CONTROLS = /\p{Cc}\[[\d;?]*[A-Za-z]|(?!\t)\p{Cc}/gu;

export interface LastLinesModules {
  readonly store: Pick<Store, 'view'>;
  readonly logs: Pick<LogBroker, 'read'>;
  readonly clock: Pick<Clock, 'timer'>;
}

/**
 * Returns the last lines of a task's output as plain text, with its secrets masked. If its node fails or is slow, returns the
 * lines that have arrived.
 */
export async function lastLinesOf(
  taskId: TaskId,
  { store, logs, clock }: LastLinesModules,
  signal: AbortSignal,
): Promise<string[]> {
  const secrets = secretsOf(store.view(), taskId);
  const late = new AbortController();
  const cancel = clock.timer(READ_MS_MAX, () => late.abort(new Error('the node is too slow')));
  const opts = { stdout: true, stderr: true, follow: false, tail: LINES_MAX };
  const lines: string[] = [];
  try {
    for await (const piece of logs.read({ taskId }, opts, AbortSignal.any([signal, late.signal]))) {
      if ('data' in piece) lines.push(shownLine(piece.data, secrets));
      if (lines.length > LINES_MAX) lines.shift();
    }
  } finally {
    cancel();
  }
  return lines;
}

function secretsOf(view: StoreView, taskId: TaskId): string[] {
  const task = view.tasks.get(taskId);
  const references = (task && view.revision(task.serviceId, task.specVersion)?.task.container.secrets) ?? [];
  return references.map(({ id }) => new TextDecoder().decode(view.secrets.get(id)?.spec.data));
}

/** Masks before it cuts, so that no beginning of a secret remains. */
function shownLine(data: Uint8Array, secrets: readonly string[]): string {
  const line = maskSecrets(new TextDecoder().decode(data).replace(CONTROLS, ''), secrets);
  if (line.length <= LINE_CHARS_MAX) return line;
  // A slice of a string would keep the whole line in memory.
  return `${Buffer.from(line.slice(0, LINE_CHARS_MAX)).toString()}…`;
}

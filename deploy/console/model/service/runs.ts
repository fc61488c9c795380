import type { TaskJson } from '#proto/api/docker.ts';
import type { RunView } from '#proto/api/services.ts';
import type { Query } from '../address.ts';
import type { State, Tone } from '../tones.ts';
import { hasEnded } from './tasks.ts';

export type Run = Omit<RunView, 'Scheduled' | 'Result'> & { readonly Result: string };

/** The clocks of nodes differ from that of the leader. */
const CLOCKS_DIFFER_MS = 2_000;
const TONES: Readonly<Record<string, Tone>> = { running: 'busy', completed: 'done', failed: 'error' };

/** Returns the runs of a job without a schedule, the newest first, as far as their tasks are kept. */
export function runsOf(tasks: readonly TaskJson[], isGlobal: boolean): Run[] {
  return [...Map.groupBy(tasks, ({ JobIteration }) => JobIteration?.Index ?? 0)]
    .sort(([a], [b]) => b - a)
    .map(([, group]) =>
      runOf(
        group.toSorted((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt)),
        isGlobal,
      ),
    );
}

/** A failed task counts only if none has followed it in its slot. */
function runOf(tasks: readonly TaskJson[], isGlobal: boolean): Run {
  const Started = tasks[0]?.CreatedAt ?? '';
  if (!tasks.every(hasEnded)) return { Started, Result: 'running' };
  const Ended = new Date(Math.max(...tasks.map(({ Status }) => Date.parse(Status.Timestamp)))).toISOString();
  const last = [...new Map(tasks.map((task) => [isGlobal ? task.NodeID : task.Slot, task.Status])).values()];
  const bad = last.find(({ State }) => State !== 'complete');
  if (bad === undefined) return { Started, Ended, Result: 'completed' };
  return {
    Started,
    Ended,
    ...(bad.Err === undefined ? { Result: 'stopped' } : { Result: 'failed', Error: bad.Err }),
  };
}

export function runState({ Result }: Run): State {
  return { tone: TONES[Result] ?? 'warning', text: Result };
}

/** Returns the range of the log that has the output of a run. */
export function runRange({ Started, Ended }: Run): Query {
  const moved = (time: string, ms: number): string => new Date(Date.parse(time) + ms).toISOString();
  return { since: moved(Started, -CLOCKS_DIFFER_MS), until: Ended && moved(Ended, CLOCKS_DIFFER_MS) };
}

import { settingsOf } from './settings/read.ts';
import type { LabelMap } from './specs.ts';

/** The first tasks of an update, which run alone for a while. */
export interface Canary {
  /** Returns the number of canaries in a service with this many tasks. */
  readonly tasksOf: (tasks: number) => number;
  readonly holdMs: number;
  /** Share of its TCP connections that a canary may refuse or reset, above 0 and below 1. Absent without a limit. */
  readonly errorsMax: number | undefined;
}

export function deadlineMsOf(labels?: LabelMap): number {
  return settingsOf({ labels }).updateDeadlineMs;
}

export function canaryOf(labels?: LabelMap): Canary | undefined {
  const { canaryTasks: tasksOf, canaryHoldMs: holdMs, canaryErrorsMax: errorsMax } = settingsOf({ labels });
  return tasksOf && { tasksOf, holdMs, errorsMax };
}

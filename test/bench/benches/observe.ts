import type { Bench, Sample, Subject } from '../subject.ts';
import { RELAYED_EXEC } from './observe/exec.ts';
import { IDLE_MEMORY, KEEPING_HISTORY } from './observe/history.ts';
import { KEEPING_LOGS, SEARCHING_LOGS } from './observe/logs.ts';
import type { Part } from './observe/part.ts';

const PARTS: readonly Part[] = [
  // One part a line.
  KEEPING_LOGS,
  SEARCHING_LOGS,
  RELAYED_EXEC,
  KEEPING_HISTORY,
  IDLE_MEMORY,
];

export const bench: Bench = {
  about: 'kept logs, history and access to tasks, beside their goals',
  peer: { name: 'goal', programs: [], packages: [], needs: [] },
  figures: PARTS.flatMap(({ figures }) =>
    figures.map(({ bar, ...figure }) => ({ ...figure, ...(bar !== undefined && { goal: 1 }) })),
  ),
  slices: PARTS.map(({ slice }) => slice),
  warmUp: 'none',
  sliceMsMax: 600_000,
  runs: 1,
  subjects: () =>
    Promise.resolve({
      ours: subjectOf('Shoal', (part, signal) => part.measure(signal)),
      theirs: subjectOf('goal', (part) => Promise.resolve(barsOf(part))),
    }),
};

function subjectOf(
  name: string,
  measure: (part: Part, signal: AbortSignal) => Promise<readonly Sample[]>,
): Subject {
  return {
    name,
    start: () => Promise.resolve(),
    stop: () => Promise.resolve(),
    measure(slice, signal) {
      const part = PARTS.find((one) => one.slice === slice);
      return part === undefined ? Promise.resolve([]) : measure(part, signal);
    },
  };
}

function barsOf({ figures }: Part): Sample[] {
  return figures.flatMap(({ name, bar }) => (bar === undefined ? [] : [{ figure: name, value: bar }]));
}

import { messageOf } from '#proto/base/errors.ts';
import type { ComposeAnswers } from './answers.ts';
import { type ProjectEngine, type Report, textOf } from './engines/engine.ts';
import { differencesOf, printDifference } from './facts.ts';
import { generateHistory } from './generator/generate.ts';
import type { History } from './generator/project.ts';
import { explanationOf } from './known-differences.ts';
import { ProjectRun } from './project-run.ts';

/** Most of a project's time is spent waiting. */
const PROJECTS_AT_ONCE = Number(process.env['SHOAL_TEST_AT_ONCE'] ?? 6);
const DIFFERENCES_SHOWN = 12;

export interface Verdict {
  readonly seed: number;
  /** The first step that differs in a way that is not known, and how; absent if there is none. */
  readonly problem?: string;
  /** The known differences that occurred. */
  readonly known: readonly string[];
}

interface ComparisonModules {
  readonly engine: ProjectEngine;
  readonly answers: ComposeAnswers;
}

export function seedsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, index) => first + index);
}

/** Calls `work` for the project of each seed, several at once. After an error, lets the calls in progress end. */
export async function forEachHistory(
  seeds: readonly number[],
  work: (history: History) => Promise<unknown>,
): Promise<void> {
  const waiting = [...seeds];
  const worker = async (): Promise<void> => {
    for (let seed = waiting.shift(); seed !== undefined; seed = waiting.shift())
      await work(generateHistory(seed));
  };
  const results = await Promise.allSettled(Array.from({ length: PROJECTS_AT_ONCE }, worker));
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}

/** Returns the problems of the seeds' projects as one text, which is empty if they have none. */
export async function problemsOf(seeds: readonly number[], modules: ComparisonModules): Promise<string> {
  const problems: string[] = [];
  await forEachHistory(seeds, async (history) => {
    const { problem, seed } = await compareProject(history, modules);
    if (problem !== undefined) problems.push(`${problem}\nReplay: npm run projects -- --seeds ${seed}`);
  });
  return problems.join('\n\n');
}

/** Runs a project on the engine, up to the first step that differs from Compose's answer. */
export async function compareProject(history: History, modules: ComparisonModules): Promise<Verdict> {
  const { seed } = history;
  const known = new Set<string>();
  const problem = await firstProblemOf(history, modules, known).catch(messageOf);
  return { seed, known: [...known], ...(problem !== undefined && { problem: `seed ${seed}, ${problem}` }) };
}

async function firstProblemOf(
  history: History,
  { engine, answers }: ComparisonModules,
  known: Set<string>,
): Promise<string | undefined> {
  const expected = await answers.factsOf(history);
  await using run = new ProjectRun(history, engine);
  const earlier: Report[] = [];
  for (const [index, step] of history.steps.entries()) {
    const { facts, failure, reports } = await run.take(step);
    const past = { steps: history.steps.slice(0, index + 1), reports, earlier, isTracked: history.isTracked };
    const lines = failure === undefined ? [] : [failure];
    for (const difference of failure === undefined ? differencesOf(expected[index] ?? {}, facts) : []) {
      const explanation = explanationOf(difference, past);
      if (explanation === undefined) lines.push(printDifference(difference));
      else known.add(explanation);
    }
    if (lines.length > 0) return printProblem(`step ${index} (${step.title})`, lines, textOf(reports));
    earlier.push(...reports);
  }
  return undefined;
}

function printProblem(step: string, lines: readonly string[], text: string): string {
  const more = lines.length > DIFFERENCES_SHOWN ? [`and ${lines.length - DIFFERENCES_SHOWN} more`] : [];
  const output = text.trimEnd().replace(/^/gm, '    | ');
  return [
    `${step}:`,
    ...[...lines.slice(0, DIFFERENCES_SHOWN), ...more].map((line) => `  ${line}`),
    output,
  ].join('\n');
}

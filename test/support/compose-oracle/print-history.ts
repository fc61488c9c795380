import { filesOf } from './generator/compose-file.ts';
import type { History } from './generator/project.ts';

/** Returns the steps of a project, each with the files that it changes. */
export function printHistory(history: History): string {
  const versions = history.steps.map((step) => filesOf(history, step));
  const steps = history.steps.flatMap(({ title }, index) => {
    const changed = Object.entries(versions[index] ?? {}).filter(
      ([path, content]) => content !== versions[index - 1]?.[path],
    );
    return [`=== seed ${history.seed}, step ${index}: ${title}`, ...changed.map(printFile)];
  });
  return steps.join('\n');
}

function printFile([path, content]: readonly [string, string]): string {
  return `--- ${path}:${content.trimEnd().includes('\n') ? '\n' : ' '}${content}`.trimEnd();
}

import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import type { ProblemContext } from './context.ts';

/** Adds a problem for each stack whose last restore test has failed, and drops those of the tests' temporary stacks. */
export function withRestoreTests({ view }: ProblemContext, problems: readonly Problem[]): Problem[] {
  const rows = [...view.restoreTests.all()];
  const copies = rows.flatMap(({ run }) => run?.copy ?? []);
  const isOfCopy = ({ subject }: Problem): boolean =>
    copies.some((copy) => `${subject.name}_`.startsWith(`${copy}_`));
  const failures = rows.flatMap(({ id, last }): Problem | [] => {
    if (last?.error === undefined) return [];
    return {
      ...{ key: `restore-test/${id}`, kind: 'restore-test-failed', level: 'error', sinceMs: last.endedAtMs },
      subject: { type: 'stack', name: id, stack: id, project: projectOfName(view, 'stack', id) },
      summary: `stack ${id}: its restore test has failed`,
      cause: last.error,
      next: `shoal backup test ${id}`,
    };
  });
  return [...problems.filter((problem) => !isOfCopy(problem)), ...failures];
}

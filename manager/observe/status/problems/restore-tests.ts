import { UNCHECKED, UNCHECKED_REMEDY } from '#proto/text/restore-tests.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import { verdictOfTest } from '#proto/types/volumes/restore-test.ts';
import type { ProblemContext } from './context.ts';

/** Adds a problem for each stack whose last restore test has not passed, and drops those of the tests' temporary stacks. */
export function withRestoreTests({ view }: ProblemContext, problems: readonly Problem[]): Problem[] {
  const rows = [...view.restoreTests.all()];
  const copies = rows.flatMap(({ run }) => run?.copy ?? []);
  const isOfCopy = ({ subject }: Problem): boolean =>
    copies.some((copy) => `${subject.name}_`.startsWith(`${copy}_`));
  const failures = rows.flatMap(({ id, last }): Problem | [] => {
    if (last === undefined || verdictOfTest(last) === 'passed') return [];
    const { error } = last;
    return {
      ...{ key: `restore-test/${id}`, kind: 'restore-test-failed', sinceMs: last.endedAtMs },
      level: error === undefined ? 'warning' : 'error',
      subject: { type: 'stack', name: id, stack: id, project: projectOfName(view, 'stack', id) },
      summary: `stack ${id}: its ${error === undefined ? `restored copy was ${UNCHECKED}` : 'restore test has failed'}`,
      cause: error ?? UNCHECKED_REMEDY,
      next: `shoal backup test ${id}${error === undefined ? ' --check COMMAND' : ''}`,
    };
  });
  return [...problems.filter((problem) => !isOfCopy(problem)), ...failures];
}

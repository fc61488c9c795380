/* Decides which tests `npm run quick` runs for a change, from paths alone. */
import { posix } from 'node:path';
import type { SourceFile } from './files.ts';
import { isUnitTest } from './jobs.ts';

/** Where the unit tests of a path are. The first pattern that matches is replaced. */
const MIRRORS: readonly (readonly [RegExp, string])[] = [
  [/^test\/(unit|conformance)\//, '$&'],
  [/^manager\/raft\//, 'manager/raft/test/'],
  [/^deploy\/console\/(model\/)?/, 'test/unit/deploy/node/console/'],
  [/^test\/bench\//, 'test/unit/bench/'],
  [/^/, 'test/unit/'],
];

/**
 * Returns the changed tests, and the unit tests in the mirror of each other changed file's directory, without its
 * subdirectories. If a mirror has no tests, its nearest parent with tests counts.
 */
export function mirroredTests(tests: readonly SourceFile[], changed: readonly string[]): SourceFile[] {
  const tested = new Set(tests.filter(isUnitTest).map(({ path }) => posix.dirname(path)));
  const others = changed.filter((path) => !path.endsWith('.test.ts'));
  const chosen = new Set(others.map((path) => nearestOf(tested, mirrorOf(path))));
  return tests.filter(({ path }) => changed.includes(path) || chosen.has(posix.dirname(path)));
}

function mirrorOf(path: string): string {
  const [pattern, mirror] = MIRRORS.find(([each]) => each.test(path)) as (typeof MIRRORS)[number];
  return path.replace(pattern, mirror);
}

function nearestOf(directories: ReadonlySet<string>, path: string): string | undefined {
  const parent = posix.dirname(path);
  if (parent === 'test/unit' || parent === '.') return undefined;
  return directories.has(parent) ? parent : nearestOf(directories, parent);
}

/* Turns the parts of the release check into the jobs of its queue. */
import { matchesGlob } from 'node:path/posix';
import { ASSUMED, type Duration } from './durations.ts';
import type { SourceFile } from './files.ts';
import { isInNpmTest, isReleaseFile, isRepositoryTest, type Job, jobsOf, ORDINARY_LOAD } from './jobs.ts';
import { type Load, longestFirst } from './queue.ts';
import { pageReaders } from './reach.ts';
import { PARTS, type Part } from './release-parts.ts';

export interface ReleaseJob extends Job, Duration {
  readonly part: Part;
  readonly readsPages: boolean;
}

/** Returns all jobs, in their full form and in the order of the queue. `modules` includes the tests. */
export function releaseJobs(
  modules: readonly SourceFile[],
  durations: ReadonlyMap<string, Duration>,
): ReleaseJob[] {
  const readers = pageReaders(modules);
  const tests = modules.filter(({ path }) => path.endsWith('.test.ts'));
  const jobOf = (part: Part, { name, files }: Job): ReleaseJob => {
    const duration = durations.get(`${part.name}: ${name}`) ?? ASSUMED;
    return {
      ...duration,
      name: `${part.name}: ${name}`,
      files,
      part,
      load: loadOf(part, duration),
      readsPages: files.some((file) => isRepositoryTest(file) || readers.has(file.path)),
      ...(part.titles && { titles: part.titles }),
      isOnline: part.isOnline ?? false,
      env: { SHOAL_TEST_FULL: '1', ...part.env },
    };
  };
  return longestFirst(
    PARTS.flatMap((part) => jobsOf(filesOf(part, tests), tests).map((job) => jobOf(part, job))),
  );
}

/** A measurement only raises the weight: a job that mostly waits still needs the CPU in time when it wakes. */
function loadOf({ load, isOnline = false }: Part, { cpuMs, wallMs }: Duration): Load {
  const declared = { ...ORDINARY_LOAD, holdsNetwork: isOnline, ...load };
  return { ...declared, cpus: Math.max(declared.cpus, cpuMs / wallMs) };
}

export function filesOf(part: Part, tests: readonly SourceFile[]): SourceFile[] {
  if (part.rest === undefined) return tests.filter((file) => isNamedBy(part, file));
  const isTaken = (file: SourceFile): boolean =>
    PARTS.some((other) => !other.repeats && isNamedBy(other, file));
  return tests.filter((file) => isNamedBy(part, file) || (part.rest?.test(file.path) && !isTaken(file)));
}

/** Returns the files that need a part and have none. */
export function filesWithoutPart(tests: readonly SourceFile[]): string[] {
  const taken = new Set(PARTS.flatMap((part) => filesOf(part, tests)));
  return tests
    .filter((file) => (isReleaseFile(file) || isInNpmTest(file)) && !taken.has(file))
    .map(({ path }) => path);
}

function isNamedBy({ files = [] }: Part, { path }: SourceFile): boolean {
  // matchesGlob() compiles its pattern at each call.
  return files.some(
    (pattern) =>
      path.startsWith(`test/${pattern.split(/[{*]/)[0]}`) && matchesGlob(path, `test/${pattern}.test.ts`),
  );
}

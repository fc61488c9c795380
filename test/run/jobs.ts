/* Decides which test files share a process, in which order they run, and how much processor time they should need. */
import { posix } from 'node:path';
import type { SourceFile } from './files.ts';
import type { Load } from './queue.ts';

/** Test files that run in one process of ava, one test at a time. */
export interface Job {
  readonly name: string;
  readonly files: readonly SourceFile[];
  readonly load: Load;
  /** The job fetches packages, so it keeps the machine's network. */
  readonly isOnline?: boolean;
  /** Patterns of the titles to run, as for ava's `--match`; by default all. */
  readonly titles?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/** Tests on the machine wait for about half of their time. */
export const ORDINARY_LOAD: Load = { cpus: 0.6, memoryGb: 0.5 };

interface Tier {
  readonly paths: RegExp;
  /** Processor time above which the report names a file. */
  readonly budgetMs: number;
  readonly needsMachine: boolean;
}

/** The first tier that matches has a file. They run in this order. */
const TIERS: readonly Tier[] = [
  { paths: /^test\/(release|explore|vm)\//, budgetMs: Number.POSITIVE_INFINITY, needsMachine: true },
  { paths: /^test\/e2e\//, budgetMs: 40_000, needsMachine: true },
  { paths: /^test\/sim\//, budgetMs: 70_000, needsMachine: false },
  {
    paths: /^test\/integration\/manager\/(consensus|store)\//,
    budgetMs: 15_000,
    needsMachine: false,
  },
  { paths: /^test\/integration\//, budgetMs: 15_000, needsMachine: true },
  { paths: /^test\/[^/]+$/, budgetMs: 15_000, needsMachine: false },
  { paths: /^/, budgetMs: 5_000, needsMachine: false },
];

/**
 * Folders whose files share a process, because loading and compiling the modules takes longer than most of their tests. The
 * first that contains a file has it. Tests that change their network namespace are in none.
 */
const BUNDLES = [
  ...['core/build', 'core/image', 'core', 'api', 'buildkit', 'volumes'].map(
    (name) => `test/integration/agent/${name}`,
  ),
  'test/integration/deploy/cli',
  ...['test/unit', 'test/sim', 'test/conformance', 'manager/raft/test'],
];
/** A directory of test/unit with this many test files, those of its subdirectories included, is a bundle of its own. */
const UNIT_BUNDLE_FILES_MIN = 20;
/** The fixture of files that share a process and a cluster. */
const SHARED_CLUSTER = /^import .*\/shared-cluster\.ts';$/m;
/**
 * What would affect the other files of a process: a hook that runs around each test, waiting while the file loads, and
 * changed variables.
 */
const NEEDS_OWN_PROCESS = /^(test\.(serial\.)?(before|after)Each|(const .* = )?await |process\.env\b)/m;
/** These modules load all commands of the client, with an `await` at their top level. */
const LOADS_COMMANDS = /\/(shoal-command|client-command|man-pages)\.ts';$/m;

/**
 * Returns the jobs that run `files`. The bundles depend on `allTests`, so that a selection never puts two files into one
 * process that a whole run keeps apart: their titles may be equal. With `hasOnePair`, all directories share one cluster of two
 * nodes, which suits the few tests of `npm test`.
 */
export function jobsOf(
  files: readonly SourceFile[],
  allTests: readonly SourceFile[],
  { hasOnePair = false } = {},
): Job[] {
  const bundles = [...unitBundlesOf(allTests), ...BUNDLES];
  const ordered = files.toSorted((a, b) => TIERS.indexOf(tierOf(a)) - TIERS.indexOf(tierOf(b)));
  const jobs = [...Map.groupBy(ordered, (file) => jobNameOf(file, bundles, hasOnePair))].map(
    ([name, members]) => ({
      name,
      files: members,
      load: ORDINARY_LOAD,
    }),
  );
  // Jobs with several files are the longest, and short ones fill the processors at the end.
  return jobs.sort((a, b) => Number(b.files.length > 1) - Number(a.files.length > 1));
}

/** Returns the large directories of test/unit, each before its parents. */
function unitBundlesOf(tests: readonly SourceFile[]): string[] {
  const directories = tests.flatMap(({ path }) => unitDirectoriesOf(path));
  return [...Map.groupBy(directories, (directory) => directory)]
    .flatMap(([directory, { length }]) => (length >= UNIT_BUNDLE_FILES_MIN ? directory : []))
    .sort((a, b) => b.length - a.length);
}

function unitDirectoriesOf(path: string): string[] {
  const parent = posix.dirname(path);
  return parent.startsWith('test/unit/') ? [parent, ...unitDirectoriesOf(parent)] : [];
}

function jobNameOf({ path, text }: SourceFile, bundles: readonly string[], hasOnePair: boolean): string {
  if (NEEDS_OWN_PROCESS.test(text) || LOADS_COMMANDS.test(text)) return path;
  if (!SHARED_CLUSTER.test(text)) return bundles.find((folder) => path.startsWith(`${folder}/`)) ?? path;
  return text.includes('withSharedManagers(')
    ? 'test/e2e (shared managers)'
    : `${hasOnePair && isInNpmTest({ path, text }) ? 'test/e2e' : posix.dirname(path)} (shared pair)`;
}

/** Returns true if the file needs root, containers or programs that `deploy/setup` installs. */
export function needsMachine(file: SourceFile): boolean {
  return tierOf(file).needsMachine;
}

export function budgetMsOf(file: SourceFile): number {
  return tierOf(file).budgetMs;
}

/** Returns false for the files that `npm run test:release`, `npm run test:explore` or `test/vm/run` runs. */
export function isInNpmTest({ path }: SourceFile): boolean {
  return !/^test\/(release|explore|vm)\//.test(path);
}

export function isReleaseFile({ path }: SourceFile): boolean {
  return path.startsWith('test/release/');
}

function tierOf({ path }: SourceFile): Tier {
  return TIERS.find(({ paths }) => paths.test(path)) as Tier;
}

/** Returns how many tests a file declares at least, without running it: a loop counts once. */
export function countTests({ text }: SourceFile): number {
  return Math.max(1, text.match(/^\s*(test(\.serial)?|releaseTest)\(/gm)?.length ?? 0);
}

/** Returns true for the tests of the whole repository, such as its import rules, which any change can break. */
export function isRepositoryTest({ path }: SourceFile): boolean {
  return /^test\/[^/]+\.test\.ts$/.test(path);
}

export function isUnitTest({ path }: SourceFile): boolean {
  return /^(test\/(unit|conformance)|manager\/raft\/test)\/.*\.test\.ts$/.test(path);
}

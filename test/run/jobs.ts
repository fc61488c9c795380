/* Decides which test files share a process, in which order they run, and how much processor time they should need. */
import type { SourceFile } from './files.ts';

/** Test files that run in one process of ava, one test at a time. */
export interface Job {
  readonly name: string;
  readonly files: readonly SourceFile[];
  /** Processor time above which the report names the job. */
  readonly budgetMs: number;
  /** The job fetches packages, so it keeps the machine's network. */
  readonly isOnline?: boolean;
  readonly env?: Readonly<Record<string, string>>;
}

interface Tier {
  readonly paths: RegExp;
  /** Budget of one file. */
  readonly budgetMs: number;
  readonly needsMachine: boolean;
}

/** The first tier that matches has a file. They run in this order, so that short jobs fill the processors at the end. */
const TIERS: readonly Tier[] = [
  { paths: /^test\/release\//, budgetMs: Number.POSITIVE_INFINITY, needsMachine: true },
  { paths: /^test\/e2e\//, budgetMs: 30_000, needsMachine: true },
  { paths: /^test\/sim\//, budgetMs: 40_000, needsMachine: false },
  { paths: /^test\/integration\/manager\//, budgetMs: 15_000, needsMachine: false },
  { paths: /^test\/integration\//, budgetMs: 15_000, needsMachine: true },
  { paths: /^test\/[^/]+$/, budgetMs: 15_000, needsMachine: false },
  { paths: /^/, budgetMs: 2_000, needsMachine: false },
];
/** For ava and for loading the modules. */
const START_BUDGET_MS = 5_000;

/** Folders whose files share a process: loading the modules takes longer than most of their tests. */
const BUNDLE =
  /^(test\/unit\/(agent|deploy|manager)\/[^/]+|test\/unit\/[^/]+|test\/conformance|manager\/raft\/test)\//;
/** The fixture of files that share a process and a cluster. */
const SHARED_CLUSTER = /\/shared-cluster\.ts';/;
/** What would affect the other files of a process: hooks around each test, waiting while it loads, changed variables. */
const NEEDS_OWN_PROCESS = /^(test\.(serial\.)?(before|after)Each\b|(const .* = )?await |process\.env\b)/m;

export function jobsOf(files: readonly SourceFile[]): Job[] {
  const ordered = files.toSorted((a, b) => TIERS.indexOf(tierOf(a)) - TIERS.indexOf(tierOf(b)));
  const jobs = [...Map.groupBy(ordered, jobNameOf)].map(([name, members]) => ({
    name,
    files: members,
    budgetMs: members.reduce((sum, file) => sum + tierOf(file).budgetMs, START_BUDGET_MS),
  }));
  const sharesCluster = ({ files }: Job): number =>
    Number(files.some(({ text }) => SHARED_CLUSTER.test(text)));
  return jobs.sort((a, b) => sharesCluster(b) - sharesCluster(a));
}

function jobNameOf({ path, text }: SourceFile): string {
  if (NEEDS_OWN_PROCESS.test(text)) return path;
  if (SHARED_CLUSTER.test(text)) return `${path.slice(0, path.lastIndexOf('/'))} (shared cluster)`;
  return BUNDLE.exec(path)?.[1] ?? path;
}

/** Returns true if the file needs root, containers or programs that `deploy/setup` installs. */
export function needsMachine(file: SourceFile): boolean {
  return tierOf(file).needsMachine;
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

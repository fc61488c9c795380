import type { Stored } from '../objects.ts';

/**
 * Marks the overlay network of a temporary stack, whose tasks get only DNS from their node. Those on other internal networks
 * also reach its published ports, routes and programs.
 */
export const ISOLATED_LABEL = 'internal.shoal.isolated';

/** The restore tests of one stack. The row goes with the stack's last service. */
export interface RestoreTest extends Stored {
  /** The stack's name. */
  readonly id: string;
  /** All times of the services' schedules up to `sinceMs` have been handled. */
  readonly schedule?: { readonly rules: readonly string[]; readonly sinceMs: number };
  readonly run?: TestRun;
  /** A cancelled test has no result. */
  readonly last?: TestResult;
  /** Release 0.6.0 also stored tests without a check here. */
  readonly lastSuccess?: TestResult;
  /** The result of the last run with `isKept`, which is no test. */
  readonly lastCopy?: TestResult;
}

/** In their order. `removing` also follows a stage that has failed. */
export const TEST_STAGES = {
  waiting: true,
  planning: true,
  restoring: true,
  starting: true,
  checking: true,
  removing: true,
} as const;
export type TestStage = keyof typeof TEST_STAGES;

export interface TestCheck {
  readonly command: string;
  /** The full name of the service whose image, environment and secrets the command gets. */
  readonly service: string;
}

export interface TestRun {
  readonly id: string;
  /** The name of the temporary stack. It is random, unless the stack is kept. */
  readonly copy: string;
  /** The copy keeps running, until a user removes it. Only a failure removes it. */
  readonly isKept?: boolean;
  /** The time to which a kept copy is restored; absent for the newest backups. */
  readonly untilMs?: number;
  readonly stage: TestStage;
  /** When the wait, the test itself or the removal began. Their time limits count from here. */
  readonly sinceMs: number;
  readonly timeoutMs: number;
  readonly checks: readonly TestCheck[];
  /** Someone other than an administrator has asked for it. */
  readonly isConfined?: boolean;
  /** The time of the backups, or that to which a log is replayed. This and the following fields are filled by the stage `planning`. */
  readonly momentAtMs?: number;
  /** The stack's volumes whose backups are restored. */
  readonly volumes: readonly string[];
  /** Those of them with which a task must start. */
  readonly mounted: readonly string[];
  /** What the test leaves out. */
  readonly warnings: readonly string[];
}

export interface TestResult extends Pick<TestRun, 'id' | 'momentAtMs' | 'volumes' | 'warnings'> {
  readonly endedAtMs: number;
  /** Without the wait for other tests and the removal. */
  readonly tookMs: number;
  readonly hasCheck: boolean;
  /** Absent unless the test has failed. */
  readonly error?: string;
  /** The last output of the task that has failed. */
  readonly logLines: readonly string[];
}

export type TestVerdict = 'passed' | 'unchecked' | 'failed';

/** Even an empty database starts and is healthy, so only a check lets a test pass. */
export function verdictOfTest({ error, hasCheck }: TestResult): TestVerdict {
  if (error !== undefined) return 'failed';
  return hasCheck ? 'passed' : 'unchecked';
}

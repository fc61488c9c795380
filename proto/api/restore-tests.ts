import type { TestStage, TestVerdict } from '../types/volumes/restore-test.ts';
import { operation } from './operation.ts';

export interface RestoreTestRequest {
  /** A request that is repeated with the same id starts no second test. */
  readonly ID?: string;
  /** A shell command, in place of those in the labels `shoal.restore-test.check`. */
  readonly Check?: string;
  /** The service whose image, environment and secrets `Check` gets. Needed if several services own data. */
  readonly Service?: string;
  /** A duration such as `3h`. */
  readonly Timeout?: string;
}

export interface RestoredCopyRequest extends Pick<RestoreTestRequest, 'ID' | 'Timeout'> {
  /** The name of the new stack. */
  readonly As: string;
  /** As in the plan of a restore. */
  readonly At?: string;
}

export interface RestoreTestResult {
  readonly ID: string;
  /** `unchecked`: the services have started, but the test had no check. */
  readonly Result: TestVerdict;
  readonly EndedAt: string;
  /** In nanoseconds, from reading the repository to the end of the check. */
  readonly Duration: number;
  /** The time of the backups, or that to which a log was replayed; absent if the test has failed before their download. */
  readonly Moment?: string;
  readonly Volumes: readonly string[];
  /** What the test has left out. */
  readonly Warnings: readonly string[];
  /** Absent unless the test has failed. */
  readonly Error?: string;
  /** The last output of the task that has failed; empty for callers who may not read logs. */
  readonly LogLines: readonly string[];
}

export interface RestoreTestView {
  readonly Running?: { readonly ID: string; readonly Stage: TestStage; readonly TemporaryStack: string };
  readonly Last?: RestoreTestResult;
  /** The last test that has passed. */
  readonly LastSuccess?: RestoreTestResult;
  /** The last restore into a stack that stays. It has succeeded unless it has an `Error`. */
  readonly LastCopy?: RestoreTestResult;
  readonly NextAt?: string;
}

export const RESTORE_TEST_ROUTES = {
  /** Shows the restore test of a stack that is in progress, and the last results. */
  'GET /shoal/stacks/{name}/restore-test': operation<{ reply: RestoreTestView }>('view'),
  /** Has the leader restore the newest backups of a stack into a temporary stack, check that, and remove it. */
  'POST /shoal/stacks/{name}/restore-test': operation<{
    body: RestoreTestRequest;
    reply: { readonly ID: string };
  }>('deploy'),
  /** Has the leader restore a stack into an isolated copy that keeps running. It is shown and cancelled like a restore test. */
  'POST /shoal/stacks/{name}/restored-copy': operation<{
    body: RestoredCopyRequest;
    reply: { readonly ID: string };
  }>('deploy'),
  /** Cancels the restore test of a stack. The leader then removes the temporary stack. */
  'DELETE /shoal/stacks/{name}/restore-test': operation<{ reply: { readonly ID: string } }>('deploy'),
};

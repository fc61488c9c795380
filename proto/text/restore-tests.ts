import type { RestoreTestResult } from '../api/restore-tests.ts';
import { elapsed, NS_PER_MS } from '../base/duration.ts';
import type { TestStage } from '../types/volumes/restore-test.ts';

export const TEST_ACTIVITIES: Readonly<Record<TestStage, string>> = {
  waiting: 'waiting for other restore tests',
  planning: 'choosing backups and nodes',
  restoring: 'downloading the backups',
  starting: 'starting services and loading dumps',
  checking: 'running the check',
  removing: 'removing the temporary stack',
};

export const UNCHECKED = 'started, not checked';
export const UNCHECKED_REMEDY =
  'an empty database starts, too. Add a command that finds your data, with --check or the label shoal.restore-test.check';

/** Returns a text such as `took 2m05s`. */
export function effortText({ Duration }: RestoreTestResult): string {
  return `took ${elapsed(Duration / NS_PER_MS)}`;
}

import type { RestoreTestResult } from '../api/restore-tests.ts';
import { NS_PER_MS } from '../base/duration.ts';
import type { TestStage } from '../types/volumes/restore-test.ts';

export const TEST_ACTIVITIES: Readonly<Record<TestStage, string>> = {
  waiting: 'waiting for other restore tests',
  planning: 'choosing backups and nodes',
  restoring: 'downloading the backups',
  starting: 'starting services and loading dumps',
  checking: 'running the check',
  removing: 'removing the temporary stack',
};

/** Returns a text such as `took 2m5s, with a check`. */
export function effortText({ Duration, HasCheck }: RestoreTestResult): string {
  const seconds = Math.ceil(Duration / NS_PER_MS / 1_000);
  const minutes = seconds < 60 ? '' : `${Math.floor(seconds / 60)}m`;
  return `took ${minutes}${seconds % 60}s, ${HasCheck ? 'with' : 'without'} a check`;
}

import { mock } from 'node:test';
import test from 'ava';
import { refuseOldData } from '#deploy/cli/backup/restored.ts';
import { outcome, replying, volumeView } from './support.ts';

const RESTORE = outcome('restore');

function promote(backups: unknown, accept: string[] = []): Promise<void> {
  const client = replying([volumeView({ Outcomes: [RESTORE] })], backups as never);
  return refuseOldData(client, { yes: true, accept });
}

function backupAfter(ms: number): object[] {
  return [
    { ID: 'abcd', At: new Date(Date.parse(RESTORE.StartedAt) + ms).toISOString(), Origin: 'this volume' },
  ];
}

test.serial('end-trial: a backup that is newer than the drill, or may be, is a danger', async (t) => {
  const printed = mock.method(console, 'error', () => undefined).mock;
  t.teardown(() => printed.restore());
  await promote(backupAfter(-1_000));
  for (const backups of [backupAfter(1_000), new Error('unreachable')]) {
    await t.throwsAsync(promote(backups), { message: /still a trial.*--accept old-data:data$/ });
    await promote(backups, ['old-data:data']);
  }
  t.regex(printed.calls[0]?.arguments[0], /older than backup abcd .*"shoal volume restore data"/);
});

import test from 'ava';
import { restoreFaultyLogs, restoreRandomSeconds } from '#test/support/databases/archive-scenes.ts';

test.serial(
  'archive (debian): a restore to a random second, also before a failover, has the rows confirmed by then',
  (t) => restoreRandomSeconds(t, 'debian'),
);

test.serial(
  'archive (debian): a missing or damaged segment fails the restore with its name, and changes nothing',
  (t) => restoreFaultyLogs(t, 'debian'),
);

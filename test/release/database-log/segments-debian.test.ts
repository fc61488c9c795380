import test from 'ava';
import { restoreFaultyLogs } from '#test/support/databases/archive-scenes.ts';

test('archive (debian): a missing or damaged segment fails the restore with its name, and changes nothing', (t) =>
  restoreFaultyLogs(t, 'debian'));

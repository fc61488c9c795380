import test from 'ava';
import { restoreRandomSeconds } from '#test/support/databases/archive-scenes.ts';

test('archive (conda): a restore to a random second, also before a failover, has the rows confirmed by then', (t) =>
  restoreRandomSeconds(t, 'conda'));

import test from 'ava';
import { killsOf, restoreThrough } from '#test/support/gallery/restore-gates.ts';

test('a dump gives each row once if the leader is killed at any step', (t) =>
  restoreThrough(t, killsOf('m1')));

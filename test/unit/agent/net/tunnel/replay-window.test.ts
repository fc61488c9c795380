import test from 'ava';
import { ReplayWindow } from '#agent/net/tunnel/replay-memory.ts';

test('replay window: accepts each counter once, late ones too, and refuses very old ones', (t) => {
  const window = new ReplayWindow();
  t.true(window.add(1));
  t.false(window.add(1));
  t.true(window.add(5_000));
  t.true(window.add(4_990));
  t.false(window.add(4_990));
  t.true(window.add(2_953), 'the last counter within the window');
  t.false(window.add(2_952));
  t.true(window.add(5_001 + 2_047));
  t.true(window.add(5_001), 'the place of an older counter is free again');
  t.true(window.add(2 ** 32 - 1));
  t.false(window.add(7_048));
});

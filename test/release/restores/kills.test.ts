import test from 'ava';
import { type Fault, killsOf, restoreThrough, serversOf } from '#test/support/gallery/restore-gates.ts';
import { kill } from '#test/support/gallery/stack.ts';

const CRASHES = (['start', 'load'] as const).map(
  (step): Fault => ({
    step,
    name: 'the container is killed',
    cause: async (stack) => (await serversOf(stack)).forEach(kill),
  }),
);

test("a dump gives each row once if the container, the node's daemon or the leader is killed at any step", (t) =>
  restoreThrough(t, [...killsOf('w1'), ...killsOf('m1'), ...CRASHES]));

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

test("a dump gives each row once if the container or the node's daemon is killed at any step", (t) =>
  restoreThrough(t, [...CRASHES, ...killsOf('w1')]));

import test from 'ava';
import { DeployedStack } from './deployed-stack.ts';

test('a failed update is not rolled back to a host that another service has taken meanwhile', (t) => {
  const stack = new DeployedStack();
  const { sim } = stack;
  const on = (host: string): object => ({
    labels: { 'shoal.http.host': host },
    update: { failureAction: 'rollback' },
  });
  stack.write('a', 'a:1', on('old.test'));
  sim.advance(60_000);
  stack.write('a', 'a:bad', on('new.test'));
  stack.write('b', 'b:1', on('old.test'));
  sim.advance(60_000);
  const update = sim.view.services.byName('shop_a')?.update;
  t.is(update?.state, 'paused');
  t.regex(update?.message ?? '', /it is not rolled back: old.test\/ is already routed to service shop_b/);
});

import test from 'ava';
import type { DeploymentRequest } from '#proto/api/stacks.ts';
import { StackLab, service } from './stack-lab.ts';

function stack(version: number, Background = ['shop_beat']): DeploymentRequest {
  const settings = { UpdateConfig: { Order: 'start-first' }, container: { Env: [`V=${version}`] } };
  return { Services: [service('beat', settings), service('web', settings)], Background };
}

test('a background service that runs with start-first stays unchanged, and stops first from its next change on', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack(1, []));
  t.true((await lab.plan(stack(1))).Unchanged);
  const { Interrupted, Notices, Warnings = [] } = await lab.plan(stack(2));
  t.deepEqual(Interrupted, ['shop_beat']);
  t.deepEqual(Notices, [{ Level: 'note', Text: Warnings[0] }]);
  t.regex(Warnings.join(), /^service beat: .*order: start-first/);
  await lab.deploy(stack(2));
  t.is(lab.view.services.byName('shop_beat')?.spec.update?.order, 'stop-first');
  t.true((await lab.plan(stack(2))).Unchanged);
});

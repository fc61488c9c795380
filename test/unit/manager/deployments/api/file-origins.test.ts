import test from 'ava';
import type { DeploymentRequest } from '#proto/api/stacks.ts';
import { StackLab, service } from './stack-lab.ts';

const READ_ONLY = { UID: 0, GID: 0, Mode: 0o644 };
const WRITABLE = { ...READ_ONLY, Writable: true };

function stack(Origin?: object, Env: string[] = []): DeploymentRequest {
  const Configs = [
    { ConfigName: 'shop_conf', File: { Name: '/conf', UID: '0', GID: '0', Mode: 0o644 }, Origin },
  ];
  return {
    Services: [service('web', { container: { Configs, Env } })],
    Configs: [{ Name: 'shop_conf', Data: btoa('a') }],
  };
}

function isWritable({ view }: StackLab): boolean {
  return view.services.byName('shop_web')?.spec.task.container.configs?.[0]?.origin?.writable === true;
}

test('origins: a service of 0.5.0 gets them with its next change, and keeps them for a request without any', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack());
  t.like(await lab.plan(stack(WRITABLE)), { Unchanged: true, Notices: [{ Level: 'note' }] });
  await lab.deploy(stack(WRITABLE, ['A=1']));
  t.true(isWritable(lab));
  t.true((await lab.plan(stack(undefined, ['A=1']))).Unchanged);
  t.true((await lab.plan(stack({ ...WRITABLE, UID: 7 }, ['A=1']))).Unchanged);
});

test('origins: the removal of :ro is a change, which the plan shows', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack(READ_ONLY));
  t.regex(JSON.stringify(await lab.plan(stack(WRITABLE))), /writable/);
  await lab.deploy(stack(WRITABLE));
  t.true(isWritable(lab));
});

import test from 'ava';
import { Releases } from '#manager/deployments/history/releases.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { callerOf } from '#test/support/routes.ts';
import { StackLab, service } from '../api/stack-lab.ts';

const [PULLED, BUILT, OTHER] = ['1', '2', '3'].map((digit) => `sha256:${digit.repeat(64)}`) as [
  string,
  string,
  string,
];

test("export: gives only a stack's own images, and a member no index of a registry", async (t) => {
  await using lab = await StackLab.open();
  const names = { db: `registry.test/db:1@${PULLED}`, web: `shoal.internal/shop/web:1@${BUILT}` };
  for (const image of Object.values(names)) lab.api.images.known.set(image, image.replace(/^.*@/, ''));
  await lab.deploy({
    Services: Object.entries(names).map(([name, Image]) => service(name, { container: { Image } })),
  });
  const exports = {
    blobsOf: async (digest: string) => [{ digest, size: 1 }],
    isIndex: async () => true,
    open: () => Promise.reject(new Error('opened')),
  };
  const releases = new Releases({
    images: Object.assign(lab.api.images, { exports }),
    clock: systemClock,
    log: nullLog,
  });
  const asking = { view: lab.view, stack: 'shop', signal: new AbortController().signal };
  const [member, administrator] = [
    { ...asking, caller: callerOf('ann', { shop: 'deployer' }) },
    { ...asking, caller: ADMINISTRATOR },
  ];
  await t.throwsAsync(releases.open(BUILT, BUILT, member), { message: 'opened' });
  await t.throwsAsync(releases.open(PULLED, PULLED, administrator), { message: 'opened' });
  await t.throwsAsync(releases.open(PULLED, PULLED, member), { code: 'FORBIDDEN' });
  await t.throwsAsync(releases.open(OTHER, OTHER, administrator), { code: 'NOT_FOUND' });
  await t.throwsAsync(releases.open(BUILT, OTHER, member), { code: 'NOT_FOUND' });
});

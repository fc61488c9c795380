import test from 'ava';
import type { ImageResolver } from '#manager/control/image-pin.ts';
import { imagePrefixFor } from '#manager/control/images/names.ts';
import { checkImages, type ImageChange } from '#manager/control/images/use.ts';
import { keptAuth } from '#manager/control/registry-auth.ts';
import type { StoreView } from '#manager/store/view.ts';
import { systemClock } from '#proto/base/clock.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { ContainerSpec, ServiceSpec } from '#proto/types/specs.ts';
import { callerOf } from '#test/support/routes.ts';

const ann = callerOf('ann', { shop: 'deployer', blog: 'viewer' });

function specOf(
  image: string,
  mounted: readonly string[] = [],
  more: Partial<ContainerSpec> = {},
): ServiceSpec {
  const mounts = mounted.map((source) => ({ type: 'image' as const, source, target: '/files' }));
  return { name: 'web', mode: { kind: 'global' }, task: { container: { image, mounts, ...more } } };
}

/** Returns the checked images, each with the user whose credentials were used. */
async function checked(
  change: Partial<ImageChange> & Pick<ImageChange, 'spec'>,
  caller: Caller = ann,
): Promise<string[]> {
  const asked: string[] = [];
  const images: ImageResolver = {
    resolve: () => Promise.reject(new Error('not pinned here')),
    checkUse(image, { auth, isOwn }) {
      asked.push(`${image} ${auth?.username ?? '-'} ${['shop', 'blog'].filter(isOwn).join()}`);
      return Promise.resolve();
    },
  };
  const whole = { before: undefined, givenAuth: undefined, ...change };
  await checkImages(whole, { images, clock: systemClock }, undefined, { caller });
  return asked;
}

test('new service: its image and its mounted images are checked, except for an administrator', async (t) => {
  const spec = specOf('web', ['fonts']);
  t.deepEqual(await checked({ spec }), ['web - shop', 'fonts - shop']);
  t.deepEqual(await checked({ spec }, ADMINISTRATOR), []);
});

test('update: the images that the service has or had last are not checked again', async (t) => {
  const before = { spec: specOf('web:2', ['fonts']), previousSpec: specOf('web:1') };
  t.deepEqual(await checked({ before, spec: specOf('web:1', ['fonts', 'icons']) }), ['icons - shop']);
});

test('mounted image: checked only with credentials of the request, and only those of its registry', async (t) => {
  const registryAuth = { username: 'bob' };
  const spec = specOf('r.example/web', ['r.example/fonts', 'other.example/icons'], { registryAuth });
  const [web, icons] = ['r.example/web bob shop', 'other.example/icons - shop'];
  t.deepEqual(await checked({ spec }), [web, 'r.example/fonts - shop', icons]);
  t.deepEqual(await checked({ spec, givenAuth: registryAuth }), [web, 'r.example/fonts bob shop', icons]);
});

test('stored credentials: a deployer keeps them only for the same repository', (t) => {
  const registryAuth = { username: 'bob' };
  const stored = specOf('acme/web:1', [], { registryAuth });
  t.is(keptAuth(stored, specOf(`docker.io/acme/web:2@sha256:${'a'.repeat(64)}`), ann), registryAuth);
  t.is(keptAuth(stored, specOf('acme/billing:1'), ann), undefined);
  t.is(keptAuth(stored, specOf('acme/billing:1'), ADMINISTRATOR), registryAuth);
});

test("prefix of a stack's images: that of its project if the caller may build there, else the caller's own", (t) => {
  const view = { owners: new Map([['stack/news', { project: 'blog' }]]) } as unknown as StoreView;
  const both = callerOf('bob', { shop: 'deployer', blog: 'operator' });
  t.is(imagePrefixFor(view, 'news', both), 'shoal.internal/blog/');
  t.is(imagePrefixFor(view, 'news', ann), 'shoal.internal/shop/');
  t.is(imagePrefixFor(view, 'new', { ...both, project: 'blog' }), 'shoal.internal/blog/');
  t.is(imagePrefixFor(view, 'news', ADMINISTRATOR), '');
  for (const caller of [both, callerOf('eve', { '*': 'deployer' })])
    t.throws(() => imagePrefixFor(view, 'new', caller), { message: /project of the build is unknown/ });
});

import test from 'ava';
import { fetchAuths } from '#agent/buildkit/session/credentials.ts';
import type { StoredImage } from '#agent/core/image/image-table.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { HOST_PLATFORM } from '#proto/image/platform.ts';

const session = {
  offers: () => true,
  call: () => Promise.resolve({ username: 'u', secret: 's' } as never),
};

/** A store that has only the images of `local.example`. */
const store = {
  find: (name: string): StoredImage => {
    if (name.startsWith('local.example/')) return { config: HOST_PLATFORM } as StoredImage;
    throw new ShoalError('NOT_FOUND', name);
  },
};

function authsOf(text: string, contexts: string[] = [], platform = ''): ReturnType<typeof fetchAuths> {
  const wanted = { buildArgs: new Map<string, string>(), pull: false, platform };
  return fetchAuths(session, text, wanted, { contexts, store, signal: new AbortController().signal });
}

test('credentials: asked for the registries of FROM, --from and --build-context', async (t) => {
  const text = 'FROM one.example/a\nCOPY --from=two.example/b /x /x\n';
  const auths = await authsOf(text, ['docker-image://three.example/c', 'local:folder']);
  t.deepEqual(Object.keys(auths), ['one.example', 'two.example', 'three.example']);
  t.deepEqual(auths['three.example'], { username: 'u', password: 's' });
});

test('credentials: for an image of this node, asked only if another platform is needed', async (t) => {
  const isAsked = async (flags: string, platforms: string): Promise<boolean> =>
    'local.example' in (await authsOf(`FROM ${flags} local.example/a`, [], platforms));
  t.false(await isAsked('', ''));
  t.false(await isAsked('--platform=$BUILDPLATFORM', 'linux/s390x'));
  t.true(await isAsked('', 'linux/amd64,linux/s390x'));
  t.true(await isAsked('--platform=linux/s390x', ''));
});

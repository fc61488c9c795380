import test from 'ava';
import { checkBuild, projectOfBuild, type WantedBuild } from '#agent/buildkit/solve/project-rules.ts';
import { callerOf } from '#test/support/routes.ts';

const ann = callerOf('ann', { shop: 'deployer', shelf: 'deployer', blog: 'viewer' });
const OWN = 'shoal.internal/shop/web';
const image = (attrs: Record<string, string>): Pick<WantedBuild, 'outputs'> => ({
  outputs: [{ type: 'moby', attrs }],
});
const PLAIN: WantedBuild = { entitlements: [], caches: [], ...image({ name: OWN }) };

test('options that only affect the build itself are allowed', (t) => {
  const options = {
    filename: 'Dockerfile',
    'build-arg:A': '1',
    'force-network-mode': 'none',
    ulimit: 'nofile=1:2,nproc=5:5',
    context: 'http://buildkit-session/abc123',
    'context:base': 'docker-image://alpine',
  };
  const caches = [{ type: 'registry', attrs: { ref: 'r.example/cache', mode: 'max' } }];
  t.notThrows(() => checkBuild(ann, { ...PLAIN, options, caches }));
  t.notThrows(() => checkBuild(ann, { ...PLAIN, ...image({ name: OWN, push: 'false' }) }));
});

const REFUSED: readonly (readonly [string, Partial<WantedBuild>])[] = [
  ['the entitlement network.host', { entitlements: ['network.host'] }],
  ['a network other than', { options: { 'force-network-mode': 'container:db' } }],
  ['a ulimit other than', { options: { ulimit: 'nofile=1,rtprio=99' } }],
  ['the option cgroup-parent', { options: { 'cgroup-parent': '/' } }],
  ['the option contextkey', { options: { contextkey: 'label:address' } }],
  ['the option constructor', { options: { constructor: '' } }],
  ['the option context:files', { options: { 'context:files': 'https://user:password@git.example/a.git' } }],
  ['a context that the daemon fetches', { options: { context: 'http://buildkit-session/a.git' } }],
  ['a context that the daemon fetches.', { inputs: ['context'] }],
  ['the output type local', { outputs: [{ type: 'local', attrs: {} }] }],
  ['the output option push', image({ name: OWN, push: 'true' })],
  ['the output option push.', image({ name: OWN, push: '' })],
  ['the output option dangling-name-prefix', image({ name: OWN, 'dangling-name-prefix': 'nginx' })],
  ['the cache type local', { caches: [{ type: 'local', attrs: {} }] }],
  [
    'the cache option registry.insecure',
    { caches: [{ type: 'registry', attrs: { 'registry.insecure': '' } }] },
  ],
];

for (const [text, wanted] of REFUSED)
  test(`refused, without its value: ${text}`, (t) => {
    const { message } = t.throws(() => checkBuild(ann, { ...PLAIN, ...wanted }), { code: 'FORBIDDEN' });
    t.true(message.includes(text), message);
    t.false(message.includes('password'));
  });

test('tags: all belong to one project in which the caller may build', (t) => {
  t.is(projectOfBuild(ann, image({ name: `${OWN}:1,${OWN}/api` }).outputs), 'shop');
  const foreign = ['nginx', 'shoal.internal/shop', 'shoal.internal/blog/web', 'shoal.internal:1/shop/web'];
  for (const name of [...foreign, `${OWN},nginx`, `${OWN},shoal.internal/shelf/web`])
    t.throws(() => checkBuild(ann, { ...PLAIN, ...image({ name }) }), { message: /may not build the image/ });
});

test('tags: a deployer of all projects may not replace a shared image', (t) => {
  const wanted = { ...PLAIN, ...image({ name: 'shoal.internal/tools' }) };
  t.throws(() => checkBuild(callerOf('eve', { '*': 'deployer' }), wanted), { code: 'FORBIDDEN' });
});

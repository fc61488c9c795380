import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { StackBuild } from '#deploy/cli/compose/builds.ts';
import type { ComposeBuild } from '#deploy/cli/compose/model.ts';
import { planBuilds } from '#deploy/cli/stack/build/build-plan.ts';
import { BuildError, builderAt } from '#deploy/cli/stack/build/buildx.ts';
import { type BuildxCall, buildxCall } from '#deploy/cli/stack/build/buildx-arguments.ts';
import { nameOf } from '#deploy/cli/stack/build/recipe.ts';
import {
  imageOf,
  onDaemon,
  runBuilds,
  withBuiltImages,
  withPlannedImages,
} from '#deploy/cli/stack/build/run-builds.ts';

const DIGEST = `sha256:${'a'.repeat(64)}`;
const board = { show: (): undefined => undefined };

function buildOf(service: string, dockerfile: string, more: ComposeBuild = {}): StackBuild {
  const build = { context: tmpdir(), dockerfile_inline: dockerfile, ...more };
  return { service, fullName: `shop_${service}`, image: `shop-${service}`, build, secrets: [] };
}

function needsOf(...builds: StackBuild[]): Record<string, string[]> {
  const entries = [...planBuilds(builds).order].map(
    ([recipe, needs]) => [nameOf(recipe), needs.map(nameOf)] as const,
  );
  return Object.fromEntries(entries);
}

test('buildx: every key becomes an option, and values of secrets are no arguments', (t) => {
  const build: ComposeBuild = {
    context: '/src',
    dockerfile: 'docker/Web',
    target: 'prod',
    network: 'host',
    args: { A: '1 2', UNSET: null },
    labels: { a: 'b' },
    ssh: ['default', 'key: /keys/id'],
    extra_hosts: ['db=10.0.0.1'],
    cache_from: ['type=local,src=/c'],
    cache_to: ['type=inline'],
    privileged: true,
    ulimits: { nofile: { soft: '1', hard: '2' }, nproc: '5' },
    shm_size: '1024',
    no_cache: true,
    no_cache_filter: ['deps'],
    pull: true,
    tags: ['shop:extra'],
    additional_contexts: { base: 'service:base', docs: '/docs' },
  };
  const secrets = [
    { id: 'npm', file: '/a,b' },
    { id: 'token', value: 'hidden' },
  ];
  const recipe = { services: [buildOf('web', '')], build, secrets, platform: 'linux/arm64' };
  const { args, env } = buildxCall(recipe, (service) => `${service}@digest`);
  t.deepEqual(args, [
    ...['--file=/src/docker/Web', '--target=prod', '--network=host', '--build-arg=A=1 2', '--label=a=b'],
    ...['--ssh=default', '--ssh=key=/keys/id', '--add-host=db=10.0.0.1', '--cache-from=type=local,src=/c'],
    ...['--cache-to=type=inline', '--allow=security.insecure', '--allow=network.host', '--ulimit=nofile=1:2'],
    ...['--ulimit=nproc=5', '--shm-size=1024', '--no-cache=true', '--no-cache-filter=deps', '--pull=true'],
    ...['--tag=shop-web', '--tag=shop:extra', '--build-context=base=docker-image://base@digest'],
    ...[
      '--build-context=docs=/docs',
      '--secret=id=npm,"src=/a,b"',
      '--secret=id=token,env=SHOAL_BUILD_SECRET_1',
    ],
    ...['--platform=linux/arm64', '--', '/src'],
  ]);
  t.deepEqual(env, { SHOAL_BUILD_SECRET_1: 'hidden' });
});

test('buildx: builds on the daemon of the client, whatever the environment selects', (t) => {
  const given = { DOCKER_HOST: 'tcp://127.0.0.1:1', DOCKER_CONTEXT: 'other', DOCKER_TLS_VERIFY: '1' };
  const common = { BUILDX_NO_DEFAULT_ATTESTATIONS: '1' };
  t.deepEqual(builderAt('unix:///a', given), {
    builder: 'default',
    env: { ...common, DOCKER_HOST: 'unix:///a' },
  });
  t.like(builderAt('tcp://127.0.0.1:2', given).env, {
    DOCKER_HOST: 'tcp://127.0.0.1:2',
    DOCKER_TLS_VERIFY: '1',
  });
  t.like(builderAt('prod', given), {
    builder: 'prod',
    env: { DOCKER_CONTEXT: 'prod', DOCKER_HOST: undefined },
  });
});

test('order: a build waits for the images that it reads, however it names them', (t) => {
  const base = buildOf('base', 'FROM scratch');
  const readers = [
    buildOf('web', 'from --platform=linux/amd64 \\\n docker.io/library/shop-base:latest AS a'),
    buildOf('web', 'ARG B=shop-base\nFROM $B'),
    buildOf('web', 'ARG B=other\nFROM shop-$B', { args: { B: 'base' } }),
    buildOf('web', 'FROM scratch\nCOPY --from=shop-base /a /a'),
    buildOf('web', 'FROM scratch\nRUN --mount=type=bind,from=shop-base,target=/a true'),
    buildOf('web', 'FROM x', { additional_contexts: { x: 'service:base' } }),
    buildOf('web', 'FROM x', { additional_contexts: { x: 'docker-image://shop-base' } }),
  ];
  for (const web of readers)
    t.deepEqual(needsOf(web, base), { web: ['base'], base: [] }, web.build.dockerfile_inline);
  for (const text of [
    'FROM scratch AS shop-base\nFROM shop-base',
    '# FROM shop-base\nFROM shop-base:2',
    'FROM shop-web',
  ])
    t.deepEqual(needsOf(buildOf('web', text), base), { web: [], base: [] }, text);
});

test('order: equal builds of several services run once', (t) => {
  t.deepEqual(needsOf(buildOf('web', 'FROM scratch'), buildOf('worker', 'FROM scratch')), {
    'web, worker': [],
  });
});

test('bad input: missing files, names and cycles are found together, before a build starts', (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-builds-'));
  const { problems } = planBuilds([
    buildOf('a', 'FROM shop-b'),
    buildOf('b', 'FROM shop-a', { sbom: 'true', provenance: 'false', isolation: 'hyperv' }),
    buildOf('c', '', { context: join(folder.path, 'none'), additional_contexts: { x: 'service:db' } }),
    { ...buildOf('d', ''), image: `d@${DIGEST}`, build: { context: folder.path } },
  ]);
  t.deepEqual(
    problems.map(({ Service, Key }) => `${Service} ${Key}`),
    [
      'b build.isolation',
      'b build.sbom',
      'c build.context',
      'c build.additional_contexts',
      'd build.dockerfile',
      'd image',
      'a build',
      'b build',
    ],
  );
});

test('run: independent builds run side by side, and services get their digests', async (t) => {
  const builds = [
    buildOf('web', 'FROM x', { additional_contexts: { x: 'service:a' } }),
    buildOf('a', 'A'),
    buildOf('b', 'B'),
  ];
  const calls: BuildxCall[] = [];
  const bothRun = Promise.withResolvers<string>();
  const buildx = (call: BuildxCall): Promise<string> => {
    if (calls.push(call) === 2) bothRun.resolve(DIGEST);
    return bothRun.promise;
  };
  const images = await runBuilds(
    planBuilds(builds).order,
    { board, build: onDaemon(buildx) },
    new AbortController().signal,
  );
  t.true(calls[2]?.args.includes(`--build-context=x=docker-image://shop-a:latest@${DIGEST}`));
  const service = (Name: string, Image: string) => ({ Name, TaskTemplate: { ContainerSpec: { Image } } });
  const Services = [
    service('shop_web', 'shop-web'),
    service('shop_cron', 'shop-web:latest'),
    service('shop_db', 'db'),
  ];
  t.deepEqual(withBuiltImages({ Services }, builds, images).Services.map(imageOf), [
    `shop-web:latest@${DIGEST}`,
    `shop-web:latest@${DIGEST}`,
    'db',
  ]);
});

test("run: with a project's prefix, all tags and the planned and deployed images have it", async (t) => {
  const prefix = 'shoal.internal/shop/';
  const builds = [buildOf('web', 'FROM scratch', { tags: ['Registry:5000/acme/web:1', `${prefix}own`] })];
  const tags: string[] = [];
  const buildx = ({ args }: BuildxCall): Promise<string> => {
    tags.push(...args.filter((arg) => arg.startsWith('--tag=')));
    return Promise.resolve(DIGEST);
  };
  const images = await runBuilds(
    planBuilds(builds).order,
    { board, build: onDaemon(buildx) },
    new AbortController().signal,
    prefix,
  );
  t.deepEqual(
    tags,
    ['shop-web', 'registry-5000/acme/web:1', 'own'].map((name) => `--tag=${prefix}${name}`),
  );
  t.is(images.get('web'), `${prefix}shop-web:latest@${DIGEST}`);
  const Services = [{ Name: 'shop_web', TaskTemplate: { ContainerSpec: { Image: 'shop-web' } } }];
  t.deepEqual(withPlannedImages({ Services }, builds, prefix).Services.map(imageOf), [`${prefix}shop-web`]);
});

test('run: a mount of a built image gets its digest, so that a new build updates the service', (t) => {
  const built = `shop-assets:latest@${DIGEST}`;
  const stackWith = (Source: string) => {
    const Mounts = [
      { Type: 'image', Source },
      { Type: 'image', Source: 'fonts' },
      { Type: 'volume', Source: 'shop-assets' },
    ];
    return { Services: [{ Name: 'shop_web', TaskTemplate: { ContainerSpec: { Image: 'web', Mounts } } }] };
  };
  t.deepEqual(
    withBuiltImages(stackWith('shop-assets'), [buildOf('assets', '')], new Map([['assets', built]])),
    stackWith(built),
  );
});

test('run: the first failure cancels the other builds, and is reported with its output', async (t) => {
  const builds = [buildOf('slow', 'slow'), buildOf('bad', 'bad'), buildOf('later', 'FROM shop-bad')];
  const started: string[] = [];
  const buildx = ({ input }: BuildxCall, { signal }: { readonly signal: AbortSignal }): Promise<string> => {
    started.push(input);
    if (input === 'bad') return Promise.reject(new BuildError('exit code 1', ['no such file']));
    return new Promise((_resolve, reject) =>
      signal.addEventListener('abort', () => reject(new Error('ended'))),
    );
  };
  const error = await t.throwsAsync(
    runBuilds(planBuilds(builds).order, { board, build: onDaemon(buildx) }, new AbortController().signal),
    { instanceOf: BuildError },
  );
  t.like(error, { message: 'The build of bad failed: exit code 1', output: ['no such file'] });
  t.deepEqual(started, ['slow', 'bad']);
});

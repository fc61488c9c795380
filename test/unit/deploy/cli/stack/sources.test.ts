import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { StackBuild } from '#deploy/cli/compose/builds.ts';
import type { ComposeBuild } from '#deploy/cli/compose/model.ts';
import type { CallOpts } from '#deploy/cli/engine-client.ts';
import { planBuilds } from '#deploy/cli/stack/build/build-plan.ts';
import type { Recipe } from '#deploy/cli/stack/build/recipe.ts';
import { imageMountsOf, imageOf } from '#deploy/cli/stack/build/run-builds.ts';
import { type Sources, sourcesReader } from '#deploy/cli/stack/build/sources.ts';
import { StackImages } from '#deploy/cli/stack/build/stack-images.ts';
import type { BuildsRequest, BuildsView, NamedJson } from '#proto/api/stacks.ts';
import { type BuiltService, SOURCES_LABEL } from '#proto/api/stacks.ts';

type Files = Readonly<Record<string, string>>;

function write(folder: string, files: Files): string {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  return folder;
}

function folderOf(t: ExecutionContext, files: Files): string {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-sources-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return write(folder, files);
}

function buildOf(service: string, build: ComposeBuild): StackBuild {
  return { service, fullName: `shop_${service}`, image: `shop-${service}`, build, secrets: [] };
}

function sourcesOf(context: string, more: ComposeBuild = {}): Sources | undefined {
  const { order } = planBuilds([buildOf('web', { context, ...more })]);
  return sourcesReader(order, {})([...order.keys()][0] as Recipe);
}

const FILES = {
  Dockerfile: 'FROM base AS app\nCOPY src pack*.json /app/\nFROM app AS test\nCOPY tests /tests\n',
  '.dockerignore': 'src/tmp\n!src/tmp/keep\n',
  'src/main': 'one',
  'package.json': '{}',
};

test('sources: another checkout, other times, and files that no instruction reads give the same hash', (t) => {
  const other = folderOf(t, { ...FILES, 'compose.yaml': '', 'src/tmp/log': '', 'tests/a': '' });
  utimesSync(join(other, 'src/main'), 1, 1);
  const sources = sourcesOf(folderOf(t, FILES), { target: 'app', args: { A: '1', B: '2' } });
  t.deepEqual(sources?.bases, [{ Image: 'base', Pull: false }]);
  t.deepEqual(sourcesOf(other, { target: 'app', args: { B: '2', A: '1' } }), sources);
});

test('sources: every change of what a build reads gives another hash', (t) => {
  const folder = folderOf(t, FILES);
  const named = folderOf(t, { file: 'one' });
  const hashes = [sourcesOf(folder)?.hash];
  const after = (change: unknown, more?: ComposeBuild): unknown[] => [
    change,
    hashes.push(sourcesOf(folder, more)?.hash),
  ];
  after(write(folder, { 'src/main': 'two' }));
  after(write(folder, { 'package-lock.json': '' }));
  after(write(folder, { 'src/tmp/keep': '', 'src/tmp/log': '' }));
  after(write(folder, { 'Dockerfile.dockerignore': '' }));
  after(chmodSync(join(folder, 'src/main'), 0o755));
  after(mkdirSync(join(folder, 'src/empty')));
  after(symlinkSync('real', join(folder, 'tests')));
  after(write(folder, { 'real/behind-link': '' }));
  after(
    write(folder, {
      Dockerfile: 'FROM base AS app\nARG D=real\nRUN --mount=type=$T,target=/a true\nFROM app',
    }),
  );
  after(write(folder, { mounted: '' }));
  for (const more of [
    { target: 'app' },
    { args: { D: 'src' } },
    { labels: { a: 'b' } },
    { platforms: ['linux/arm64'] },
  ])
    after(undefined, more);
  after(undefined, { additional_contexts: { named } });
  after(write(named, { file: 'two' }), { additional_contexts: { named } });
  t.false(hashes.includes(undefined));
  t.deepEqual([...new Set(hashes)], hashes);
});

test('sources: the bases are the images of the needed stages, with arguments put in', (t) => {
  const dockerfile_inline = `ARG V=1
FROM unused
FROM --platform=$BUILDPLATFORM go:$V AS build
RUN --mount=from=tools,target=/t --mount=from=named,target=/n true
FROM scratch
COPY --from=build /a /a`;
  const more = {
    dockerfile_inline,
    args: { V: '2' },
    additional_contexts: { named: 'docker-image://other' },
  };
  t.deepEqual(
    sourcesOf(folderOf(t, {}), more)?.bases.map(({ Image }) => Image),
    ['go:2', 'other', 'tools'],
  );
});

test('sources: are unknown if the file wants a new build, or only the build can tell what it reads', (t) => {
  const folder = folderOf(t, FILES);
  const texts = [
    'FROM a\nADD https://example.test/a /',
    'FROM a\nADD $URL /',
    'FROM a\nONBUILD COPY . /',
    'FROM a-$TARGETARCH',
    'NONSENSE',
  ];
  const cases: ComposeBuild[] = [
    { no_cache: true },
    { no_cache_filter: ['app'] },
    { target: 'none' },
    { context: 'https://example.test/a.git' },
    { additional_contexts: { a: 'https://example.test/a.git' } },
    ...texts.map((dockerfile_inline) => ({ dockerfile_inline })),
  ];
  for (const more of cases) t.is(sourcesOf(folder, more), undefined, JSON.stringify(more));
});

/** A stack whose `web` is built on the image of `base`, whose `proxy` mounts that image, and whose `db` stands alone. */
class Shop {
  readonly folder: string;
  readonly services: Record<string, BuiltService> = {};
  readonly digests = { local: 'sha256:1', registry: 'sha256:1' };
  #builds = 0;

  constructor(t: ExecutionContext) {
    this.folder = folderOf(t, { base: '', web: '', db: '' });
  }

  /** Returns the builds that ran, and the services whose images have changed. Each build has a new digest. */
  async deploy({
    prefix = '',
    rebuild = [] as string[],
    replaced = [] as string[],
    meanwhile = {} as Files,
  } = {}): Promise<string> {
    const builds = Object.entries({ base: 'scratch', web: 'shop-base', db: 'postgres' }).map(([name, from]) =>
      buildOf(name, { context: this.folder, dockerfile_inline: `FROM ${from}\nCOPY ${name} /` }),
    );
    const Mounts = [{ Type: 'image', Source: 'shop-base', Target: '/base' }];
    const Services = [
      ...builds.map(({ fullName, image }) => ({
        Name: fullName,
        TaskTemplate: { ContainerSpec: { Image: image } },
      })),
      { Name: 'shop_proxy', TaskTemplate: { ContainerSpec: { Image: 'nginx', Mounts } } },
    ];
    const images = new StackImages({ order: planBuilds(builds).order, prefix, rebuild });
    await images.compare(
      { Services },
      {
        ask: async (_line: string, { body }: CallOpts = {}) => this.#answer(body as BuildsRequest) as never,
      },
    );
    images.distrust({ NewContainers: replaced });
    write(this.folder, meanwhile);
    const results = images.unbuilt.map((name) => [name, `${prefix}shop-${name}@${++this.#builds}`] as const);
    const changed = images.built({ Services }, new Map(results)).Services.filter((each) => this.#store(each));
    return `${images.unbuilt.join(' ')} -> ${changed.map(({ Name }) => Name.slice('shop_'.length)).join(' ')}`.trim();
  }

  change(name: string, fields: Partial<BuiltService>): void {
    this.services[name] = { ...(this.services[name] as BuiltService), ...fields };
  }

  #answer({ Bases }: BuildsRequest): BuildsView {
    return {
      Services: this.services,
      Digests: Bases.map(({ Pull }) => this.digests[Pull ? 'registry' : 'local']),
    };
  }

  #store(service: NamedJson): boolean {
    const [Image, Mounts, before] = [imageOf(service), imageMountsOf(service), this.services[service.Name]];
    const Stored = [Image, ...Object.values(Mounts)];
    const Sources = service.Labels?.[SOURCES_LABEL] ?? '';
    this.services[service.Name] = { Image, Mounts, Stored, Sources, IsOfMember: false };
    return Image !== before?.Image || Mounts['/base'] !== before.Mounts['/base'];
  }
}

const ALL = 'base web db -> base web db proxy';

async function deployedShop(t: ExecutionContext): Promise<Shop> {
  const shop = new Shop(t);
  t.is(await shop.deploy(), ALL);
  return shop;
}

test('unchanged sources: nothing is built, also for a user whose images have other names', async (t) => {
  const shop = await deployedShop(t);
  t.is(await shop.deploy(), '->');
  t.is(await shop.deploy({ prefix: 'shoal.internal/shop/' }), '->');
});

test('changed sources: reach the builds and mounts that need them, and no others', async (t) => {
  const shop = await deployedShop(t);
  write(shop.folder, { web: 'two' });
  t.is(await shop.deploy(), 'base web -> web');
  write(shop.folder, { base: 'two' });
  t.is(await shop.deploy(), 'base web -> base web proxy');
  t.is(await shop.deploy({ rebuild: ['base'] }), 'base web -> base web proxy');
  t.is(await shop.deploy(), '->');
});

test("changed sources: a new base image is deployed, and a manager's older copy does not undo that", async (t) => {
  const shop = await deployedShop(t);
  Object.assign(shop.digests, { local: 'sha256:2', registry: 'sha256:2' });
  t.is(await shop.deploy(), 'db -> db');
  shop.digests.local = 'sha256:1';
  t.is(await shop.deploy(), '->');
  Object.assign(shop.digests, { local: '', registry: '' });
  t.is(await shop.deploy(), 'db -> db');
  t.is(await shop.deploy(), 'db -> db');
});

test('unchanged sources: an image that was lost, or set by hand, is built again', async (t) => {
  const shop = await deployedShop(t);
  shop.change('shop_db', { Stored: [] });
  t.is(await shop.deploy(), 'db -> db');
  shop.change('shop_db', { Image: 'other@1', Stored: ['other@1'] });
  t.is(await shop.deploy(), 'db -> db');
});

test("unchanged sources: a member's image does not get other settings from an administrator", async (t) => {
  const shop = await deployedShop(t);
  t.is(await shop.deploy({ replaced: ['shop_db'] }), '->');
  shop.change('shop_db', { IsOfMember: true });
  t.is(await shop.deploy({ replaced: ['shop_db'] }), 'db -> db');
});

test('changed sources: a file that changes during the build is built again, whatever it then has', async (t) => {
  const shop = new Shop(t);
  await shop.deploy({ meanwhile: { db: 'two' } });
  write(shop.folder, { db: '' });
  t.is(await shop.deploy(), 'db -> db');
});

test('--rebuild of a service without a build is refused', (t) => {
  const { problems } = planBuilds([buildOf('web', { dockerfile_inline: '' })], ['wbe']);
  t.deepEqual(problems, [
    { Key: '--rebuild', Message: 'wbe is no service with "build": expected one of web' },
  ]);
});

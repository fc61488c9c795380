import test from 'ava';
import { imageOf } from '#deploy/cli/stack/build/run-builds.ts';
import { ImageChecks } from '#manager/deployments/outdated/checks.ts';
import { dailyImageCheck } from '#manager/deployments/outdated/duty.ts';
import type { ImageTagView } from '#proto/api/releases.ts';
import type { NamedJson } from '#proto/api/stacks.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { BASES_LABEL } from '#proto/types/build-bases.ts';
import { IMAGE_LABEL } from '#proto/types/stacks.ts';
import { StackLab, service } from '../api/stack-lab.ts';

const [OLD, NEW, BUILT] = ['1', '2', '3'].map((digit) => `sha256:${digit.repeat(64)}`) as [
  string,
  string,
  string,
];
const HOUR_MS = 3_600_000;

function running(name: string, image: string, labels = {}): NamedJson {
  return service(name, { container: { Image: image }, Labels: { 'shoal.lifecycle': 'compose', ...labels } });
}

function built(name: string, bases: readonly string[] | null): NamedJson {
  return running(name, `shop-${name}:latest@${BUILT}`, { [BASES_LABEL]: JSON.stringify({ [BUILT]: bases }) });
}

/** A stack, with registries that give OLD for every tag that `answers` lacks. */
class Site implements AsyncDisposable {
  readonly answers = new Map<string, string | ShoalError>();
  readonly onManagers = new Map<string, string>();
  readonly requests: string[] = [];
  readonly lab: StackLab;
  nowMs = 0;
  readonly clock = { monotonicMs: () => this.nowMs, wallMs: () => this.nowMs, timer: () => () => undefined };
  readonly checks: ImageChecks;

  constructor(lab: StackLab) {
    this.lab = lab;
    this.checks = new ImageChecks({
      store: lab.store,
      clock: this.clock,
      builtTags: async (tag) => [this.onManagers.get(tag) ?? []].flat().map((digest) => ({ digest })),
      currentDigest: async (tag, auth) => {
        this.requests.push([tag, auth?.password ?? []].flat().join(' '));
        const answer = this.answers.get(auth?.password ?? '') ?? this.answers.get(tag) ?? OLD;
        if (typeof answer === 'string') return answer;
        throw answer;
      },
    });
    Object.assign(lab.api.manager, { imageChecks: this.checks });
  }

  static async of(Services: NamedJson[], more = {}): Promise<Site> {
    const site = new Site(await StackLab.open());
    for (const image of Services.map(imageOf))
      site.lab.api.images.known.set(image, image.replace(/^.*@/, ''));
    await site.lab.deploy({ Services, ...more });
    return site;
  }

  async check(RegistryAuth = {}): Promise<ImageTagView[]> {
    this.requests.length = 0;
    return (await this.lab.api.call('POST', '/shoal/images/check', { RegistryAuth })).body as ImageTagView[];
  }

  async states(): Promise<string[]> {
    return (await this.check()).map(({ Service, Tag, State }) => `${Service} ${Tag} ${State}`);
  }

  async turnDailyCheckOn(): Promise<void> {
    const { Version, Spec } = (await this.lab.api.call('GET', '/swarm')).body as {
      Version: { Index: number };
      Spec: object;
    };
    const spec = { ...Spec, Labels: { 'shoal.image-check': 'daily' } };
    await this.lab.api.call('POST', `/swarm/update?version=${Version.Index}`, spec);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.lab[Symbol.asyncDispose]();
  }
}

test('outdated: each tag is asked for once, and one command updates the services of a stack', async (t) => {
  await using site = await Site.of([
    running('cache', `redis:8@${OLD}`),
    running('db', `postgres:17@${OLD}`),
    running('fixed', `postgres:17@${OLD}`, { [IMAGE_LABEL]: `postgres:17@${OLD}` }),
    built('web', [`node:26@${OLD}`, `docker.io/library/postgres:17@${OLD}`]),
  ]);
  site.answers.set('postgres:17', NEW);
  t.deepEqual(await site.states(), [
    'shop_cache redis:8 current',
    'shop_db postgres:17 outdated',
    'shop_web node:26 current',
    'shop_web postgres:17 outdated',
  ]);
  t.deepEqual(site.requests.toSorted(), ['node:26', 'postgres:17', 'redis:8']);
  t.is((await site.check())[1]?.Next, 'shoal deploy --only db,web --pull always --pull-bases');
});

test('outdated: a tag of a manager hides that of the registry, and unrecorded bases are unknown', async (t) => {
  await using site = await Site.of([
    built('api', null),
    running('old', `shop-old:latest@${BUILT}`),
    built('web', [`base:1@${OLD}`]),
  ]);
  site.onManagers.set('base:1', NEW).set('shop-old:latest', BUILT);
  t.like(await site.check(), [
    { State: 'unknown' },
    { State: 'unknown' },
    { State: 'outdated', Next: 'shoal deploy --only web' },
  ]);
  t.deepEqual(site.requests, []);
});

test('outdated: a promoted stack is updated through its source', async (t) => {
  await using site = await Site.of([built('web', [`node:26@${NEW}`])], { ImagesFrom: 'staging/shop' });
  t.regex((await site.check())[0]?.Next ?? '', /^shoal deploy --images-from staging\/shop /);
});

test('outdated: a refused login gives way to that of the service', async (t) => {
  const RegistryAuth = { shop_web: { username: 'ci', password: 'stored' } };
  await using site = await Site.of([running('web', `registry.test/web:1@${OLD}`)], { RegistryAuth });
  site.answers.set('given', new ShoalError('UNAUTHENTICATED', 'unauthorized'));
  t.like(await site.check({ 'registry.test/web:1': { username: 'ann', password: 'given' } }), [
    { State: 'current' },
  ]);
  t.deepEqual(site.requests, ['registry.test/web:1 given', 'registry.test/web:1 stored']);
});

const MANY = Array.from({ length: 12 }, (_, at) => `registry.test/app:${at}`);

function siteOfMany(): Promise<Site> {
  return Site.of([
    built(
      'web',
      [...MANY, 'other.test/app:1'].map((tag) => `${tag}@${OLD}`),
    ),
  ]);
}

test('outdated: after 429 the registry gets no request for a pause that doubles, and its tags are unknown', async (t) => {
  await using site = await siteOfMany();
  for (const tag of MANY) site.answers.set(tag, new ShoalError('RESOURCE_EXHAUSTED', 'toomanyrequests'));
  const counts = [];
  for (const minute of [0, 4, 6, 15, 17]) {
    site.nowMs = minute * 60_000;
    const states = (await site.check()).map(({ State }) => State);
    t.deepEqual(states, [...MANY.map(() => 'unknown'), 'current']);
    counts.push(site.requests.filter((tag) => MANY.includes(tag)).length);
  }
  t.deepEqual(counts, [4, 0, 4, 0, 4]);
});

test('outdated: an unreachable registry makes its tags unknown, also those that were current', async (t) => {
  await using site = await siteOfMany();
  await site.check();
  for (const tag of MANY) site.answers.set(tag, new ShoalError('UNAVAILABLE', 'connection refused'));
  const tags = await site.check();
  t.deepEqual(
    new Set(tags.slice(0, -1).map(({ State, Reason }) => `${State}: ${Reason}`)),
    new Set(['unknown: registry.test is unreachable: connection refused']),
  );
  t.is(site.requests.length, 5);
});

test('daily check: asks nothing until it is on, then once a day, and hourly after a failure', async (t) => {
  await using site = await Site.of([
    running('db', `postgres:17@${OLD}`),
    running('web', `registry.test/web:1@${OLD}`),
  ]);
  const modules = { store: site.lab.store, clock: site.clock, imageChecks: site.checks };
  const duty = dailyImageCheck(modules, new AbortController().signal);
  const requestsAt = async (hour: number): Promise<string[]> => {
    site.nowMs = hour * HOUR_MS;
    await duty.iterate();
    return site.requests.splice(0).sort();
  };
  t.deepEqual(await requestsAt(0), []);
  await site.turnDailyCheckOn();
  site.answers.set('registry.test/web:1', new ShoalError('UNAVAILABLE', 'connection refused'));
  t.deepEqual(await requestsAt(1), ['postgres:17', 'registry.test/web:1']);
  site.answers.clear();
  t.deepEqual(
    [await requestsAt(1.5), await requestsAt(2), await requestsAt(24)],
    [[], ['registry.test/web:1'], []],
  );
  t.deepEqual(await requestsAt(25), ['postgres:17', 'registry.test/web:1']);
});

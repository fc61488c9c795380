import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { HOST_PLATFORM } from '#proto/image/platform.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { tarOf } from '../../../integration/agent/core/image/support.ts';
import type { Query } from '../description.ts';
import { checkFilters, type Effect, effect, LONG_AGO, MIB } from './effect.ts';
import type { EffectLab } from './lab.ts';

/** Makes an image with one empty file of its name. */
async function importImage(lab: EffectLab, repo: string, query: Query = {}): Promise<void> {
  await lab.send({
    line: 'POST /images/create',
    query: { fromSrc: '-', repo, ...query },
    body: tarOf({ name: repo.replaceAll('/', '-') }),
  });
}

/** Builds with the classic builder, and returns its messages. */
async function build(lab: EffectLab, dockerfile: string, query: Query = {}): Promise<string> {
  const body = tarOf(
    { name: 'Dockerfile', content: dockerfile },
    { name: 'second', content: 'FROM box\nLABEL file=second' },
  );
  return (await lab.send({ line: 'POST /build', query, body })).text;
}

interface Summary {
  readonly Id: string;
  readonly RepoTags: readonly string[];
  readonly SharedSize: number;
}

const list = effect(
  'images: are imported, tagged and listed',
  {
    'POST /images/create': '?{fromSrc,repo,tag,message,changes} body',
    'POST /images/{name}/tag': '?repo ?tag',
    'GET /images/json': '?{all,shared-size} ?filters.{before,since,until,label,reference,dangling}',
  },
  async (t, lab) => {
    await importImage(lab, 'list/a', { tag: '1', message: 'first', changes: 'LABEL list=a' });
    t.like(await lab.get('/images/list/a:1/json'), { Comment: 'first', Config: { Labels: { list: 'a' } } });
    await build(lab, 'FROM list/a:1\nLABEL list=step\nLABEL list=b', { t: 'list/b:1' });
    await lab.post('/images/list/b:1/tag', undefined, { repo: 'second', tag: '2' });
    const listed = (filters: object, query: Query = {}) =>
      lab.get<Summary[]>('/images/json', { filters: { label: ['list'], ...filters }, ...query });
    await checkFilters(t, async (filters) => (await listed(filters)).flatMap(({ RepoTags }) => RepoTags), {
      ...{
        before: ['list/b:1', 'list/a:1'],
        since: ['list/a:1', 'list/b:1 second:2'],
        until: [LONG_AGO, ''],
      },
      ...{
        label: ['list=a', 'list/a:1'],
        reference: ['list/*', 'list/a:1 list/b:1'],
        dangling: ['true', ''],
      },
    });
    t.deepEqual([(await listed({})).length, (await listed({}, { all: 1 })).length], [2, 3]);
    t.like(await listed({}), [{ SharedSize: -1 }]);
    t.like(await listed({}, { 'shared-size': 1 }), [{ SharedSize: 0 }]);
  },
);

const removal = effect(
  'images: force, noprune and filters decide which ones are removed',
  {
    'DELETE /images/{name}': '?force ?noprune',
    'POST /images/prune': '?filters.{dangling,until,label,label!}',
  },
  async (t, lab) => {
    const labelled = (label: string) =>
      lab.get<Summary[]>('/images/json', { all: 1, filters: { label: [label] } });
    await build(lab, 'FROM box\nLABEL removal=step\nLABEL removal=last', { t: ['one', 'two'] });
    const path = `/images/${(await lab.get<Summary>('/images/one/json')).Id}`;
    await t.throwsAsync(lab.delete(path), { message: /must be forced/ });
    await lab.delete(path, { force: 1, noprune: 1 });
    t.is((await labelled('removal')).length, 1);
    for (const name of ['a', 'b', 'c'])
      await importImage(lab, `prune-${name}`, { changes: `LABEL prune=${name}` });
    const prune = async (filters: object): Promise<string[]> => {
      const all = { dangling: ['false'], label: ['prune'], ...filters };
      await lab.post('/images/prune', undefined, { filters: all });
      return (await labelled('prune')).flatMap(({ RepoTags }) =>
        RepoTags.join().replace(/prune-(.).*/, '$1'),
      );
    };
    await checkFilters(t, prune, {
      ...{ dangling: ['true', 'a b c'], until: [LONG_AGO, 'a b c'] },
      ...{ label: ['prune=a', 'b c'], 'label!': ['prune=b', 'b'] },
    });
  },
);

const archives = effect(
  'images: are saved by their names and loaded again',
  { 'GET /images/get': '?names', 'POST /images/load': 'body ?quiet' },
  async (t, lab) => {
    const names = ['saved-a', 'saved-b'];
    for (const name of names) await importImage(lab, name);
    const { bytes: body } = await lab.send({ line: 'GET /images/get', query: { names } });
    for (const quiet of [0, 1]) {
      for (const name of names) await lab.delete(`/images/${name}`);
      const { text } = await lab.send({ line: 'POST /images/load', query: { quiet }, body });
      t.regex(text, /Loaded image: saved-a.*Loaded image: saved-b/s);
      t.is(text.includes('Loading layer'), quiet === 0);
    }
  },
);

const registry = effect(
  'registries: get the credentials of a request',
  {
    'POST /auth': 'username password serveraddress',
    'POST /images/create': '?fromImage header:X-Registry-Auth',
    'POST /images/{name}/push': '?tag header:X-Registry-Auth',
    'POST /build': '?pull header:X-Registry-Config',
  },
  async (t, lab) => {
    const name = `${lab.registry}/private`;
    await lab.post('/images/box/tag', undefined, { repo: name, tag: '1' });
    const login = (username: string) => ({ username, password: 'pw', serveraddress: lab.registry });
    const headers = (user: string) => ({ 'X-Registry-Auth': btoa(JSON.stringify(login(user))) });
    const buildAs = (user: string, pull: number) => ({
      ...{
        line: 'POST /build',
        query: { pull },
        body: tarOf({ name: 'Dockerfile', content: `FROM ${name}:1` }),
      },
      headers: { 'X-Registry-Config': btoa(JSON.stringify({ [lab.registry]: login(user) })) },
    });
    for (const call of [
      { line: 'POST /auth', body: login('auth') },
      { line: 'POST /images/create', query: { fromImage: name, tag: '1' }, headers: headers('pull') },
      { line: `POST /images/${name}/push`, query: { tag: '2' }, headers: headers('missing-tag') },
      { line: `POST /images/${name}/push`, query: { tag: '1' }, headers: headers('push') },
      buildAs('local-build', 0),
      buildAs('build', 1),
    ])
      await lab.send(call).catch(() => undefined);
    t.deepEqual([...lab.logins], ['auth:pw', 'pull:pw', 'push:pw', 'build:pw']);
    await lab.delete(`/images/${name}:1`);
  },
);

const IMAGE_CONFIG = {
  ...{
    User: '12',
    Env: ['A=a', 'PATH=/bin'],
    Cmd: ['a'],
    Entrypoint: ['b'],
    WorkingDir: '/data',
    Shell: ['c'],
  },
  ...{ ExposedPorts: { '80/tcp': {} }, Volumes: { '/v': {} }, Labels: { a: 'b' }, OnBuild: ['RUN a'] },
  ...{ StopSignal: 'USR1', StopTimeout: 3, ArgsEscaped: true },
};
const HEALTHCHECK = {
  Test: ['CMD', 'a'],
  Interval: 1e9,
  Timeout: 2e9,
  StartPeriod: 3e9,
  StartInterval: 4e9,
  Retries: 5,
};

const commit = effect(
  'commit: the image has the settings of the request',
  {
    'POST /commit': `?{container,repo,tag,comment,author,changes} ${Object.keys(IMAGE_CONFIG).join(' ')} Healthcheck.*`,
  },
  async (t, lab) => {
    const query = {
      container: await lab.start(),
      repo: 'committed',
      tag: '1',
      comment: 'why',
      author: 'who',
    };
    await lab.post(
      '/commit',
      { ...IMAGE_CONFIG, Healthcheck: HEALTHCHECK },
      { ...query, changes: 'LABEL c=d' },
    );
    // An inspection shows only a part of an image's configuration.
    const { text } = await lab.send({ line: 'GET /images/committed:1/get' });
    const [json = ''] = /\{[^\0]*"diff_ids"[^\0]*\}/.exec(text) ?? [];
    const config = { ...IMAGE_CONFIG, Healthcheck: HEALTHCHECK, Labels: { a: 'b', c: 'd' } };
    t.like(JSON.parse(json), { author: 'who', config });
    t.like(await lab.get('/images/committed:1/json'), { Comment: 'why' });
  },
);

/** Commits a container, and returns whether its control group was seen frozen meanwhile. */
async function freezesAtCommit(lab: EffectLab, container: string, pause: number): Promise<boolean> {
  const group = lab.runtimeConfig(container).linux.cgroupsPath;
  const version2 = join('/sys/fs/cgroup', group, 'cgroup.freeze');
  const file = existsSync(version2)
    ? version2
    : join('/sys/fs/cgroup/freezer', group, 'freezer.self_freezing');
  const committed = lab.post('/commit', undefined, { container, pause }).then(() => true);
  const states = new Set<string>();
  while (!(await Promise.race([committed, setImmediate(false)])))
    states.add(readFileSync(file, 'utf8').trim());
  return states.has('1');
}

const commitPause = effect(
  'commit: freezes the container unless pause is off',
  { 'POST /commit': '?pause' },
  async (t, lab) => {
    const container = await lab.start();
    t.false(await freezesAtCommit(lab, container, 0));
    await waitFor('the container is seen frozen', () => freezesAtCommit(lab, container, 1));
  },
);

const cacheFrom = effect(
  'build: only the images of cachefrom serve as its cache',
  { 'POST /build': '?cachefrom' },
  async (t, lab) => {
    const dockerfile = 'FROM box\nLABEL cached=yes';
    await build(lab, dockerfile, { t: 'cache' });
    t.regex(await build(lab, dockerfile, { cachefrom: '["cache"]' }), /Using cache/);
    t.notRegex(await build(lab, dockerfile, { cachefrom: '["box"]' }), /Using cache/);
  },
);

const buildOptions = effect(
  'build: options choose the file, the stage, arguments, labels, names, the cache and the output',
  { 'POST /build': 'body ?{dockerfile,t,q,nocache,buildargs,labels,target,platform,version=1}' },
  async (t, lab) => {
    const stages = 'FROM box AS first\nARG A\nLABEL a=$A\nFROM box\nLABEL a=last';
    const query = {
      t: 'built',
      target: 'first',
      buildargs: { A: 'arg' },
      labels: { b: 'label' },
      version: 1,
    };
    await build(lab, stages, query);
    t.like(await lab.get('/images/built/json'), { Config: { Labels: { a: 'arg', b: 'label' } } });
    t.regex(await build(lab, stages, query), /Using cache/);
    t.notRegex(await build(lab, stages, { ...query, nocache: 1 }), /Using cache/);
    t.regex(
      await build(lab, stages, { t: 'built', dockerfile: 'second', q: 1 }),
      /^\{"stream":"sha256:\w+\\n"\}\s*$/,
    );
    t.like(await lab.get('/images/built/json'), { Config: { Labels: { file: 'second' } } });
    const architecture = HOST_PLATFORM.architecture === 'arm64' ? 'amd64' : 'arm64';
    await build(lab, 'FROM scratch\nCOPY second /', {
      t: 'built',
      platform: `linux/${architecture}`,
    });
    t.like(await lab.get('/images/built/json'), { Architecture: architecture });
  },
);

const buildContainers = effect(
  'build: the containers of steps have the requested settings, and are kept or removed',
  {
    'POST /build':
      '?{memory,memswap,cpushares,cpuperiod,cpuquota,cpusetcpus,cpusetmems,cgroupparent,shmsize,ulimits,extrahosts,networkmode,rm,forcerm}',
  },
  async (t, lab) => {
    const containers = () => lab.get<{ Id: string }[]>('/containers/json', { all: 1 });
    await build(lab, 'FROM box\nRUN false', { forcerm: 1 });
    t.deepEqual(await containers(), []);
    const CgroupParent = `/${lab.daemon.controlGroup}/steps`;
    await build(lab, 'FROM box\nRUN true', {
      ...{
        memory: 64 * MIB,
        memswap: 128 * MIB,
        shmsize: MIB,
        cgroupparent: CgroupParent,
        rm: 0,
        nocache: 1,
      },
      ...{ cpushares: 512, cpuperiod: 50_000, cpuquota: 20_000, cpusetcpus: '0', cpusetmems: '0' },
      ...{
        ulimits: '[{"Name":"nofile","Soft":100,"Hard":200}]',
        extrahosts: 'db:192.0.2.1',
        networkmode: 'none',
      },
    });
    const { Id } = await waitFor('the container is kept', async () => (await containers())[0]);
    const HostConfig = {
      ...{ Memory: 64 * MIB, MemorySwap: 128 * MIB, ShmSize: MIB, CgroupParent },
      ...{ CpuShares: 512, CpuPeriod: 50_000, CpuQuota: 20_000, CpusetCpus: '0', CpusetMems: '0' },
      ...{
        Ulimits: [{ Name: 'nofile', Soft: 100, Hard: 200 }],
        ExtraHosts: ['db:192.0.2.1'],
        NetworkMode: 'none',
      },
    };
    t.like(await lab.get(`/containers/${Id}/json`), { HostConfig });
    await lab.delete(`/containers/${Id}`);
  },
);

export const IMAGES: readonly Effect[] = [
  list,
  removal,
  archives,
  registry,
  commit,
  commitPause,
  cacheFrom,
  buildOptions,
  buildContainers,
];

import { execFileSync } from 'node:child_process';
import test, { type ExecutionContext } from 'ava';
import { loadImages } from '#agent/core/image/archives/load.ts';
import { singleChunk } from '#agent/core/image/blobs.ts';
import { type Descriptor, MEDIA_TYPES } from '#agent/core/image/oci.ts';
import { noProgress } from '#agent/core/image/progress.ts';
import { pruneImages } from '#agent/core/image/prune.ts';
import { HOST_PLATFORM } from '#proto/image/platform.ts';
import { parseReference } from '#proto/image/reference.ts';
import { type Item, makeImage, openStore, sha256, tarOf } from '../core/image/support.ts';
import { startRegistry } from '../core/registry/registry-process.ts';
import { type Api, messages, openApi } from './image-api.ts';

/* The parameters `platform` and `manifests` of the routes below /images. */

const HOST = HOST_PLATFORM.architecture;
const ALL = [HOST, 's390x', 'riscv64'];
const CREATED = '2020-02-03T04:05:00Z';

function platforms(architectures: readonly string[], name = 'platform'): string {
  return architectures
    .map((architecture) => `${name}=${JSON.stringify({ os: 'linux', architecture })}`)
    .join('&');
}

/** Returns an archive with the name `multi` for an index of all platforms. `manifest.json` has the first of them. */
function archiveOfAll(schemaVersion = 2): Buffer {
  const files: Item[] = [];
  const pathOf = ({ digest }: Descriptor): string => `blobs/${digest.replace(':', '/')}`;
  const add = (mediaType: string, value: object): Descriptor => {
    const content = Buffer.isBuffer(value) ? value : Buffer.from(JSON.stringify(value));
    const descriptor = { mediaType, digest: sha256(content), size: content.length };
    files.push({ name: pathOf(descriptor), content });
    return descriptor;
  };
  const images = ALL.map((architecture) => {
    const platform = { os: 'linux', architecture };
    const layer = add(MEDIA_TYPES.ociLayer, tarOf({ name: 'program', content: architecture }));
    const rest = {
      created: CREATED,
      rootfs: { diff_ids: [layer.digest] },
      history: [{ created_by: architecture }],
    };
    const config = add(MEDIA_TYPES.ociConfig, { ...platform, ...rest });
    const manifest = {
      ...add(MEDIA_TYPES.ociManifest, { schemaVersion, config, layers: [layer] }),
      platform,
    };
    return {
      manifest,
      legacy: { Config: pathOf(config), RepoTags: ['multi:latest'], Layers: [pathOf(layer)] },
    };
  });
  const index = add(MEDIA_TYPES.ociIndex, {
    schemaVersion: 2,
    manifests: images.map(({ manifest }) => manifest),
  });
  const annotations = { 'io.containerd.image.name': 'docker.io/library/multi:latest' };
  return tarOf(
    ...files,
    {
      name: 'index.json',
      content: JSON.stringify({ schemaVersion: 2, manifests: [{ ...index, annotations }] }),
    },
    { name: 'manifest.json', content: JSON.stringify([images[0]?.legacy]) },
    { name: 'oci-layout', content: '{"imageLayoutVersion":"1.0.0"}' },
  );
}

async function openWithAll(t: ExecutionContext): Promise<Api> {
  const api = await openApi(t);
  const loaded = await api.ask('POST', `/images/load?${platforms(ALL)}`, { body: archiveOfAll() });
  t.deepEqual(messages(loaded), [{ stream: 'Loaded image: multi:latest\n' }]);
  return api;
}

async function get<T = Record<string, unknown>>(api: Api, target: string): Promise<T> {
  return JSON.parse((await api.ask('GET', target)).text) as T;
}

interface Listed {
  readonly Size: number;
  readonly Manifests: readonly {
    readonly Available: boolean;
    readonly Size: { readonly Content: number; readonly Total: number };
    readonly ImageData: { readonly Platform: { readonly architecture: string } };
  }[];
}

async function available(api: Api): Promise<string[]> {
  const { Manifests } = await get<Listed>(api, '/images/multi/json?manifests=1');
  return Manifests.filter(({ Available }) => Available).map(
    ({ ImageData }) => ImageData.Platform.architecture,
  );
}

test('list: manifests give the platforms, sizes and containers of an image, only on request', async (t) => {
  const api = await openWithAll(t);
  api.store.hold(api.store.resolve('multi'), 'container-1');
  const multi = 'filters={"reference":["multi"]}';
  const [listed] = await get<Listed[]>(api, `/images/json?manifests=1&${multi}`);
  t.like(listed, { Descriptor: { mediaType: MEDIA_TYPES.ociIndex } });
  t.like(listed?.Manifests[0], {
    Kind: 'image',
    ImageData: { Size: { Unpacked: HOST.length }, Containers: ['container-1'] },
  });
  const sizes = listed?.Manifests.map(({ Size }) => Size) ?? [];
  t.deepEqual(
    sizes.map(({ Content, Total }) => Total - Content),
    ALL.map(({ length }) => length),
  );
  t.is(
    listed?.Size,
    sizes.reduce((sum, { Total }) => sum + Total, 0),
  );
  const fields = async (target: string): Promise<string[]> =>
    Object.keys((await get<object[]>(api, target))[0] ?? {}).filter((name) =>
      /Manifests|Descriptor/.test(name),
    );
  t.deepEqual(await fields('/v1.46/images/json?manifests=1'), []);
  t.deepEqual(await fields('/v1.47/images/json?manifests=1'), ['Manifests']);
  t.deepEqual(await fields('/v1.54/images/json'), []);
  t.deepEqual(await fields('/v1.54/images/json?identity=1'), ['Descriptor', 'Manifests']);
});

test('inspect and history: show the image of the platform, or 404', async (t) => {
  const api = await openWithAll(t);
  t.like(await get(api, '/images/multi/json'), { Architecture: HOST });
  t.like(await get(api, `/images/multi/json?${platforms(['s390x'])}`), {
    Architecture: 's390x',
    RepoTags: ['multi:latest'],
  });
  t.like(await get(api, `/images/multi/history?${platforms(['s390x'])}`), [{ CreatedBy: 's390x', Size: 5 }]);
  for (const route of ['json', 'history', 'get']) {
    const { status, text } = await api.ask('GET', `/images/busybox/${route}?${platforms(['s390x'])}`);
    t.is(status, 404);
    t.regex(
      text,
      /busybox(:latest)? was found but its platform \(linux\/\w+\) does not match .* \(linux\/s390x\)/,
    );
  }
  for (const wrong of ['platform={"os":"linux"}', 'platform={', `manifests=1&${platforms([HOST])}`])
    t.is((await api.ask('GET', `/images/multi/json?${wrong}`)).status, 400, wrong);
});

test('remove: deletes only the image of the platform, and the name with the last one', async (t) => {
  const api = await openWithAll(t);
  const remove = async (name: string, architecture: string, more = ''): Promise<number> =>
    (await api.ask('DELETE', `/images/${name}?${platforms([architecture], 'platforms')}${more}`)).status;
  t.is(await remove('busybox', 's390x', '&force=1'), 404);
  t.is(await remove(api.store.resolve('multi'), 's390x', '&force=1'), 404);
  t.is(api.store.find('busybox').id, api.base.id);
  t.is(await remove('multi', 'riscv64'), 200);
  t.deepEqual(await available(api), [HOST, 's390x']);
  const { id } = api.store.find('multi');
  api.store.hold(id, 'container-1');
  t.is(await remove('multi', HOST, '&force=1'), 409);
  await api.store.release(id, 'container-1');
  await api.ask('POST', '/images/multi/tag?repo=second');
  t.is(await remove('multi', HOST), 409);
  t.is(await remove('multi', HOST, '&force=1'), 200);
  t.deepEqual(await available(api), ['s390x']);
  t.like(await get(api, '/images/second/json'), { Architecture: 's390x', Size: 5 });
  t.false(api.store.blobs.has(id));
  t.is(await remove('multi', 's390x'), 200);
  t.is((await api.ask('GET', '/images/multi/json')).status, 404);
});

test('save and load: transfer the images of the platforms, dated by their creation', async (t) => {
  const api = await openWithAll(t);
  const save = async (target: string): Promise<Buffer> =>
    Buffer.from((await api.ask('GET', target)).text, 'latin1');
  const one = await save(`/images/multi/get?${platforms(['s390x'])}`);
  const two = await save(`/images/get?names=multi&${platforms(['s390x', 'riscv64'])}`);
  t.regex(
    execFileSync('tar', ['--utc', '-tv'], { input: one }).toString(),
    /2020-02-03 04:05 blobs\/sha256\/\w+/,
  );
  t.is((await api.ask('GET', `/v1.51/images/multi/get?${platforms(ALL)}`)).status, 400);
  const load = async (body: Buffer, wanted: readonly string[]): Promise<unknown> =>
    messages(await api.ask('POST', `/images/load?${platforms(wanted)}`, { body }))[0]?.['error'] ??
    available(api);
  t.deepEqual(await load(one, []), ['s390x']);
  t.deepEqual(await load(two, ALL), ['s390x', 'riscv64']);
  t.deepEqual(await load(two, ['riscv64']), ['riscv64']);
  t.deepEqual(await load(archiveOfAll(), []), [HOST]);
  t.is(await load(one, [HOST]), `archive contains no image for linux/${HOST}`);
});

test('load: an archive with malformed OCI manifests is read by its manifest.json', async (t) => {
  const store = await openStore(t);
  await loadImages(store, singleChunk(archiveOfAll(0)), { progress: noProgress });
  t.is(store.find('multi').config.architecture, HOST);
});

test('push: sends the image of the platform without the index', async (t) => {
  const api = await openWithAll(t);
  const name = `${(await startRegistry(t)).host}/multi`;
  await api.ask('POST', `/images/multi/tag?repo=${name}`);
  const pushed = async (wanted: readonly string[]): Promise<string> => {
    await api.ask('POST', `/images/${name}/push?tag=latest&${platforms(wanted)}`);
    return (await api.images.registries.resolve(parseReference(`${name}:latest`))).root.descriptor.digest;
  };
  const { target, entries = [] } = api.store.table.name(`${name}:latest`) ?? {};
  t.is((await api.ask('POST', `/images/${name}/push?${platforms(['mips'])}`)).status, 404);
  t.is<unknown, unknown>(await pushed(['s390x']), entries[1]?.descriptor.digest);
  t.is<unknown, unknown>(await pushed([]), target?.digest);
});

test('import: the image gets the platform; other systems and malformed platforms are refused', async (t) => {
  const api = await openApi(t);
  const target = '/images/create?fromSrc=-&repo=made&platform=';
  await api.ask('POST', `${target}linux/sparc64`, { body: Buffer.alloc(0) });
  t.like(await get(api, '/images/made/json'), { Os: 'linux', Architecture: 'sparc64' });
  const cases = [
    ['/', /is an invalid OS component/],
    ['macos', /operating system is not supported/],
    ['nintendo64', /unknown operating system or architecture/],
  ] as const;
  for (const [platform, message] of cases) {
    const { status, text } = await api.ask('POST', target + platform, { body: tarOf() });
    t.is(status, 400);
    t.regex(text, message);
  }
});

test('prune of all images: a used image keeps the tags that its containers name, else its last tag', async (t) => {
  const store = await openStore(t, undefined, { imageNameOf: (container) => container });
  for (const [repository, container] of [
    ['one', 'abc123'],
    ['two', 'two:b'],
  ] as const) {
    const image = await makeImage(store, { files: [{ name: repository }] });
    for (const tag of ['c', 'a', 'b']) await store.setName(parseReference(`${repository}:${tag}`), { image });
    store.hold(image.id, container);
  }
  const { removals } = await pruneImages(store, new Map([['dangling', ['false']]]));
  t.deepEqual(
    removals,
    ['one:a', 'one:b', 'two:a', 'two:c'].map((Untagged) => ({ Untagged })),
  );
});

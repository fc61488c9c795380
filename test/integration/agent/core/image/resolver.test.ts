import test, { type ExecutionContext } from 'ava';
import type { ImageStore } from '#agent/core/image/image-store.ts';
import { Images } from '#agent/core/image/images.ts';
import { Registries } from '#agent/core/registry/registries.ts';
import { systemClock } from '#proto/base/clock.ts';
import { parseReference } from '#proto/image/reference.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { ScriptedRegistry } from '../registry/scripted-registry.ts';
import { ContentCluster, type ContentNode } from './content-cluster.ts';
import { makeImage, openStore } from './support.ts';

/** Two managers, two workers and an empty registry. The clock is that of `m1`. */
async function openCluster(t: ExecutionContext) {
  const [cluster, clock, registry] = [
    new ContentCluster(),
    new VirtualClock(),
    await ScriptedRegistry.start(t),
  ];
  const m1 = await cluster.add(t, 'm1', { storeClock: clock });
  const m2 = await cluster.add(t, 'm2');
  const w1 = await cluster.add(t, 'w1', { isWorker: true });
  const w2 = await cluster.add(t, 'w2', { isWorker: true });
  const name = `${registry.host}/app:1`;
  const build = async ({ store }: { store: ImageStore }, content: string): Promise<string> =>
    (await makeImage(store, { files: [{ name: 'v', content }], name })).manifest.digest;
  const publish = async (content: string): Promise<string> => {
    const store = await openStore(t);
    const digest = await build({ store }, content);
    registry.serve(store, store.find(name));
    return digest;
  };
  /** Returns the warnings of a pull. */
  const pull = async ({ images }: Pick<ContentNode, 'images'>): Promise<string> => {
    const lines: string[] = [];
    await images.pull(parseReference(name), { progress: ({ status }) => void lines.push(status) });
    return lines.filter((line) => line.startsWith('WARNING: ')).join('\n');
  };
  /** Resolves when the registry has got another request for a manifest. */
  const asked = (before = registry.asked.length): Promise<unknown> =>
    waitFor('the registry is asked', () => registry.asked.length > before);
  return { cluster, clock, registry, m1, m2, w1, w2, name, build, publish, pull, asked };
}

test.serial('the tag of a worker never beats a registry that has the name', async (t) => {
  const { registry, m1, m2, w1, w2, name, build, publish, pull } = await openCluster(t);
  const published = await publish('published');
  await build(w1, 'other');
  t.like(await m1.images.resolve(name), { digest: published, warning: undefined });

  for (const failure of [429, 500, 503]) {
    registry.failure = failure;
    await t.throwsAsync(m1.images.resolve(name), { message: /of worker host-w1 \(w1\) is not used/ });
  }
  registry.failure = 401;
  await t.throwsAsync(m1.images.resolve(name, { username: 'me', password: 'old' }), { message: /not used/ });

  registry.failure = undefined;
  await w2.images.ensure(name);
  t.is(w2.images.resolveLocal(name)?.digest, published);
  await pull(m2);
  registry.failure = 'dropping';
  t.is((await m1.images.resolve(name)).digest, published, 'an earlier pull shows that it has the name');
});

test.serial('a digest that another manager has is resolved without the registry', async (t) => {
  const { registry, m1, m2, name, build } = await openCluster(t);
  const digest = await build(m2, '1');
  const asked = registry.asked.length;
  t.is((await m1.images.resolve(`${name}@${digest}`)).digest, digest);
  t.is(registry.asked.length, asked);
});

test.serial('the volumes of an image are read from a node or its registry, without the layers', async (t) => {
  const { registry, m1, w1, name } = await openCluster(t);
  const declaring = (store: ImageStore, path: string): ReturnType<typeof makeImage> =>
    makeImage(store, { files: [{ name: 'v' }], name, run: { Volumes: { [path]: {} } } });
  const built = await declaring(w1.store, '/built');
  t.deepEqual(await m1.images.volumesOf(`${name}@${built.manifest.digest}`), ['/built']);
  t.is(registry.asked.length, 0);
  const store = await openStore(t);
  const published = await declaring(store, '/published');
  registry.serve(store, published);
  t.deepEqual(await m1.images.volumesOf(`${name}@${published.manifest.digest}`), ['/published']);
  t.deepEqual(m1.store.table.images(), []);
});

test.serial('a tag that only a worker has is used with a warning that names the worker', async (t) => {
  const { cluster, registry, m1, m2, w1, w2, name, build, pull } = await openCluster(t);
  const first = await build(w1, '1');
  for (const failure of [401, 403, 404, 'dropping'] as const) {
    registry.failure = failure;
    const { digest, warning = '' } = await m1.images.resolve(name);
    t.is(digest, first);
    t.regex(warning, /taken from worker host-w1 \(w1\)/);
  }
  t.regex((await m1.images.workerWarning(name, first)) ?? '', /worker host-w1/);
  await t.throwsAsync(w2.images.ensure(name), { message: /worker host-w1 .*service update --force/ });
  t.regex(await pull(m2), /worker host-w1/);

  const second = await build(w1, '2');
  t.is((await m2.images.resolve(name)).digest, second, 'the copy on a manager is not its own tag');
  cluster.allowsWorkerImages = false;
  const refused = { message: /worker host-w1 .*takes no tags from workers/ };
  t.like(await t.throwsAsync(m2.images.resolve(name), refused), { subcode: 'worker-tag' });
  await t.throwsAsync(pull(w2), refused);
  cluster.nodes.delete('w1');
  await t.throwsAsync(m1.images.resolve(name), refused);
  await m2.store.tag(name, parseReference(name));
  t.like(await m1.images.resolve(name), { digest: first, warning: undefined });
});

test.serial('a slow registry decides the image, although a worker has the tag', async (t) => {
  const { cluster, clock, registry, m1, w1, name, build, publish, asked } = await openCluster(t);
  cluster.allowsWorkerImages = false;
  const published = await publish('published');
  await build(w1, 'other');
  const { promise, resolve } = Promise.withResolvers<void>();
  registry.held = promise;
  const lookup = m1.images.resolve(name);
  await asked();
  await clock.advance(10_000);
  resolve();
  t.like(await lookup, { digest: published, warning: undefined });
});

test.serial(
  'of the tags of managers, that of the one that got the request wins, else the newest',
  async (t) => {
    const { registry, m1, m2, w1, name, build } = await openCluster(t);
    const [older, newer] = [await build(m1, '1'), await build(m2, '2')];
    t.is((await m1.images.resolve(name)).digest, older);
    t.is((await m1.images.resolve(name, undefined, undefined, 'm2')).digest, newer);
    t.is((await m2.images.resolve(name, undefined, undefined, 'm1')).digest, older);
    t.is((await w1.images.resolve(name)).digest, newer);
    t.deepEqual(registry.asked, []);
  },
);

test.serial('a registry that refuses never yields an old image without an error or a warning', async (t) => {
  const { registry, m1, m2, name, publish, pull } = await openCluster(t);
  const old = await publish('old');
  await pull(m2);
  for (const failure of [401, 403, 404, 429, 500, 503]) {
    registry.failure = failure;
    for (const node of [m1, m2]) {
      await t.throwsAsync(pull(node));
      await t.throwsAsync(node.images.inspect(name));
      const { digest, warning = '' } = await node.images.resolve(name);
      t.is(digest, old);
      t.regex(warning, /may be outdated/);
    }
    await t.throwsAsync(m1.images.ensure(name));
  }
  registry.failure = 'dropping';
  await t.throwsAsync(pull(m2));
  t.regex(await pull(m1), /taken from manager host-m2 \(m2\), which may be outdated/);
});

test.serial('a worker learns no digest from a tag of a registry or from a short id', async (t) => {
  const { registry, m2, w1, name, publish, pull } = await openCluster(t);
  const digest = await publish('private');
  await pull(m2);
  registry.failure = 'dropping';
  const short = m2.store.resolve(name).slice(0, 'sha256:'.length + 1);
  await t.throwsAsync(pull(w1));
  t.is((await m2.content.resolve({ reference: short })).digest, digest);
  t.false((await w1.contentOf('m2').resolve({ reference: short })).found);
  await t.notThrowsAsync(w1.images.ensure(`${name}@${digest}`));
});

test.serial(
  'known tags wait for a silent registry once, and a pause that it asks for is no silence',
  async (t) => {
    const { clock, registry, m1, w1, name, build, asked } = await openCluster(t);
    const digest = await build(w1, '1');
    registry.failure = 'silent';
    const first = m1.images.resolve(name);
    await asked();
    await clock.advance(5_000);
    t.regex((await first).warning ?? '', /did not respond in 5 s/);
    t.is((await m1.images.resolve(name)).digest, digest);
    t.is(registry.asked.length, 1);

    await clock.advance(30_000);
    registry.failure = 'busy';
    const later = t.throwsAsync(m1.images.resolve(name), { message: /is not used.* 429/ });
    await waitFor('the pause begins', () => m1.images.registries.busyAnswer(registry.host) !== undefined);
    await clock.advance(5_000);
    await later;
  },
);

test.serial('a manifest is downloaded only if its digest is unknown', async (t) => {
  const { registry, m1, m2, name, publish, pull } = await openCluster(t);
  await publish('1');
  await m1.images.resolve(name);
  await m1.images.resolve(name);
  t.deepEqual(registry.asked.splice(0), ['HEAD', 'GET', 'HEAD']);
  await pull(m2);
  using registries = new Registries({}, { clock: systemClock });
  const restarted = { images: new Images({ store: m2.store, registries }) };
  await pull(restarted);
  t.deepEqual(registry.asked.splice(0), ['HEAD', 'GET', 'HEAD']);
  const moved = await publish('2');
  t.is((await m1.images.resolve(name)).digest, moved);
  registry.knowsHead = false;
  t.is((await m1.images.resolve(name)).digest, moved);
});

test.serial('all tasks that wait for a slow registry learn why, while the pull goes on', async (t) => {
  const { clock, registry, m1, name, asked } = await openCluster(t);
  for (const [failure, reason] of [
    ['silent', /^still pulling .*no progress for 10 s: waiting for registry 127/],
    ['busy', /^still pulling .*429/],
  ] as const) {
    registry.failure = failure;
    const [stop, reasons] = [new AbortController(), [] as (string | undefined)[]];
    const ensure = (): Promise<void> =>
      m1.images.ensure(name, undefined, stop.signal, undefined, (text) => void reasons.push(text));
    const pulls = Promise.allSettled([ensure(), ensure()]);
    if (failure === 'silent') await asked();
    else
      await waitFor('the pause begins', () => m1.images.registries.busyAnswer(registry.host) !== undefined);
    await clock.advance(10_000);
    stop.abort(new Error('no longer wanted'));
    await pulls;
    t.is(reasons.length, 2);
    for (const text of reasons) t.regex(text ?? '', reason);
  }
});

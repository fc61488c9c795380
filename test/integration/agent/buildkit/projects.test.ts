import test, { type ExecutionContext } from 'ava';
import type { Images } from '#agent/core/image/images.ts';
import { noProgress } from '#agent/core/image/progress.ts';
import { push } from '#agent/core/registry/push.ts';
import { parseReference } from '#proto/image/reference.ts';
import { CallbackClient } from '#proto/rpc/h2/client.ts';
import { upgradedSocket } from '#test/support/builds/api-client/session-peer.ts';
import type { DockerAnswer } from '#test/support/docker-cli.ts';
import { callerOf } from '#test/support/routes.ts';
import { fileIn } from '../core/build/support.ts';
import { bcrypt, startRegistry } from '../core/registry/registry-process.ts';
import { ScriptedRegistry } from '../core/registry/scripted-registry.ts';
import { type BuildServer, folderWith, openBuildServer } from './build-server.ts';

/* Builds of deployers with the real client, on a node that several projects share. */

interface Deployer {
  readonly socket: string;
  /** Builds `shoal.internal/PROJECT/web`. */
  build(dockerfile: string, ...args: readonly string[]): Promise<DockerAnswer>;
}

const FROM = 'FROM shoal.internal/busybox';

async function openServer(t: ExecutionContext): Promise<BuildServer> {
  const server = await openBuildServer(t);
  await server.store.tag('busybox', parseReference('shoal.internal/busybox:latest'));
  return server;
}

async function deployerOf(t: ExecutionContext, server: BuildServer, project: string): Promise<Deployer> {
  const socket = await server.listenFor(callerOf(`${project}-ci`, { [project]: 'deployer' }));
  const build: Deployer['build'] = (Dockerfile, ...args) => {
    const own = ['build', '--progress=plain', `--tag=shoal.internal/${project}/web`];
    return server.cli.runBuildx(socket, [...own, ...args, folderWith(t, { Dockerfile })]);
  };
  return { socket, build };
}

async function succeeds(t: ExecutionContext, running: Promise<DockerAnswer>): Promise<string> {
  const { code, err } = await running;
  t.is(code, 0, err);
  return err;
}

test('cached instructions and cache mounts serve only their own project', async (t) => {
  const server = await openServer(t);
  const [shop, blog] = [await deployerOf(t, server, 'shop'), await deployerOf(t, server, 'blog')];
  const dockerfile = `${FROM}\nRUN --mount=type=cache,target=/c --mount=type=secret,id=s cat /run/secrets/s >> /c/s && cat /c/s > /seen`;
  const secretOf = (text: string): string => `--secret=id=s,src=${folderWith(t, { s: text })}/s`;
  await succeeds(t, shop.build(dockerfile, secretOf('of shop')));
  await succeeds(t, blog.build(dockerfile, secretOf('of blog')));
  t.is(fileIn(server, server.store.find('shoal.internal/blog/web'), 'seen'), 'of blog');
  await succeeds(t, shop.build(dockerfile, secretOf('again')));
  t.is(server.runner.requests.length, 2);
  // A short name means the project's own image.
  await succeeds(t, blog.build('FROM scratch\nCOPY --from=web /seen /copied'));
  t.is(fileIn(server, server.store.find('shoal.internal/blog/web'), 'copied'), 'of blog');
});

test("a deployer's build reads no image of others, and gets no privileges", async (t) => {
  const server = await openServer(t);
  await server.store.tag('busybox', parseReference('shoal.internal/blog/web:latest'));
  const shop = await deployerOf(t, server, 'shop');
  const cases: readonly (readonly [RegExp, string, ...string[]])[] = [
    [/belong to another project/, 'FROM shoal.internal/blog/web'],
    [/belong to another project/, 'FROM scratch\nCOPY --from=shoal.internal/blog/web /etc /'],
    [/does not have this digest/, `FROM shoal.internal/shop/x@${server.base.manifest.digest}`],
    [/not an id/, `FROM ${server.base.id}`],
    [/network.host is not allowed/, `${FROM}\nRUN --network=host true`],
    [/the entitlement security.insecure/, FROM, '--allow=security.insecure'],
    [/ADD of a URL .* is not allowed in project shop/, `${FROM}\nADD http://files.invalid/a /`],
    [/may not build the image busybox:latest/, FROM, '--tag=busybox'],
  ];
  for (const [message, ...args] of cases) t.regex((await shop.build(...args)).err, message);
  t.deepEqual(server.runner.requests, []);
  t.throws(() => server.store.find('shoal.internal/shop/web'), { code: 'NOT_FOUND' });
});

test("a deployer's build reads no stored image that a registry only names", async (t) => {
  const server = await openServer(t);
  const registry = await ScriptedRegistry.start(t);
  registry.serve(server.store, server.base);
  registry.standIn = 'unknown';
  const [shop, name] = [await deployerOf(t, server, 'shop'), `${registry.host}/copy`];
  for (const dockerfile of [
    `FROM ${name}`,
    `FROM scratch\nCOPY --from=${name}@${server.base.manifest.digest} /etc /`,
  ])
    t.regex((await shop.build(dockerfile)).err, /the registry names sha256:\w+, but has not sent it/);
  t.throws(() => server.store.find('shoal.internal/shop/web'), { code: 'NOT_FOUND' });
  registry.standIn = undefined;
  await succeeds(t, shop.build(`FROM ${name}`));
});

test('a private image on the node needs a login of its registry, in builds and for services', async (t) => {
  const server = await openServer(t);
  const { host } = await startRegistry(t, { htpasswd: `ann:${bcrypt('secret')}` });
  const [name, auth] = [`${host}/private:1`, { username: 'ann', password: 'secret' }];
  const { store, images } = server;
  await store.tag('busybox', parseReference(name));
  const opts = { auth, progress: noProgress, signal: new AbortController().signal };
  await push(parseReference(name), opts, { store, registries: images.registries });
  const use: Parameters<Images['checkUse']>[1] = { isOwn: () => true };
  for (const image of [name, `${name}@${server.base.manifest.digest}`]) {
    await t.throwsAsync(images.checkUse(image, use), { code: 'FORBIDDEN' });
    await images.checkUse(image, { ...use, auth });
  }
  const shop = await deployerOf(t, server, 'shop');
  t.regex((await shop.build(`FROM ${name}`)).err, /its registry did not give it/);
  await server.cli.output(shop.socket, ['login', '-u', 'ann', '--password-stdin', host], { input: 'secret' });
  await succeeds(t, shop.build(`FROM ${name}`));
});

test("a deployer sees neither others' builds nor the node's cache and images", async (t) => {
  const server = await openServer(t);
  const shop = await deployerOf(t, server, 'shop');
  await succeeds(t, server.cli.runBuildx(server.socket, ['build', folderWith(t, { Dockerfile: FROM })]));
  const historyAt = async (socket: string): Promise<unknown[]> => {
    using client = new CallbackClient({ socket: await upgradedSocket(socket, '/grpc') });
    const path = '/moby.buildkit.v1.Control/ListenBuildHistory';
    const call = client.open({ path, request: 'HistoryRequest', response: 'HistoryEvent' });
    await call.send({ earlyExit: true });
    call.end();
    return await Array.fromAsync(call.received);
  };
  t.is((await historyAt(server.socket)).length, 1);
  t.deepEqual(await historyAt(shop.socket), []);
  for (const args of [['du'], ['prune', '--force']])
    t.regex((await server.cli.runBuildx(shop.socket, args)).err, /listing or pruning the build cache/);
  for (const args of [['images'], ['history', 'busybox']])
    t.regex((await server.cli.run(shop.socket, args)).err, /needs the right "engine"/);
  const classic = await server.cli.run(shop.socket, ['build', '-'], {
    input: FROM,
    env: { DOCKER_BUILDKIT: '0' },
  });
  t.regex(classic.err, /may not use the classic builder/);
});

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parseIndex } from '#agent/core/image/oci.ts';
import { parseReference } from '#proto/image/reference.ts';
import { releaseTest } from '#test/support/suite.ts';
import { temporaryFolder } from '../core/image/support.ts';
import { startRegistry } from '../core/registry/registry-process.ts';
import { type BuildServer, folderWith, openBuildServer } from './build-server.ts';

/* `--platform` with the real client, on a machine with the architecture amd64 or arm64. */

const BOTH = ['--platform', 'linux/amd64,linux/arm64'];
const FOREIGN = process.arch === 'arm64' ? 'linux/amd64' : 'linux/arm64';
const BUILD = ['buildx', 'build', '--progress=plain'];

async function build(t: ExecutionContext, server: BuildServer, ...args: readonly string[]): Promise<string> {
  const { code, err } = await server.docker([...BUILD, ...args]);
  t.is(code, 0, err);
  return err;
}

const CROSS = `FROM --platform=$BUILDPLATFORM busybox AS compiler
ARG TARGETARCH
RUN echo "for $TARGETARCH" > /program
FROM scratch
COPY --from=compiler /program /program
CMD ["/program"]
`;

test('several platforms: the registry gets an index, and other builds start from it', async (t) => {
  const { host } = await startRegistry(t);
  const server = await openBuildServer(t);
  const name = `${host}/cross`;
  const folder = folderWith(t, { Dockerfile: CROSS });
  const output = await build(t, server, ...BOTH, '--push', '-t', name, folder);
  t.regex(output, /\[linux\/arm64 compiler 2\/2\] RUN/);
  const { root } = await server.images.registries.resolve(parseReference(name));
  t.deepEqual(
    parseIndex(root.bytes).manifests.map(({ platform }) => platform?.architecture),
    ['amd64', 'arm64'],
  );
  const other = await openBuildServer(t);
  const next = folderWith(t, { Dockerfile: `FROM ${name}\nCOPY more /\n`, more: '' });
  const target = join(temporaryFolder(t), 'out');
  await build(t, other, ...BOTH, '-o', target, next);
  for (const architecture of ['amd64', 'arm64'])
    t.is(readFileSync(join(target, `linux_${architecture}/program`), 'utf8'), `for ${architecture}\n`);
});

releaseTest('several platforms: one name in the store, whose images survive a prune', async (t) => {
  const { host } = await startRegistry(t);
  const server = await openBuildServer(t);
  const name = `${host}/cross`;
  await build(t, server, ...BOTH, '-t', name, folderWith(t, { Dockerfile: CROSS }));
  const list = await server.docker(['images', '--format', '{{.Repository}}']);
  t.deepEqual(list.out.trim().split('\n').sort(), [name, 'busybox'].sort());
  await server.store.collect();
  t.is((await server.docker(['push', name])).code, 0);
  const { root } = await server.images.registries.resolve(parseReference(name));
  t.is(parseIndex(root.bytes).manifests.length, 2);
  const archive = `${temporaryFolder(t)}/all.tar`;
  const output = `type=oci,dest=${archive},name=example/cross`;
  await build(t, server, ...BOTH, '-o', output, folderWith(t, { Dockerfile: CROSS }));
  const loaded = await (await openBuildServer(t)).docker(['load', '-i', archive]);
  t.regex(loaded.out, /Loaded image: example\/cross:latest/, loaded.err);
});

releaseTest('bake: a target for several platforms starts from another one', async (t) => {
  const server = await openBuildServer(t);
  const out = join(temporaryFolder(t), 'out');
  const platforms = ['linux/amd64', 'linux/arm64'];
  const base = folderWith(t, { Dockerfile: CROSS });
  const app = folderWith(t, { Dockerfile: 'FROM base\nCOPY --from=base /program /copy\n' });
  const target = {
    base: { context: base, platforms },
    app: { context: app, contexts: { base: 'target:base' }, platforms, output: [out] },
  };
  const file = join(folderWith(t, { 'bake.json': JSON.stringify({ target }) }), 'bake.json');
  const { code, err } = await server.docker(['buildx', 'bake', '--progress=plain', '-f', file, 'app']);
  t.is(code, 0, err);
  for (const name of ['program', 'copy'])
    t.is(readFileSync(join(out, 'linux_arm64', name), 'utf8'), 'for arm64\n');
});

test('RUN for another architecture: without an emulator, the error names line, platform and remedy', async (t) => {
  const server = await openBuildServer(t, undefined, { hasEmulatorFor: () => false });
  await build(t, server, '--platform', FOREIGN, '-t', 'example/base', folderWith(t, { Dockerfile: CROSS }));
  const folder = folderWith(t, { Dockerfile: 'FROM example/base\nRUN ["/program"]\n' });
  const { code, err } = await server.docker([...BUILD, '--platform', FOREIGN, folder]);
  t.is(code, 1);
  t.regex(err, /2 \| >>> RUN/);
  t.regex(err, new RegExp(`cannot run programs for ${FOREIGN} on this node .* without an emulator: install`));
});

test('base image without the wanted platform: refused', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, { Dockerfile: 'FROM busybox\n' });
  const { err } = await server.docker([...BUILD, '--platform', FOREIGN, folder]);
  t.regex(err, new RegExp(`image busybox is for linux/\\w+, and there is none for ${FOREIGN}`));
});

test('last stage for the platform of the node: each result is still for its wanted platform', async (t) => {
  const server = await openBuildServer(t);
  const out = temporaryFolder(t);
  const Dockerfile = 'FROM --platform=$BUILDPLATFORM busybox\nARG TARGETARCH\nRUN echo $TARGETARCH > /for\n';
  await build(t, server, ...BOTH, '-o', out, folderWith(t, { Dockerfile }));
  for (const architecture of ['amd64', 'arm64'])
    t.is(readFileSync(join(out, `linux_${architecture}/for`), 'utf8'), `${architecture}\n`);
});

test('local base image of another platform: not taken for that of the node', async (t) => {
  const server = await openBuildServer(t);
  await build(t, server, '--platform', FOREIGN, '-t', 'example/base', folderWith(t, { Dockerfile: CROSS }));
  const folder = folderWith(t, { Dockerfile: 'FROM example/base\n' });
  const { err } = await server.docker([...BUILD, '--platform=linux', folder]);
  t.regex(err, new RegExp(`image example/base is for ${FOREIGN}, and there is none for linux/`));
});

test('bake: a target copies from one for another platform', async (t) => {
  const server = await openBuildServer(t);
  const out = temporaryFolder(t);
  const app = folderWith(t, { Dockerfile: 'FROM scratch\nCOPY --from=base /program /\n' });
  const target = {
    base: { context: folderWith(t, { Dockerfile: CROSS }), platforms: ['linux/s390x'] },
    app: { context: app, contexts: { base: 'target:base' }, platforms: [FOREIGN], output: [out] },
  };
  const file = join(folderWith(t, { 'bake.json': JSON.stringify({ target }) }), 'bake.json');
  const { code, err } = await server.docker(['buildx', 'bake', '--progress=plain', '-f', file, 'app']);
  t.is(code, 0, err);
  t.is(readFileSync(join(out, 'program'), 'utf8'), 'for s390x\n');
});

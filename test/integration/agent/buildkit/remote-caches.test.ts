import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { MEDIA_TYPES, parseManifest } from '#agent/core/image/oci.ts';
import { parseReference } from '#proto/image/reference.ts';
import { releaseTest } from '#test/support/suite.ts';
import { sha256, temporaryFolder } from '../core/image/support.ts';
import { startRegistry } from '../core/registry/registry-process.ts';
import { type BuildServer, folderWith, openBuildServer } from './build-server.ts';

/* `--cache-to` and `--cache-from` with the real client: one machine builds, another uses its cache. */

interface Machines {
  readonly host: string;
  readonly first: BuildServer;
  readonly second: BuildServer;
  /** A Dockerfile with two stages. The base image is in the registry. */
  readonly folder: string;
}

async function openMachines(t: ExecutionContext): Promise<Machines> {
  const { host } = await startRegistry(t);
  const [first, second] = [await openBuildServer(t), await openBuildServer(t)];
  await first.docker(['tag', 'busybox', `${host}/base`]);
  const pushed = await first.docker(['push', `${host}/base`]);
  t.is(pushed.code, 0, pushed.err);
  const dockerfile = [
    `FROM ${host}/base AS tools`,
    'RUN echo tool > /tool',
    `FROM ${host}/base`,
    'ENV A=1',
    'COPY text /text',
    'RUN echo built >> /text',
    'COPY --from=tools /tool /tool',
    'CMD ["cat", "/text"]',
    '',
  ];
  return {
    host,
    first,
    second,
    folder: folderWith(t, { Dockerfile: dockerfile.join('\n'), text: 'text\n' }),
  };
}

/** Builds and returns the client's output. */
async function build(t: ExecutionContext, server: BuildServer, ...args: readonly string[]): Promise<string> {
  const { code, err } = await server.docker(['buildx', 'build', '--progress=plain', ...args]);
  t.is(code, 0, err);
  return err;
}

function cachedSteps(output: string): string[] {
  return [...output.matchAll(/^#(\d+) CACHED/gm)].map(
    ([, number]) => new RegExp(`^#${number} \\[(\\S+ \\d)/\\d\\]`, 'm').exec(output)?.[1] ?? '',
  );
}

const ALL = ['stage-1 2', 'stage-1 3', 'stage-1 4', 'tools 2'];

test('type=registry: mode=max has the instructions of all stages, mode=min those of the image', async (t) => {
  const { host, first, second, folder } = await openMachines(t);
  await build(t, first, '--cache-to', `type=registry,ref=${host}/cache:max,mode=max`, folder);
  await build(t, first, '--cache-to', `type=registry,ref=${host}/cache:min`, '-t', 'example/app', folder);
  const max = await build(t, second, '--cache-from', `${host}/cache:max`, '-t', 'example/app', folder);
  t.deepEqual(cachedSteps(max).sort(), ALL, max);
  t.is(second.store.find('example/app').id, first.store.find('example/app').id);
  await second.docker(['rmi', 'example/app']);
  await second.docker(['buildx', 'prune', '--all', '--force']);
  const min = await build(t, second, '--cache-from', `type=registry,ref=${host}/cache:min`, folder);
  t.deepEqual(cachedSteps(min).sort(), ALL.slice(0, 3), min);
});

test('type=inline: the pushed image is its own cache', async (t) => {
  const { host, first, second, folder } = await openMachines(t);
  await build(t, first, '--cache-to', 'type=inline', '--push', '-t', `${host}/app`, folder);
  const output = await build(t, second, '--cache-from', `${host}/app`, folder);
  t.deepEqual(cachedSteps(output).sort(), ALL.slice(0, 3), output);
  const list = await first.docker(['images', '--format', '{{.Repository}}']);
  t.false(list.out.includes('<none>'));
});

releaseTest(
  'type=inline with several platforms: each image has its cache, also on the node that built them',
  async (t) => {
    const { host, first, second } = await openMachines(t);
    const folder = folderWith(t, {
      Dockerfile: 'FROM scratch\nARG TARGETARCH\nCOPY $TARGETARCH /program\nCOPY text /\n',
      ...{ amd64: '1', arm64: '2', text: 'x' },
    });
    const both = ['--platform', 'linux/amd64,linux/arm64'];
    await build(t, first, ...both, '--cache-to', 'type=inline', '--push', '-t', `${host}/app`, folder);
    const instructions = ['linux/amd64 2', 'linux/amd64 3', 'linux/arm64 2', 'linux/arm64 3'];
    const cached = async (server: BuildServer): Promise<string[]> => {
      return cachedSteps(await build(t, server, ...both, '--cache-from', `${host}/app`, folder));
    };
    t.deepEqual((await cached(second)).sort(), instructions);
    await first.docker(['buildx', 'prune', '--all', '--force']);
    t.deepEqual((await cached(first)).sort(), instructions);
  },
);

releaseTest('compression of a cache: its layers have it, and builds use them', async (t) => {
  const { host, first, second, folder } = await openMachines(t);
  const to = `type=registry,ref=${host}/cache,image-manifest=true,oci-mediatypes=true,compression=zstd`;
  await build(t, first, '--cache-to', to, folder);
  const { root } = await first.images.registries.resolve(parseReference(`${host}/cache`));
  const types = parseManifest(root.bytes).layers.map(({ mediaType }) => mediaType);
  t.deepEqual([...new Set(types)], [MEDIA_TYPES.ociLayerZstd]);
  const output = await build(t, second, '--cache-from', `${host}/cache`, folder);
  t.deepEqual(cachedSteps(output).sort(), ALL.slice(0, 3), output);
});

releaseTest('type=local: a folder of the client; a damaged one is ignored', async (t) => {
  const { first, second, folder } = await openMachines(t);
  const cache = join(temporaryFolder(t), 'cache');
  await build(t, first, '--cache-to', `type=local,dest=${cache},mode=max`, folder);
  const output = await build(t, second, '--cache-from', `type=local,src=${cache}`, folder);
  t.deepEqual(cachedSteps(output).sort(), ALL, output);
  const blobs = join(cache, 'blobs/sha256');
  for (const name of readdirSync(blobs)) {
    if (
      readFileSync(join(blobs, name))
        .subarray(0, 2)
        .equals(Buffer.from([0x1f, 0x8b]))
    )
      writeFileSync(join(blobs, name), 'damaged');
  }
  const from = ['--cache-from', `type=local,src=${cache}`, folder];
  t.deepEqual(cachedSteps(await build(t, await openBuildServer(t), ...from)), []);
  rmSync(blobs, { recursive: true });
  t.deepEqual(cachedSteps(await build(t, await openBuildServer(t), ...from)), []);
});

/** Writes a cache as BuildKit does: an index whose last entry describes the instructions. */
function cacheOfBuildKit(t: ExecutionContext): string {
  const folder = temporaryFolder(t);
  const write = (mediaType: string, document: object): object => {
    const bytes = Buffer.from(JSON.stringify(document));
    const digest = sha256(bytes);
    mkdirSync(join(folder, 'blobs/sha256'), { recursive: true });
    writeFileSync(join(folder, 'blobs/sha256', digest.replace('sha256:', '')), bytes);
    return { mediaType, digest: `sha256:${digest.replace('sha256:', '')}`, size: bytes.length };
  };
  const records = [{ digest: `sha256:${'1'.repeat(64)}` }];
  const config = write('application/vnd.buildkit.cacheconfig.v0', { records });
  const mediaType = 'application/vnd.oci.image.index.v1+json';
  const cache = write(mediaType, { schemaVersion: 2, mediaType, manifests: [config] });
  const annotations = { 'org.opencontainers.image.ref.name': 'latest' };
  const index = { schemaVersion: 2, mediaType, manifests: [{ ...cache, annotations }] };
  writeFileSync(join(folder, 'index.json'), JSON.stringify(index));
  writeFileSync(join(folder, 'oci-layout'), '{"imageLayoutVersion":"1.0.0"}');
  return folder;
}

test('cache of another builder, or none: ignored; unsupported type: refused', async (t) => {
  const { host, first, folder } = await openMachines(t);
  const foreign = await build(t, first, '--cache-from', `type=local,src=${cacheOfBuildKit(t)}`, folder);
  // buildx may exit while it prints its summary of the warnings, so only the instruction's line is certain.
  t.regex(foreign, /WARN: build cache .* was written by another builder: ignored/);
  const missing = await build(t, first, '--cache-from', `${host}/none`, folder);
  t.regex(missing, /importing cache manifest from .*none\n#\d+ ERROR/);
  const azure = ['buildx', 'build', '--cache-to', 'type=azblob,name=x', folder];
  const { code, err } = await first.docker(azure);
  t.is(code, 1);
  t.regex(err, /--cache-to type=azblob is not supported by this daemon: use type=registry/);
  const option = ['buildx', 'build', '--cache-to', 'type=registry,ref=x,image-manifest=false', folder];
  t.regex(
    (await first.docker(option)).err,
    /--cache-to type=registry: image-manifest=false is not supported/,
  );
});

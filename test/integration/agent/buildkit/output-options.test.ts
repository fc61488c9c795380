import { execFileSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { Digest } from '#proto/image/digest.ts';
import { parseReference } from '#proto/image/reference.ts';
import { releaseTest } from '#test/support/suite.ts';
import { fileIn } from '../core/build/support.ts';
import { temporaryFolder } from '../core/image/support.ts';
import { startRegistry } from '../core/registry/registry-process.ts';
import { folderWith, openBuildServer } from './build-server.ts';

/* Options of `--output` with the real client. */

const DOCKERFILE = 'FROM busybox\nCOPY text /text\n';
const BUILD = ['buildx', 'build', '--progress=plain'];

test('compression, media types and annotations: in the pushed manifest, and the image stays the same', async (t) => {
  const server = await openBuildServer(t);
  const { host } = await startRegistry(t);
  const folder = folderWith(t, { Dockerfile: DOCKERFILE, text: 'x' });
  const cases = [
    ['compression=zstd,annotation.a=b', ['tar+gzip', 'tar+zstd'], { a: 'b' }],
    ['compression=uncompressed,force-compression=true', ['v1.tar', 'v1.tar'], undefined],
    ['compression-level=9,oci-mediatypes=false', ['diff.tar.gzip', 'diff.tar.gzip'], undefined],
  ] as const;
  const ids = new Set<Digest>();
  for (const [number, [options, layers, annotations]] of cases.entries()) {
    const name = `${host}/app:${number}`;
    const { code, err } = await server.docker([
      ...BUILD,
      '--output',
      `type=image,push=true,name=${name},${options}`,
      folder,
    ]);
    t.is(code, 0, err);
    const { root } = await server.images.registries.resolve(parseReference(name));
    const manifest = JSON.parse(Buffer.from(root.bytes).toString());
    const types = manifest.layers.map(({ mediaType }: { mediaType: string }) => mediaType);
    t.deepEqual(
      types.map((type: string, at: number) => type.endsWith(layers[at] ?? '')),
      [true, true],
      err,
    );
    t.deepEqual(manifest.annotations, annotations);
    ids.add(server.store.find(name).id);
  }
  t.is(ids.size, 1);
});

test('SOURCE_DATE_EPOCH: two builds of the same files give the same image, whose files have that time', async (t) => {
  const epoch = 1_000_000_000;
  const ids: Digest[] = [];
  for (const _ of [1, 2]) {
    const server = await openBuildServer(t);
    const folder = folderWith(t, { Dockerfile: DOCKERFILE, text: 'x' });
    const args = ['--build-arg', `SOURCE_DATE_EPOCH=${epoch}`, folder];
    const built = await server.docker([
      ...BUILD,
      '--output',
      'type=image,name=app,rewrite-timestamp=true',
      ...args,
    ]);
    t.is(built.code, 0, built.err);
    t.notRegex(built.err, /not consumed/);
    const image = server.store.find('app');
    t.is(image.config.created, '2001-09-09T01:46:40Z');
    t.is(fileIn(server, image, 'text'), 'x');
    const [top = ''] = server.store.layers(image.id);
    t.is(statSync(join(top, 'text')).mtimeMs, epoch * 1000);
    ids.push(image.id);
    const target = temporaryFolder(t);
    await server.docker([...BUILD, '--output', target, ...args]);
    t.is(statSync(join(target, 'text')).mtimeMs, epoch * 1000);
    const archive = join(temporaryFolder(t), 'files.tar');
    await server.docker([...BUILD, '--output', `type=tar,dest=${archive}`, ...args]);
    const list = execFileSync('tar', ['--utc', '-tvf', archive]).toString();
    t.regex(list, /2001-09-09 01:46 text/);
    t.true(readdirSync(target).includes('text'));
  }
  t.is(ids[0], ids[1]);
});

releaseTest(
  'platform-split: one platform gets a folder, several are merged unless they have the same file',
  async (t) => {
    const server = await openBuildServer(t);
    const folder = folderWith(t, {
      Dockerfile: 'FROM scratch\nARG TARGETARCH\nARG NAME=$TARGETARCH\nCOPY Dockerfile /$NAME\n',
    });
    const filesOf = async (
      split: boolean,
      platforms: string,
      ...more: readonly string[]
    ): Promise<string[] | string> => {
      const dest = temporaryFolder(t);
      const output = `type=local,dest=${dest},platform-split=${split}`;
      const args = ['--annotation', 'a=b', '--platform', platforms, '--output', output, ...more, folder];
      const { code, err } = await server.docker([...BUILD, ...args]);
      return code === 0 ? readdirSync(dest, { recursive: true }).map(String).sort() : err;
    };
    t.deepEqual(await filesOf(true, 'linux/arm64'), ['linux_arm64', 'linux_arm64/arm64']);
    t.deepEqual(await filesOf(false, 'linux/amd64,linux/arm64'), ['amd64', 'arm64']);
    const clash = await filesOf(false, 'linux/amd64,linux/arm64', '--build-arg', 'NAME=x');
    t.regex(String(clash), /cannot overwrite x from linux\/amd64 with linux\/arm64/);
  },
);

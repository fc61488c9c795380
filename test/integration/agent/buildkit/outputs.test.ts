import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parseReference } from '#proto/image/reference.ts';
import { temporaryFolder } from '../core/image/support.ts';
import { startRegistry } from '../core/registry/registry-process.ts';
import { folderWith, openBuildServer } from './build-server.ts';

/* `--output` and `--push` with the real client. */

const DOCKERFILE = 'FROM busybox\nRUN echo one > /one\nCMD ["cat", "/one"]\n';
const BUILD = ['buildx', 'build', '--progress=plain'];

function documentIn(archive: string, path: string): unknown {
  return JSON.parse(execFileSync('tar', ['-xOf', archive, path]).toString());
}

test('type=docker and type=oci: an archive of the image, which docker load accepts', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, { Dockerfile: DOCKERFILE });
  const target = temporaryFolder(t);
  for (const type of ['docker', 'oci']) {
    const archive = join(target, `${type}.tar`);
    const output = `type=${type},dest=${archive},name=example/${type}`;
    const { code, err } = await server.docker([...BUILD, '--output', output, folder]);
    t.is(code, 0, err);
    t.like(documentIn(archive, 'index.json'), {
      manifests: [{ annotations: { 'io.containerd.image.name': `docker.io/example/${type}:latest` } }],
    });
    const loaded = await server.docker(['load', '--input', archive]);
    t.regex(loaded.out, new RegExp(`Loaded image: example/${type}:latest`), loaded.err);
  }
  t.like(documentIn(join(target, 'docker.tar'), 'manifest.json'), [{ RepoTags: ['example/docker:latest'] }]);
  const list = await server.docker(['images', '--format', '{{.Repository}}']);
  t.deepEqual(list.out.trim().split('\n').sort(), ['busybox', 'example/docker', 'example/oci']);
});

test('type=oci,tar=false: an OCI layout in a folder of the client', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, { Dockerfile: DOCKERFILE });
  const target = join(temporaryFolder(t), 'layout');
  const output = `type=oci,tar=false,dest=${target}`;
  const { code, err } = await server.docker([...BUILD, '--output', output, folder]);
  t.is(code, 0, err);
  const { manifests } = JSON.parse(readFileSync(join(target, 'index.json'), 'utf8'));
  const manifest = readFileSync(join(target, 'blobs/sha256', manifests[0].digest.slice(7)), 'utf8');
  t.is(JSON.parse(manifest).layers.length, 2);
});

test('--push, type=registry and type=image,push=true: the registry gets the image', async (t) => {
  const server = await openBuildServer(t);
  const { host } = await startRegistry(t);
  const folder = folderWith(t, { Dockerfile: DOCKERFILE });
  for (const [tag, args] of [
    ['push', ['--push', '-t', `${host}/app:push`]],
    ['registry', ['--output', `type=registry,name=${host}/app:registry`]],
    ['image', ['--output', `type=image,push=true,name=${host}/app:image`]],
  ] as const) {
    const { code, err } = await server.docker([...BUILD, ...args, folder]);
    t.is(code, 0, err);
    const { root } = await server.images.registries.resolve(parseReference(`${host}/app:${tag}`));
    t.is(root.descriptor.digest, server.store.find(`${host}/app:${tag}`).manifest.digest);
  }
  const refused = await server.docker([...BUILD, '--push', folder]);
  t.regex(refused.err, /tag is needed when pushing|needs a name/);
});

test('unknown output type: refused before the build starts', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, { Dockerfile: DOCKERFILE });
  const { code, err } = await server.docker([...BUILD, '--output', 'type=paper', folder]);
  t.is(code, 1);
  t.regex(err, /output type paper is not supported: use docker, /);
  t.notRegex(err, /FROM busybox/);
});

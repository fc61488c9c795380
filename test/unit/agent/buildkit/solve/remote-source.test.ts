import test from 'ava';
import { parseRemoteSource, remoteSourceIn } from '#agent/buildkit/solve/remote-source.ts';
import { type BuildInput, type BuildMessages, buildkitCodec } from '#proto/rpc/h2/buildkit-codec.ts';

/** Returns the definition of these steps, which ends with a pointer to the last one. */
function definitionOf(...ops: BuildInput<'Op'>[]): BuildMessages['Definition'] {
  const last = { inputs: [{ digest: 'sha256:1' }] };
  return { def: [...ops, last].map((op) => buildkitCodec.encode('Op', op)), metadata: {} };
}

function source(identifier: string, attrs: Record<string, string> = {}): BuildInput<'Op'> {
  return { source: { identifier, attrs } };
}

function copy(action: BuildInput<'CopyAction'>): BuildInput<'Op'> {
  return { file: { actions: [{ copy: { dest: '/', ...action } }] } };
}

const ARCHIVE = 'https://example.com/a.tgz';

test('address: a Git repository, or a file, which is not unpacked', (t) => {
  const repository = { remote: 'https://example.com/a.git', ref: 'v1', folder: 'sub' };
  t.deepEqual(parseRemoteSource('https://example.com/a.git#v1:sub'), { repository });
  t.deepEqual(parseRemoteSource(ARCHIVE), {
    url: new URL(ARCHIVE),
    name: ARCHIVE.split('/').at(-1),
    unpack: false,
  });
  for (const other of ['oci-layout://x', '/a', 'file:///a']) t.is(parseRemoteSource(other), undefined, other);
});

test('definition: a repository, a file or an archive, and a folder in them', (t) => {
  const attrs = { 'git.fullurl': 'https://example.com/a', 'git.keepgitdir': 'true' };
  const repository = source('git://example.com/a#main:sub', attrs);
  t.deepEqual(remoteSourceIn(definitionOf(repository, copy({ src: 'app' }))), {
    repository: { remote: 'https://example.com/a', ref: 'main', folder: 'sub/app', keepGitDir: true },
  });
  const file = source(ARCHIVE, { 'http.filename': 'Dockerfile' });
  const found = { url: new URL(ARCHIVE), name: 'Dockerfile' };
  t.deepEqual(remoteSourceIn(definitionOf(file)), { ...found, unpack: false });
  const unpacked = definitionOf(file, copy({ src: '/Dockerfile', unpack: true }), copy({ src: 'sub' }));
  t.deepEqual(remoteSourceIn(unpacked), { ...found, unpack: true, folder: 'sub' });
});

test('definition: other steps, names that lead elsewhere and addresses that git could take for options', (t) => {
  t.is(remoteSourceIn(definitionOf({}, source(ARCHIVE))), undefined);
  t.is(remoteSourceIn(definitionOf(source(ARCHIVE), {})), undefined);
  t.is(remoteSourceIn(definitionOf(source(ARCHIVE), copy({ src: 'context', dest: '/x' }))), undefined);
  t.is(remoteSourceIn(definitionOf(source('docker-image://busybox'))), undefined);
  t.is(remoteSourceIn(definitionOf(source(ARCHIVE, { 'http.filename': '../x' }))), undefined);
  const option = source('git://example.com/a', { 'git.fullurl': '--upload-pack=x' });
  t.throws(() => remoteSourceIn(definitionOf(option)), { message: /invalid address of a Git repository/ });
});

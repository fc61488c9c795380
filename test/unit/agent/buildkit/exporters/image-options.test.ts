import test from 'ava';
import { checkExporter, imageOptionsOf } from '#agent/buildkit/exporters/image-options.ts';

test('options of an image: compression, media types, annotations and times', (t) => {
  const attrs = {
    compression: 'zstd',
    'compression-level': '19',
    'force-compression': 'true',
    'annotation.a': '1',
    'annotation-index-descriptor.b.c': '2',
    'annotation-manifest[linux/arm64].d': '3',
    'rewrite-timestamp': 'true',
  };
  t.notThrows(() => checkExporter('moby', attrs, '1000'));
  t.deepEqual(imageOptionsOf(attrs, '1000'), {
    compression: 'zstd',
    level: 19,
    isForced: true,
    isDockerType: false,
    annotations: [
      { place: 'manifest', platform: undefined, key: 'a', value: '1' },
      { place: 'index-descriptor', platform: undefined, key: 'b.c', value: '2' },
      { place: 'manifest', platform: 'linux/arm64', key: 'd', value: '3' },
    ],
    epoch: 1000,
    rewriteTimes: true,
  });
  t.true(imageOptionsOf({ 'oci-mediatypes': 'false' }, undefined).isDockerType);
});

test('option without support or with a wrong value: refused with its name and value', (t) => {
  const cases: readonly [type: string, name: string, value: string, message: RegExp][] = [
    [
      'moby',
      'compression',
      'estargz',
      /^compression=estargz is not supported: use gzip, zstd, uncompressed$/,
    ],
    ['moby', 'compression-level', '10', /^compression-level=10: expected a number up to 9$/],
    ['moby', 'unpack', 'maybe', /unpack=maybe is not supported/],
    ['oci', 'containerimage.config', '{}', /^--output type=oci: containerimage.config={} is not supported$/],
    ['local', 'mode', 'delete', /mode=delete is not supported/],
    ['local', 'platform-split', 'maybe', /platform-split=maybe is not supported/],
    ['moby', 'source-date-epoch', 'now', /^SOURCE_DATE_EPOCH=now: expected a whole number$/],
    [
      'moby',
      'source-date-epoch',
      '9000000000000',
      /^SOURCE_DATE_EPOCH=9000000000000: expected a number up to /,
    ],
  ];
  for (const [type, name, value, message] of cases)
    t.throws(() => checkExporter(type, { [name]: value }, undefined), { message }, name);
});

test('option that BuildKit ignores for this output: accepted with a warning', (t) => {
  const cases = [
    ['moby', 'constructor', '--output type=image: constructor has no effect'],
    ['oci', 'push', '--output type=oci: push has no effect'],
    ['local', 'compression', '--output type=local: compression has no effect'],
    [
      'docker',
      'rewrite-timestamp',
      '--output type=docker: rewrite-timestamp has no effect without the build argument SOURCE_DATE_EPOCH',
    ],
  ] as const;
  for (const [type, name, warning] of cases)
    t.deepEqual(checkExporter(type, { [name]: 'true' }, undefined), [warning]);
});

test("flags of BuildKit's exporters, and annotations: accepted without a warning", (t) => {
  const image = [
    'oci-mediatypes',
    'oci-artifact',
    'attestation-inline',
    'prefer-nondist-layers',
    'force-compression',
  ];
  const stored = ['push', 'push-by-digest', 'registry.insecure', 'unpack', 'store', 'name-canonical'];
  const flags = {
    image: [...image, ...stored, 'danging-name-empty-only', 'unsafe-internal-store-allow-incomplete'],
    oci: [...image, 'tar'],
    docker: [...image, 'tar'],
    local: ['platform-split', 'attestation-prefix'],
    tar: ['platform-split', 'attestation-prefix'],
  };
  for (const [type, names] of Object.entries(flags))
    for (const value of ['true', 'False', '0']) {
      const attrs = Object.fromEntries([...names, 'annotation.a'].map((name) => [name, value]));
      t.deepEqual(checkExporter(type, attrs, undefined), [], type);
    }
});

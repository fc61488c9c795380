import test from 'ava';
import { manifestTypeOf, parseImageConfig, parseIndex, parseManifest } from '#agent/core/image/oci.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { chainIds, isDigest, sha256Of } from '#proto/image/digest.ts';
import { patternOf } from '#proto/image/pattern.ts';
import {
  choosePlatform,
  formatPlatform,
  HOST_PLATFORM,
  parsePlatform,
  platformWarnings,
  samePlatform,
} from '#proto/image/platform.ts';
import fc from '#test/support/fast-check.ts';

const DIGEST = `sha256:${'ab'.repeat(32)}`;

test('platform: different spellings of the same platform are equal', (t) => {
  t.is(formatPlatform(parsePlatform('linux/x86_64')), 'linux/amd64');
  t.is(formatPlatform(parsePlatform('aarch64')), 'linux/arm64');
  t.is(formatPlatform(parsePlatform('linux/arm')), 'linux/arm/v7');
  t.true(samePlatform(parsePlatform('linux/arm64/v8'), parsePlatform('linux/arm64')));
  t.false(samePlatform(parsePlatform('linux/arm/v6'), parsePlatform('linux/arm/v7')));
  t.is(formatPlatform(parsePlatform('armhf')), 'linux/arm/v7');
  for (const text of ['', 'a/b/c/d', 'linux/', 'li nux/amd64']) {
    t.throws(() => parsePlatform(text), { instanceOf: ShoalError, message: /invalid (OS )?component/ }, text);
  }
});

test('platform: a single word that names no system and no architecture is refused', (t) => {
  t.is(parsePlatform('windows').os, 'windows');
  t.is(formatPlatform(parsePlatform('s390x')), 'linux/s390x');
  t.throws(() => parsePlatform('foobar'), {
    instanceOf: ShoalError,
    message: /unknown operating system or architecture/,
  });
});

test('platform: of an index the exact platform is chosen, else an older variant, else a 32-bit one', (t) => {
  const entry = (platform?: string): { mediaType: string; digest: string; size: number } => ({
    mediaType: 'm',
    digest: sha256Of(platform ?? 'none'),
    size: 1,
    ...(platform !== undefined && { platform: parsePlatform(platform) }),
  });
  const [amd64, v6, v7, none] = [entry('linux/amd64'), entry('linux/arm/v6'), entry('linux/arm/v7'), entry()];
  t.is(choosePlatform([v6, amd64, v7], parsePlatform('linux/amd64')), amd64);
  t.is(choosePlatform([amd64, v6], parsePlatform('linux/arm/v7')), v6);
  t.is(choosePlatform([v6, v7], parsePlatform('linux/arm/v7')), v7);
  t.is(choosePlatform([v7], parsePlatform('linux/arm/v6')), undefined);
  t.is(choosePlatform([v6, v7], parsePlatform('linux/arm64')), v7);
  const [i386, v3] = [entry('linux/386'), entry('linux/amd64/v3')];
  t.is(choosePlatform([i386], parsePlatform('linux/amd64')), i386);
  t.is(choosePlatform([i386, v3, amd64], parsePlatform('linux/amd64')), amd64);
  t.is(choosePlatform([i386, amd64, v3], parsePlatform('linux/amd64/v4')), v3);
  t.is(choosePlatform([v3], parsePlatform('linux/amd64')), undefined);
  t.is(choosePlatform([amd64, none], parsePlatform('linux/arm64')), undefined);
  t.is(
    choosePlatform([none], parsePlatform('linux/arm64')),
    none,
    'the only entry is used even without a platform',
  );
});

test('platform: an image that needs emulation causes a warning, unless its platform was requested', (t) => {
  const [own] = platformWarnings({ os: 'linux', architecture: 's390x' }, undefined);
  t.regex(
    own ?? '',
    /^The requested image's platform \(linux\/s390x\) does not match the detected host platform \(linux\//,
  );
  t.deepEqual(platformWarnings({ os: 'linux', architecture: 's390x' }, 'linux/s390x'), []);
  t.deepEqual(platformWarnings(HOST_PLATFORM, undefined), []);
  t.deepEqual(platformWarnings(undefined, undefined), []);
});

test('digest: only complete digests with a known algorithm are valid', (t) => {
  t.true(isDigest(DIGEST));
  t.true(isDigest(`sha512:${'0'.repeat(128)}`));
  for (const text of [
    '',
    'sha256:',
    'sha256:ab',
    `SHA256:${'a'.repeat(64)}`,
    `${DIGEST}:x`,
    `sha256:${'A'.repeat(64)}`,
  ]) {
    t.false(isDigest(text), text);
  }
  t.deepEqual(chainIds([DIGEST]), [DIGEST]);
  t.is(chainIds([DIGEST, DIGEST])[1], sha256Of(`${DIGEST} ${DIGEST}`));
});

const descriptor = { mediaType: 'm', digest: DIGEST, size: 1 };
const bytes = (document: unknown): Buffer => Buffer.from(JSON.stringify(document));

test('image documents: missing and invalid fields are reported', (t) => {
  const wrong: readonly [() => unknown, RegExp][] = [
    [() => parseManifest(Buffer.from('{')), /^manifest is not valid JSON$/],
    [() => parseManifest(bytes([])), /^manifest is not a JSON object$/],
    [() => parseManifest(bytes({ schemaVersion: 1 })), /schema version 1 are not supported/],
    [() => parseManifest(bytes({ schemaVersion: 2 })), /^manifest: config is missing$/],
    [
      () => parseManifest(bytes({ schemaVersion: 2, config: descriptor, layers: {} })),
      /layers must be a list/,
    ],
    [
      () =>
        parseManifest(bytes({ schemaVersion: 2, config: { ...descriptor, digest: '../../x' }, layers: [] })),
      /config has no valid digest/,
    ],
    [
      () => parseManifest(bytes({ schemaVersion: 2, config: { ...descriptor, size: -1 }, layers: [] })),
      /config has no valid size/,
    ],
    [() => parseIndex(bytes({ manifests: [null] })), /manifests\[0\] is missing/],
    [() => parseImageConfig(bytes({ rootfs: { diff_ids: ['x'] } })), /diff_ids must be a list of digests/],
    [() => parseImageConfig(bytes({ rootfs: { diff_ids: [] } })), /architecture and os are missing/],
  ];
  for (const [parse, message] of wrong) t.throws(parse, { instanceOf: ShoalError, message });
});

test('image documents: the type of a manifest comes from the header, its mediaType or its structure', (t) => {
  t.is(
    manifestTypeOf(bytes({ manifests: [] }), 'application/vnd.x+json; charset=utf-8'),
    'application/vnd.x+json',
  );
  t.is(manifestTypeOf(bytes({ mediaType: 'mine' }), 'application/json'), 'mine');
  t.regex(manifestTypeOf(bytes({ manifests: [] }), undefined), /image\.index/);
  t.regex(manifestTypeOf(bytes({ layers: [] }), undefined), /image\.manifest/);
});

test('image documents: for any JSON the parsers return a document or throw a ShoalError', async (t) => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      for (const parse of [parseManifest, parseIndex, parseImageConfig]) {
        try {
          parse(bytes(value));
        } catch (error) {
          t.true(error instanceof ShoalError, String(error));
        }
      }
    }),
  );
  t.pass();
});

test("shell patterns: match like Go's path.Match", async (t) => {
  t.true(matchesPattern('a*', 'abc'));
  t.false(matchesPattern('a*', 'a/b'));
  t.true(matchesPattern('me/*:1.?', 'me/app:1.2'));
  t.true(matchesPattern('[a-c]x', 'bx'));
  t.true(matchesPattern('[^a]x', 'bx'));
  t.true(matchesPattern('a\\*', 'a*'));
  t.false(matchesPattern('[a', '[a'), 'a malformed pattern matches nothing');
  await fc.assert(
    fc.property(
      fc.string(),
      fc.string(),
      (pattern, text) => typeof matchesPattern(pattern, text) === 'boolean',
    ),
  );
});

function matchesPattern(pattern: string, text: string): boolean {
  return patternOf(pattern)?.test(text) ?? false;
}

import test from 'ava';
import type { StackBuild } from '#deploy/cli/compose/builds.ts';
import { chooseImages } from '#deploy/cli/stack/promotion/choices.ts';
import type { ReleasedService } from '#proto/api/releases.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';

const [A, B] = ['a', 'b'].map((letter) => `sha256:${letter.repeat(64)}`);

interface Case {
  /** The images in the files; `./FOLDER` for a build. */
  readonly files: Readonly<Record<string, string>>;
  readonly mounts?: readonly object[];
  readonly source: Readonly<Record<string, string | Partial<ReleasedService>>>;
  readonly own?: Case['source'];
}

function released(stack: string, services: Case['source']): ReleasedService[] {
  return Object.entries(services).map(([name, given]) => {
    const { Image = '', ...rest } = typeof given === 'string' ? { Image: given } : given;
    return { Name: `${stack}_${name}`, Image, Mounts: {}, Stored: [Image], ...rest };
  });
}

function choose({ files, mounts = [], source, own = {} }: Case) {
  const builds = Object.entries(files).flatMap(([service, context]): StackBuild[] =>
    context.startsWith('./')
      ? [{ service, fullName: `shop_${service}`, image: `shop-${service}`, build: { context }, secrets: [] }]
      : [],
  );
  const Services = Object.entries(files).map(([name, image]) => ({
    Name: `shop_${name}`,
    TaskTemplate: {
      ContainerSpec: { Image: image.startsWith('./') ? `shop-${name}` : image, Mounts: mounts },
    },
  }));
  const { choices, findings } = chooseImages(
    {
      name: 'shop',
      stack: { Services },
      builds,
      uploads: [{ shown: './site', image: 'shop-site:2-beef', entries: [] }],
    },
    {
      stack: 'test',
      shown: 'qa/test',
      source: { Services: released('test', source) },
      own: released('shop', own),
    },
  );
  return {
    images: choices.map(({ service, image, needs }) => `${service} ${image} ${needs}`),
    problems: findings.problems.map(formatProblem),
    warnings: findings.warnings.map(formatProblem),
  };
}

test('promotion: services get the digests of the source under the names of the files', (t) => {
  const { images, problems, warnings } = choose({
    files: { web: './app', db: 'mirror.test/postgres:16' },
    source: { web: `shoal.internal/qa/test-web:latest@${A}`, db: `postgres:17@${B}` },
  });
  t.deepEqual(images, [`shop_web shop-web:latest@${A} copy`, `shop_db mirror.test/postgres:17@${B} pull`]);
  t.deepEqual(problems, []);
  t.regex(
    String(warnings),
    /^service db: image: the files name mirror.test\/postgres:16, but it gets mirror.test\/postgres:17@/,
  );
});

test('promotion: an image that the service has is copied again only if no node has it', (t) => {
  const [files, source] = [{ web: './app' }, { web: `test-web:latest@${A}` }];
  const Image = `shoal.internal/live/shop-web:latest@${A}`;
  t.deepEqual(choose({ files, source, own: { web: Image } }).images, [`shop_web ${Image} nothing`]);
  t.regex(String(choose({ files, source, own: { web: { Image, Stored: [] } } }).images), /copy$/);
});

test('promotion: a service that the source lacks gets the image of the same build or name', (t) => {
  const files = { web: './app', cron: './app', 'web-pre-start-1': 'shop-web', other: './other' };
  const { images, problems } = choose({ files, source: { web: `test-web:latest@${A}` } });
  t.deepEqual(images, [
    `shop_web shop-web:latest@${A} copy`,
    `shop_cron shop-cron:latest@${A} copy`,
    `shop_web-pre-start-1 shop-web:latest@${A} copy`,
  ]);
  t.deepEqual(problems, [
    'service other: image: qa/test has no image for it: add the service there, or leave it out with --only',
  ]);
  const source = { web: `test-web:latest@${A}`, 'web-pre-start-1': `test-web:latest@${B}` };
  t.regex(String(choose({ files, source }).problems), /^service cron: image: qa\/test has no image/);
});

test('promotion: another program under the same name is never taken, and no tag is resolved instead', (t) => {
  const [files, source] = [{ mail: 'postfix:3' }, { mail: `mailhog:1@${A}` }];
  t.regex(
    String(choose({ files, source }).problems),
    /^service mail: image: qa\/test has no postfix:3 for it/,
  );
  t.is(choose({ files, source, own: { mail: `postfix:2@${B}` } }).problems.length, 1);
  const kept = [`shop_mail postfix:3@${B} nothing`];
  t.deepEqual(choose({ files, source, own: { mail: `postfix:3@${B}` } }).images, kept);
  t.deepEqual(choose({ files: { mail: `postfix:3@${B}` }, source }).images, kept);
});

test('promotion: an image that is no part of a release, or has no digest, is refused', (t) => {
  for (const db of [
    ...(['updating', 'by-hand', 'failed'] as const).map((Doubt) => ({ Image: `db:1@${A}`, Doubt })),
    'db:1',
  ]) {
    const { images, problems } = choose({ files: { db: 'db:1' }, source: { db } });
    t.deepEqual(images, []);
    t.regex(String(problems), /^service db: image: test_db of qa\/test has /);
  }
});

test('promotion: a mounted image is promoted, and a directory of the project is compared', (t) => {
  const { images, warnings } = choose({
    files: { web: 'nginx:1' },
    mounts: [
      { Type: 'image', Source: 'assets:1', Target: '/assets' },
      { Type: 'image', Source: 'shoal.internal/live/shop-site:2-beef', Target: '/site' },
    ],
    source: {
      web: {
        Image: `nginx:1@${A}`,
        Mounts: { '/assets': `assets:1@${B}`, '/site': `shoal.internal/qa/test-site:2-cafe@${A}` },
      },
    },
  });
  t.deepEqual(images, [`shop_web nginx:1@${A} pull`, `shop_web assets:1@${B} pull`]);
  t.deepEqual(warnings, [
    'service web: volumes: /site gets the files of this checkout, which differ from those of qa/test',
  ]);
});

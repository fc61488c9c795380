import { chmodSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { findCompose } from '#deploy/cli/compose/compose-program.ts';
import { loadStack } from '#deploy/cli/compose/load.ts';
import fc from '#test/support/fast-check.ts';
import { sized } from '#test/support/suite.ts';
import { placesOf, specOf } from '../../../unit/deploy/cli/compose/translated.ts';
import { COMPOSE_ENV as env, writeProject } from './compose-project.ts';

/* Reads files through the real Docker Compose. */

test('compose: values arrive as they were written, whatever they look like in YAML', async (t) => {
  const pieces = [
    '$',
    '$$',
    ' ',
    '\n',
    '\t',
    '\r',
    '"',
    "'",
    '#',
    ': ',
    '- ',
    '\\',
    'ä',
    '😀',
    '\u0085',
    'a',
    '0',
  ];
  const values = [
    ...[
      'no',
      'on',
      'true',
      'True',
      'null',
      '~',
      '010',
      '0o17',
      '1e999',
      '1_000',
      '12:30',
      '2001-01-01',
      '<<',
      '=',
      '',
    ],
    `0x${'f'.repeat(40)}`,
    ...(await fc.sample(fc.string({ unit: fc.constantFrom(...pieces), maxLength: 6 }), {
      numRuns: sized({ short: 300, full: 5000 }),
    })),
  ].filter((value) => !value.startsWith('\n')); // Compose 2 prints such a value without its first character.
  const written = values.map((value) => value.replaceAll('$', '$$$$'));
  const web = {
    image: 'web',
    command: written,
    environment: Object.fromEntries(written.map((value, at) => [`V${at}`, value])),
  };
  const text = JSON.stringify({ services: { web } }).replaceAll('\u0085', '\\N');
  const { stack } = await loadStack({ cwd: writeProject(t, { 'compose.yaml': text }), env });
  const { args, env: variables } = specOf(stack, 'web').task.container;
  t.deepEqual(args, values);
  t.deepEqual(variables, values.map((value, at) => `V${at}=${value}`).sort());
});

test('compose: short forms, .env, env_file and secrets from variables are resolved', async (t) => {
  const cwd = writeProject(t, {
    '.env': "TAG=2\nTOKEN='a$b\nNEXT=c'\nEMPTY=\n",
    'web.env': 'FROM_FILE=1\n',
    'compose.yaml': `
version: "3"
services:
  web:
    image: web:\${TAG:-\${NOT_NEEDED}}
    env_file: web.env
    environment: [FROM_SHELL, ABSENT]
    restart: no
    shm_size: 1.5g
    ports: ["8000-8001:80-81", "127.0.0.1:9000:90"]
    secrets: [{source: token, mode: 0440}, empty, shell]
    configs: [inline]
    volumes: ["/srv/a:/a", {type: bind, source: /srv/b, target: /b, bind: {create_host_path: false}}]
  debug: {image: "debug:\${ONLY_FOR_DEBUG}", profiles: [debug]}
secrets: {token: {environment: TOKEN}, empty: {environment: EMPTY}, shell: {environment: FROM_SHELL}, unused: {file: absent}}
configs: {inline: {content: "$$1 \${TAG}"}}
`,
  });
  const { name, stack, problems, warnings } = await loadStack({ cwd, env: { ...env, FROM_SHELL: 's' } });
  t.is(name, 'shop');
  t.deepEqual(problems, []);
  t.deepEqual(warnings, []);
  const { task, endpoint, labels } = specOf(stack, 'web');
  t.like(labels, { 'shoal.ports.loopback': '127.0.0.1:9000:90' });
  t.like(task.container, {
    image: 'web:2',
    env: ['ABSENT', 'FROM_FILE=1', 'FROM_SHELL=s'],
    shmSize: 1.5 * 2 ** 30,
  });
  t.is(task.restart?.condition, 'none');
  t.deepEqual(
    task.container.secrets?.map(({ target }) => target?.mode),
    [0o444, 0o444, 0o440],
  );
  t.deepEqual(
    task.container.mounts?.map(({ bind }) => bind?.createMountpoint),
    [true, undefined],
  );
  t.deepEqual(
    endpoint?.ports?.map(({ publishedPort }) => publishedPort),
    [8000, 8001],
  );
  t.deepEqual(
    [...(stack.Secrets ?? []), ...(stack.Configs ?? [])].map(({ Data }) => atob(Data as string)),
    ['{{""}}', 's', 'a$b\nNEXT=c', '$1 2'],
  );
});

test('compose: binds of the project are told from those of the node, also in other files and from a folder below', async (t) => {
  const folder = writeProject(t, {
    '.env': 'SCRIPT=./run.sh\n',
    'run.sh': 'true\n',
    large: new Uint8Array(2 ** 20),
    'base/base.yaml': 'services: {base: {image: web, env_file: base.env, volumes: ["./conf:/conf:ro"]}}',
    'base/base.env': 'A=1\n',
    'base/conf/sub/a.ini': 'a\n',
    'compose.yaml': `
services:
  web:
    extends: {file: base/base.yaml, service: base}
    volumes: ["\${SCRIPT}:/run.sh:ro", "\${HERE}/run.sh:/absolute", "~/a:/home", "./large:/large:ro", "./data:/data"]
`,
  });
  chmodSync(join(folder, 'run.sh'), 0o755);
  mkdirSync(join(folder, 'data'));
  const { name, stack, problems, directory } = await loadStack({
    name: 'Shop',
    cwd: join(folder, 'data'),
    env: { ...env, HERE: folder },
  });
  t.deepEqual([name, directory], ['Shop', folder]);
  const { configs = [], mounts = [] } = specOf(stack, 'web').task.container;
  t.deepEqual(configs.map(({ target }) => `${target?.name} ${target?.mode.toString(8)}`).sort(), [
    '/absolute 755',
    '/conf/sub/a.ini 644',
    '/run.sh 755',
  ]);
  t.deepEqual(mounts.map(({ type, target }) => `${target} ${type}`).sort(), [
    '/conf tmpfs',
    '/data volume',
    '/home bind',
    '/large image',
  ]);
  t.deepEqual(problems, []);
});

test('compose: with --strict, unset variables and missing files are refused at once, without the text of a password', async (t) => {
  const cwd = writeProject(t, {
    'web.env': 'PASSWORD=abc$hunter2\n',
    'compose.yaml': `
services:
  web: {image: web, env_file: web.env, environment: {URL: "http://\${HOST}/", FINE: "\${FINE:-}"}, secrets: [key, token]}
secrets: {key: {file: ./key}, token: {environment: TOKEN}}
`,
  });
  const { problems } = await loadStack({ cwd, env, isStrict: true });
  t.deepEqual(placesOf(problems).sort(), [
    '',
    'secrets.key.file',
    'secrets.token.environment',
    'web environment.URL',
  ]);
  t.regex(JSON.stringify(problems), /the environment variable HOST is not set.*\$\{HOST:-\}/);
  t.notRegex(JSON.stringify(problems), /hunter2/);
});

test('compose: an unset variable is a warning, except in images, mount sources and passwords', async (t) => {
  const cwd = writeProject(t, {
    '.env': 'TAG=v$VERSION\nSITE=www.$DOMAIN\nUNUSED=$NOTHING\n',
    'web.env': 'MAIL=$SENDER\nDB_PASSWORD=abc$DEF\n',
    'compose.yaml': `
services:
  web:
    image: web:\${TAG}
    env_file: web.env
    command: serve \${FLAGS}
    environment: ["SMTP_HOST=\${SMTP}", "SITE=\${SITE}", "ADMIN_PASSWORD=\${ADMIN}", "DB=pg://me:\${LOGIN}@db"]
    volumes: ["\${DATA}/db:/data"]
`,
  });
  const { problems, warnings, stack } = await loadStack({ cwd, env });
  const refused = [
    '',
    'web environment.ADMIN_PASSWORD',
    'web environment.DB',
    'web image',
    'web volumes.source',
  ];
  t.deepEqual(placesOf(problems).sort(), refused);
  const keys = ['command', 'environment.MAIL', 'environment.SITE', 'environment.SMTP_HOST'];
  t.deepEqual(
    placesOf(warnings).sort(),
    keys.map((key) => `web ${key}`),
  );
  t.deepEqual(
    stack.UnsetVariables?.map(({ Service, Key }) => `${Service} ${Key}`).sort(),
    keys.map((key) => `shop_web ${key}`),
  );
});

test('compose: the request names the services that may end, that start first, and that are inactive', async (t) => {
  const cwd = writeProject(t, {
    'compose.yaml': `
services:
  setup: {image: web}
  db: {image: db, restart: always}
  web: {image: web, deploy: {update_config: {order: start-first}}}
  admin.ui: {image: web, profiles: [tools], env_file: missing.env}
`,
  });
  const { MayEnd, StartsFirst, Inactive } = (await loadStack({ cwd, env })).stack;
  t.deepEqual([MayEnd, StartsFirst, Inactive], [['shop_setup', 'shop_web'], ['shop_web'], ['shop_admin-ui']]);
});

test('compose: if it cannot read the files, the error has its reason and the unset variables, but no value', async (t) => {
  const load = (files: Record<string, string | Uint8Array>): Promise<unknown> =>
    loadStack({ cwd: writeProject(t, files), env });
  const web = (keys: string): Record<string, string> => ({
    'compose.yaml': `services: {web: {image: web, ${keys}}}`,
  });
  await t.throwsAsync(load({}), { message: /there is no compose\.yaml in .*shop/ });
  await t.throwsAsync(loadStack({ cwd: writeProject(t, web('init: true')), env, name: 'compose.yaml' }), {
    message: /name of the stack: name a file with -f/,
  });
  await t.throwsAsync(load(web('volumes: ["$DATA:/data"]')), {
    message: /the environment variable DATA is not set/,
  });
  await t.throwsAsync(load({ ...web('env_file: e'), e: Buffer.from('A=ä\n', 'latin1') }), {
    message: /not UTF-8/,
  });
  await t.throwsAsync(load(web('user: "a\\Lb"')), { message: /U\+2028/ });
  for (const files of [
    { ...web('init: true'), '.env': 'A="hunter2\n' },
    web(`environment: {A: "hunter2\${"}`),
  ])
    t.notRegex((await t.throwsAsync(load(files))).message, /hunter2/);
});

test('compose: without it, or with version 1, the error says what to install', async (t) => {
  const cwd = writeProject(t, { 'old/docker-compose': '#!/bin/sh\necho 1.29.2\n' });
  await t.throwsAsync(findCompose({ cwd, env: { PATH: cwd } }), {
    message: /neither.*Install the package docker-compose/,
  });
  chmodSync(join(cwd, 'old/docker-compose'), 0o755);
  await t.throwsAsync(findCompose({ cwd, env: { PATH: join(cwd, 'old') } }), {
    message: /has version 1\.29\.2\. Install/,
  });
});

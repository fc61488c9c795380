import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type LoadedStack, loadStack } from '#deploy/cli/compose/load.ts';
import type { LoadOpts } from '#deploy/cli/compose/project-files.ts';
import { decrypt } from '#deploy/cli/compose/sops/sops.ts';
import { parseVariables } from '#deploy/cli/compose/sops/variables.ts';
import type { NamedJson } from '#proto/api/stacks.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { trackAll } from '#test/support/git.ts';
import { specOf } from '../../../unit/deploy/cli/compose/translated.ts';
import { COMPOSE_ENV, writeProject } from './compose-project.ts';

/* Uses the real sops if the machine has it, as the release tests do. Debian has none, so a script stands in otherwise. */

const HAS_SOPS = findProgram('sops') !== undefined && findProgram('age-keygen') !== undefined;
const STAND_IN = `#!/bin/sh
for path; do :; done
name=$(basename "$path")
cmp -s "$path" "$name.copy" || { echo "MAC mismatch" >&2; exit 51; }
[ -e "$SOPS_AGE_KEY_FILE" ] || { echo "Failed to get the data key" >&2; exit 128; }
base64 -d "$name.plain"
`;

/** Writes a project, and encrypts some of its files. Returns the options that load it. */
function project(
  t: ExecutionContext,
  files: Record<string, string>,
  formats: Record<string, 'dotenv' | 'binary'>,
): LoadOpts {
  const cwd = writeProject(t, { ...files, 'bin/sops': STAND_IN });
  const key = join(cwd, 'key.txt');
  chmodSync(join(cwd, 'bin/sops'), 0o755);
  writeFileSync(key, HAS_SOPS ? execFileSync('age-keygen', { stdio: 'pipe' }) : '');
  for (const [name, format] of Object.entries(formats)) {
    const path = join(cwd, name);
    const age = /age1\w+/.exec(readFileSync(key, 'utf8'))?.[0] ?? '';
    if (HAS_SOPS)
      execFileSync('sops', [
        'encrypt',
        '--age',
        age,
        '--input-type',
        format,
        '--output-type',
        format,
        '-i',
        path,
      ]);
    else imitate(path, format);
  }
  const PATH = HAS_SOPS ? COMPOSE_ENV.PATH : `${cwd}/bin:${COMPOSE_ENV.PATH}`;
  return { cwd, env: { ...COMPOSE_ENV, PATH, SOPS_AGE_KEY_FILE: key } };
}

function imitate(path: string, format: 'dotenv' | 'binary'): void {
  const plain = readFileSync(path, 'utf8');
  const cipher = (): string => `ENC[AES256_GCM,data:${randomUUID()},type:str]`;
  const text =
    format === 'binary'
      ? JSON.stringify({ data: cipher(), sops: { mac: cipher() } })
      : `${plain.replace(/^([^#=\n]+)=.+$/gm, (_line, name) => `${name}=${cipher()}`)}\nsops_mac=${cipher()}\nsops_version=3\n`;
  writeFileSync(`${path}.plain`, Buffer.from(plain).toString('base64'));
  for (const each of [path, `${path}.copy`]) writeFileSync(each, text);
}

const textIn = (object: NamedJson | undefined): string =>
  Buffer.from(String(object?.['Data']), 'base64').toString();

/** Returns the variables that a task of web gets. */
function variablesOf({ stack }: LoadedStack): Record<string, string> {
  const { env = [], secrets = [] } = specOf(stack, 'web').task.container;
  return Object.fromEntries([
    ...env.map((entry) => entry.split(/=(.*)/s)),
    ...secrets.flatMap(({ name, environment }) =>
      environment ? [[environment.name, textIn(stack.Secrets?.find(({ Name }) => Name === name))]] : [],
    ),
  ]);
}

const VARIABLES = `# a comment
PLAIN=planted#1
export QUOTED="planted \\"2\\"\\tend"
SINGLE='planted $PLAIN \\n'
REMARK=planted 3 # why
URL=postgres://u:$\{PLAIN}@db$OTHER/$\{NAME:-shop}
DOLLARS=planted$$4
EMPTY=
OVERRIDDEN=planted
`;

test('sops: an env_file gives the variables that Compose reads from its plain text, and no spec has them', async (t) => {
  const compose =
    'services: {web: {image: web, env_file: [plain.env, "$STAGE.env"], environment: {OVERRIDDEN: own}}}';
  const files = {
    'compose.yaml': compose,
    'live.env': VARIABLES,
    'plain.env': 'EMPTY=first\nOTHER=1',
    '.env': 'STAGE=live',
  };
  const loaded = await loadStack(project(t, files, { 'live.env': 'dotenv' }));
  t.deepEqual([loaded.problems, loaded.warnings], [[], []]);
  t.deepEqual(variablesOf(loaded), variablesOf(await loadStack(project(t, files, {}))));
  t.notRegex(JSON.stringify(loaded.stack.Services), /planted|ENC|sops_/);
  t.is(parseVariables('A=own\nB=$A', {}, { path: 'a.env', earlier: [['A', 'first']] }).get('B'), 'own');
  t.is(parseVariables('A=pa$word', {}, { path: 'a.env' }).get('A'), 'pa$word');
});

test("sops: only the variables that a preview's file sets count as its own secrets", async (t) => {
  const files = {
    'compose.yaml': 'services: {web: {image: web, env_file: live.env}}',
    'compose.preview.yaml': 'services: {web: {env_file: test.env}}',
    'live.env': 'STRIPE=live\nSENTRY=live',
    'test.env': 'STRIPE=test',
  };
  const opts = project(t, files, { 'live.env': 'dotenv', 'test.env': 'dotenv' });
  trackAll(opts.cwd);
  const preview = { name: 'x', of: 'shop', project: 'default', httpsPort: 443 };
  const { Secrets = [], OwnSecrets } = (await loadStack({ ...opts, name: 'shop-x', preview })).stack;
  t.deepEqual(Secrets.map((each) => `${textIn(each)} ${OwnSecrets?.includes(each.Name)}`).sort(), [
    'live false',
    'test true',
  ]);
});

test('sops: secrets, configs, secrets of builds and .env are decrypted, and plans hide the values', async (t) => {
  const compose = `
services:
  web:
    build: {context: ., secrets: [key]}
    command: [serve, "--pin=$PIN"]
    environment: {URL: "redis://:$PIN@cache", PORT: 80}
    secrets: [key, sealed]
    configs: [site]
secrets: {key: {file: key}, sealed: {file: key, x-shoal-decrypt: false}}
configs: {site: {file: site.conf}}`;
  const files = {
    'compose.yaml': compose,
    key: 'planted key\n',
    'site.conf': 'planted site',
    '.env': 'PIN=planted-pin',
    Dockerfile: '',
  };
  const loaded = await loadStack(
    project(t, files, { key: 'binary', 'site.conf': 'binary', '.env': 'dotenv' }),
  );
  const { stack, builds, decrypted, problems, warnings } = loaded;
  t.deepEqual(problems, []);
  t.is(textIn(stack.Secrets?.find(({ Name }) => Name === 'shop_key')), 'planted key\n');
  t.regex(textIn(stack.Secrets?.find(({ Name }) => Name === 'shop_sealed')), /ENC\[/);
  t.is(textIn(stack.Configs?.[0]), 'planted site');
  t.deepEqual(builds[0]?.secrets, [{ id: 'key', value: 'planted key\n' }]);
  t.deepEqual(variablesOf(loaded), { PORT: '80', URL: 'redis://:planted-pin@cache' });
  t.deepEqual(specOf(stack, 'web').task.container.env, ['PORT=80']);
  t.deepEqual(
    warnings.map(({ Key }) => Key),
    ['command'],
  );
  const Fields = {
    shop_web: [{ Field: 'Args', Removed: ['--pin=planted-before'], Added: ['--pin=planted-pin'] }],
  };
  const plan = {
    Fields,
    Problems: [{ Message: 'found planted-pin' }],
    Dangers: [],
    Jobs: [],
    Objects: [],
    Services: [],
    Complete: true,
    Unchanged: false,
  };
  t.notRegex(JSON.stringify(decrypted.hideInPlan(plan)), /planted/);
});

test('sops: without the program or the key, with a changed file, or with cipher text elsewhere, nothing is deployed', async (t) => {
  const files = { 'compose.yaml': 'services: {web: {image: web, env_file: s.env}}', 's.env': 'A=1\nB=2\n' };
  const opts = project(t, files, { 's.env': 'dotenv' });
  const path = join(opts.cwd, 's.env');
  await t.throwsAsync(loadStack({ ...opts, env: { ...opts.env, SOPS_AGE_KEY_FILE: '/missing' } }), {
    message: /^s\.env is encrypted with SOPS, but sops cannot decrypt it: Failed to get the data key/,
  });
  await t.throwsAsync(decrypt(path, 'dotenv', { ...opts, env: { PATH: '/missing' } }), {
    message: /no program sops/,
  });
  const [line = '', ...rest] = readFileSync(path, 'utf8').split('\n');
  writeFileSync(path, rest.join('\n'));
  await t.throwsAsync(loadStack(opts), { message: /MAC mismatch/ });
  writeFileSync(path, line);
  t.like((await loadStack(opts)).problems, [{ Service: 'web', Key: 'environment.A' }]);
  await t.throwsAsync(loadStack(project(t, files, { 's.env': 'binary' })), {
    message: /encrypted as binary, expected lines NAME=VALUE/,
  });
});

test('sops: an encrypted .env has the forms of variables that Compose reads from its plain text', async (t) => {
  const words = ['x', '%{SET}', '%{UNSET:-%{SET:+a$$b}}c', '$UNSET', '%{UNSET}'];
  const forms = ['SET', 'EMPTY', 'UNSET']
    .flatMap((name) =>
      ['-', ':-', '+', ':+'].flatMap((sign) => words.map((word) => `<%{${name}${sign}${word}}>`)),
    )
    .concat('%{SET:?no}', '%{EMPTY?no}', '$%{SET}', '$1 $', '"\\%{SET} %{SET}}"', '%{EMPTY:-a}%{SET:+b}');
  const lines = forms.map((form, at) => `V${at}=${form.replaceAll('%', '$')}\n`);
  const files = {
    'compose.yaml': `services: {web: {image: web, environment: [${forms.map((_form, at) => `V${at}`)}]}}`,
    '.env': `SET=one\nEMPTY=\n${lines.join('')}`,
  };
  const expected = variablesOf(await loadStack(project(t, files, {})));
  t.is(expected['V42'], '<a$bc>');
  t.deepEqual(variablesOf(await loadStack(project(t, files, { '.env': 'dotenv' }))), expected);
  for (const form of ['{UNSET?planted}', '{EMPTY:?}', '{planted', '{planted/a/b}']) {
    const faulty = { ...files, '.env': `EMPTY=\nA=$${form}\n` };
    await t.throwsAsync(loadStack(project(t, faulty, {})));
    await t.throwsAsync(loadStack(project(t, faulty, { '.env': 'dotenv' })), {
      message: /\.env: A: (?!.*planted)/,
    });
  }
});

test('sops: files with a byte order mark and CRLF are decrypted, and damaged ones are refused', async (t) => {
  const files = {
    'compose.yaml':
      'services: {web: {image: web, env_file: s.env, environment: [A], secrets: [key]}}\nsecrets: {key: {file: key}}',
    key: 'planted\r\n',
    '.env': 'A=1\n',
    's.env': 'B=2\n',
  };
  const formats = { key: 'binary', '.env': 'dotenv', 's.env': 'dotenv' } as const;
  const loadAfter = (
    names: readonly string[],
    edit: (text: string) => string | Buffer,
  ): Promise<LoadedStack> => {
    const opts = project(t, files, formats);
    for (const path of names.map((name) => join(opts.cwd, name)))
      writeFileSync(path, edit(readFileSync(path, 'utf8')));
    return loadStack(opts);
  };
  const loaded = await loadAfter(Object.keys(formats), (text) => `\uFEFF${text.replaceAll('\n', '\r\n')}`);
  t.deepEqual(variablesOf(loaded), { A: '1', B: '2' });
  t.is(textIn(loaded.stack.Secrets?.find(({ Name }) => Name === 'shop_key')), 'planted\r\n');
  for (const name of ['key', '.env'])
    for (const edit of [(text: string) => text.slice(0, 50), (text: string) => Buffer.from(text, 'utf16le')])
      await t.throwsAsync(loadAfter([name], edit), { message: new RegExp(`^${name} has values that SOPS`) });
});

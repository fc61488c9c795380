import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test from 'ava';
import { findCompose } from '#deploy/cli/compose/compose-program.ts';
import { identityOf, type LoadOpts, withAbsolutePaths } from '#deploy/cli/compose/project-files.ts';
import { checkReachedFiles } from '#deploy/cli/compose/reached-files.ts';

/** Each level has nine aliases of the one before. */
function nested(levels: number, wrap = (aliases: string): string => `[${aliases}]`): string {
  const level = (at: number): string => `x-${at + 1}: &a${at + 1} ${wrap(`*a${at},`.repeat(9))}`;
  return ['x-0: &a0 {a: b}', ...Array.from({ length: levels }, (_, at) => level(at))].join('\n');
}

const BOMB = nested(30);

function folderWith(files: Record<string, string>): ReturnType<typeof mkdtempDisposableSync> {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-aliases-'));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder.path, name)), { recursive: true });
    writeFileSync(join(folder.path, name), text, { mode: 0o755 });
  }
  return folder;
}

function check(files: Record<string, string>, opts: Partial<LoadOpts> = {}, input?: string): void {
  using folder = folderWith(files);
  const located = withAbsolutePaths({ cwd: folder.path, env: {}, ...opts });
  checkReachedFiles(located, input === undefined ? undefined : Buffer.from(input));
}

test('aliases: each file that Compose will read is refused if its aliases expand too far', (t) => {
  const projects: Record<string, string>[] = [
    { 'compose.yaml': BOMB },
    { 'compose.yaml': `name: a\n---\n${BOMB}` },
    { 'compose.yaml': '', 'compose.override.yaml': BOMB },
    { '.env': 'COMPOSE_FILE=a.yaml:b.yaml', 'b.yaml': BOMB },
    { 'compose.yaml': 'include: [a/a.yaml]', 'a/a.yaml': 'include: [{path: [x, b]}]', 'a/b': BOMB },
    { 'compose.yaml': 'include: [a/a.yaml]', 'a/.env': 'B=b', 'a/a.yaml': 'include: [$B]', 'a/b': BOMB },
    { 'compose.yaml': 'include: [{path: a, project_directory: d}]', a: 'include: [b]', 'd/b': BOMB },
    {
      'compose.yaml': 'x-a: &a {extends: {file: a/a.yaml}}\nservices: {web: {<<: *a}}',
      'a/a.yaml': 'services: {web: {extends: {file: b}}}',
      'a/b': BOMB,
    },
  ];
  for (const files of projects) {
    const message = new RegExp(`/${Object.keys(files).at(-1)} expand to more than 250000 values`);
    t.throws(() => check(files), { code: 'INVALID_ARGUMENT', message });
  }
  t.throws(() => check({ a: BOMB }, { files: ['a'] }), { message: /\/a expand/ });
  t.throws(() => check({}, { files: ['-'] }, BOMB), { message: /standard input expand/ });
  const long = `x-a: &a ${'a'.repeat(100_000)}\nx-b: [${'*a,'.repeat(201)}]`;
  t.throws(() => check({ 'compose.yaml': long }), { message: /20000000 characters/ });
});

test('aliases: modest aliases are accepted, and cycles and other faults are left to Compose', (t) => {
  const texts = [
    nested(4),
    'a: &a [*a, *a]',
    'a: &a {<<: *a}',
    'a: *b',
    'include: [compose.yaml, 1, {}]',
    '*[',
  ];
  for (const text of texts) t.notThrows(() => check({ 'compose.yaml': text }), text);
});

test('aliases: the search for the name of a project does not expand nested merge keys', (t) => {
  using folder = folderWith({ 'compose.yaml': nested(30, (aliases) => `{<<: [${aliases}]}`) });
  t.regex(identityOf({ cwd: folder.path, env: {} })?.faults.join() ?? '', /aliases in this file expand/);
});

test('Compose program: an end without a message gets a reason', async (t) => {
  const script = `#!/bin/sh
case $2 in version) echo 5.0.0;; signal) kill -9 $$;; *) echo 'time="1" level=warning msg=old' >&2; exit 255;; esac`;
  using folder = folderWith({ docker: script });
  const opts = { cwd: folder.path, env: { PATH: folder.path } };
  const compose = await findCompose(opts);
  t.regex((await compose.run(['signal'], opts)).stderr, /^docker was ended by SIGKILL.* memory/);
  t.regex((await compose.run(['config'], opts)).stderr, /^docker ended with code 255 and no message/);
});

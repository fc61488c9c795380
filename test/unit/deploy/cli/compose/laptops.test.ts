import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { ownerRuleOf } from '#deploy/cli/compose/folders/owners.ts';
import { portableRecipe, sourcesReader } from '#deploy/cli/stack/build/sources.ts';
import { normalTaskOf } from '#manager/orchestrator/normal-spec.ts';
import { UNCLAIMED_ID } from '#proto/types/volumes/folders.ts';
import { cloneAs, commitAll, LAPTOPS } from '#test/support/systems/clones.ts';
import { checkout, deployed, stateOf } from './checkout.ts';

/* Needs Linux: its file systems tell spellings apart, and its owners count. */

const FILES = {
  Dockerfile: 'FROM base\nCOPY . /\n',
  'conf/é': 'a\nb\n',
  'conf/f': 'f\n',
  'app/é': 'a\n',
  'app/run': 'b\n',
};
const MOUNTS = { conf: { read_only: true }, app: {}, Dockerfile: {} };

function originOf(t: ExecutionContext, more: Record<string, string> = {}): string {
  const origin = checkout(t, { ...FILES, ...more });
  chmodSync(join(origin, 'app/run'), 0o755);
  return commitAll(origin);
}

function modesOf({ spec }: Awaited<ReturnType<typeof deployed>>): Record<string, number> {
  return Object.fromEntries(
    (spec.task.container.configs ?? []).map(({ target }) => [target?.name, target?.mode]),
  );
}

test('laptops: every checkout gives the same tasks, configs and builds', async (t) => {
  const origin = originOf(t);
  const results = [];
  for (const laptop of Object.keys(LAPTOPS) as (keyof typeof LAPTOPS)[]) {
    const context = cloneAs(laptop, origin, checkout(t));
    const { spec, stack } = await deployed(context, MOUNTS);
    const recipe = { build: { context }, secrets: [], services: [] };
    const app = join(portableRecipe(recipe, checkout(t), false).build.context ?? '', 'app');
    const built = ['é', 'run'].map((name) => [
      readFileSync(join(app, name), 'utf8'),
      statSync(join(app, name)).mode & 0o755,
    ]);
    const hash = sourcesReader(new Map(), {})(recipe)?.hash;
    results.push({ task: normalTaskOf(spec.task), configs: stack.Configs, hash, built });
    t.truthy(hash);
    t.deepEqual(results.at(-1), results[0], laptop);
  }
});

test('laptops: a file stays private if it is untracked, a key, or has a mode that was chosen', async (t) => {
  const origin = originOf(t, { 'conf/key': '-----BEGIN EC PRIVATE KEY-----\n' });
  const [strict, usual] = [cloneAs('umask 077', origin, checkout(t)), cloneAs('CI', origin, checkout(t))];
  writeFileSync(join(strict, 'conf/password'), 'a', { mode: 0o600 });
  chmodSync(join(strict, 'conf/f'), 0o400);
  const result = await deployed(strict, MOUNTS);
  t.like(modesOf(result), {
    '/m/conf/é': 0o644,
    '/m/conf/f': 0o400,
    '/m/conf/key': 0o600,
    '/m/conf/password': 0o600,
  });
  t.regex(result.said, /chmod 400/);
  const { stack } = await deployed(usual, MOUNTS);
  chmodSync(join(usual, 'conf/f'), 0o600);
  t.like(modesOf(await deployed(usual, MOUNTS, stateOf(stack))), { '/m/conf/f': 0o600 });
});

test('laptops: CRLF stays if it is committed, asked for, or in an untracked file', async (t) => {
  const origin = checkout(t, {
    '.gitattributes': '*.bat eol=crlf\n',
    'conf/a.bat': 'a\n',
    'conf/b': 'a\r\n',
  });
  const directory = cloneAs('a drive of Windows', commitAll(origin), checkout(t));
  writeFileSync(join(directory, 'conf/c'), 'a\r\n');
  const { stack } = await deployed(directory, { conf: { read_only: true } });
  t.like(stack.Configs, Array(3).fill({ Data: btoa('a\r\n') }));
});

test('laptops: a copy without Git and with another umask changes nothing that runs', async (t) => {
  const directory = checkout(t, { ...FILES, 'compose.yaml': '' });
  const first = await deployed(directory, MOUNTS);
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' }))
    chmodSync(join(directory, name), statSync(join(directory, name)).mode & 0o700);
  t.deepEqual(
    normalTaskOf((await deployed(directory, MOUNTS, stateOf(first.stack))).spec.task),
    normalTaskOf(first.spec.task),
  );
  t.like(modesOf(await deployed(directory, MOUNTS)), { '/m/conf/f': 0o600 });
});

test("laptops: another user's copy of a private file keeps the owner that runs", async (t) => {
  const directory = checkout(t, { key: 'a' });
  chmodSync(join(directory, 'key'), 0o600);
  const items = { key: { read_only: true } };
  const other = JSON.parse(
    JSON.stringify((await deployed(directory, items)).stack).replace(/("UID":")\d+/g, '$1501'),
  );
  t.deepEqual((await deployed(directory, items, stateOf(other))).stack, other);
});

test('laptops: a volume keeps its name when the Compose file spells its accents differently', async (t) => {
  const mount = { target: '/data' };
  const first = await deployed(checkout(t), { ['données'.normalize('NFD')]: mount });
  t.deepEqual((await deployed(checkout(t), { données: mount }, stateOf(first.stack))).mounts, first.mounts);
});

test("laptops: on Linux, only the deploying user's folder goes to another user, if that is its only writer", (t) => {
  const ownerFor = (uid: number, ...users: string[]): number =>
    ownerRuleOf(
      users.map((user) => ({ user, mount: { type: 'bind' } })),
      (each) => each === 1001,
    )({ uid, gid: 0, mode: 0o755 }, true).uid;
  t.deepEqual(
    [ownerFor(1001, 'node'), ownerFor(1001, '1001:5'), ownerFor(1001, 'node', ''), ownerFor(999, 'node')],
    [UNCLAIMED_ID, 1001, 1001, 999],
  );
});

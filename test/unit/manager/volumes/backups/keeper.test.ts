import test from 'ava';
import { backupDueAtMs } from '#manager/control/backup-state.ts';
import { repositoryProblems } from '#manager/observe/status/problems/volumes.ts';
import type { Change } from '#manager/store/changes.ts';
import { type CheckerModules, keepRepositoriesChecked } from '#manager/volumes/backups/checker.ts';
import { type BackupKeeperModules, keepManagersBackedUp } from '#manager/volumes/backups/keeper.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { nullLog } from '#proto/base/log.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { Cluster } from '#proto/types/objects.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type {
  ManagersBackup,
  RepositoryCheck,
  RepositoryFindings,
} from '#proto/types/volumes/backup-state.ts';
import {
  checkOf,
  repositoryAccessOf,
  repositoryOfManagers,
  repositoryOfVolume,
} from '#proto/types/volumes/repository.ts';
import { openTestStoreWith, type TestStore } from '#test/support/local-log.ts';
import { operationOn, volumeOn } from '#test/support/volume-rows.ts';
import { clusterRow } from '../../leader/rows.ts';

const MINUTE_MS = 60_000;
const REPOSITORY = { 'shoal.backup.repository': '/r', 'shoal.backup.password-secret': 'password' };
const DAILY = { ...REPOSITORY, 'shoal.backup.schedule': '@daily' };

function secret(name: string): Change {
  return {
    kind: 'putSecret',
    secret: { id: name as SecretOrConfigId, spec: { name, data: Buffer.from(`of ${name}`) } },
  };
}

function open(labels: LabelMap, backup?: ManagersBackup, ...more: Change[]): Promise<TestStore> {
  const row = clusterRow();
  const cluster = { ...row, spec: { ...row.spec, labels }, ...(backup && { backup }) };
  return openTestStoreWith([{ kind: 'putCluster', cluster }, secret('password'), ...more]);
}

/** Runs the keeper for a time, as one term of a leader. Returns the number of attempts; the first `failures` fail. */
async function lead(
  { store, clock }: TestStore,
  minutes: number,
  failures = 0,
  exportImages: BackupKeeperModules['exportImages'] = () => Promise.resolve(undefined),
): Promise<number> {
  let attempts = 0;
  const repositories: BackupKeeperModules['repositories'] = {
    list: () => Promise.resolve([]),
    prepare: (accessNow) => Promise.resolve(accessNow()),
    save: ({ repository }) =>
      ++attempts <= failures
        ? Promise.reject(new Error('unreachable'))
        : Promise.resolve({ id: `b${attempts}`, atMs: 0, sizeBytes: 1, repository }),
  };
  const term = new AbortController();
  async function* contents(): AsyncGenerator<Uint8Array> {}
  const running = keepManagersBackedUp(
    { store, repositories, contents, exportImages, clock, log: nullLog },
    term.signal,
  );
  await clock.advance(minutes * MINUTE_MS);
  term.abort();
  await running;
  return attempts;
}

test('schedule: the first backup is written at once, and a new leader keeps to the times', async (t) => {
  await using opened = await open(DAILY);
  // The clock starts at 22:13 UTC.
  t.deepEqual([await lead(opened, 1), await lead(opened, 100), await lead(opened, 100)], [1, 0, 1]);
});

test('failure: is stored, and the backup is repeated after five minutes', async (t) => {
  await using opened = await open(DAILY);
  t.is(await lead(opened, 4, 1), 1);
  t.is(opened.store.view().cluster?.backup?.failure?.error, 'unreachable');
  t.is(await lead(opened, 2), 1);
  t.deepEqual(Object.keys(opened.store.view().cluster?.backup ?? {}), ['last']);
});

test('images that cannot be saved: the state is saved all the same, and the backup has failed', async (t) => {
  await using opened = await open(DAILY);
  t.is(await lead(opened, 1, 0, () => Promise.reject(new Error('no node has it'))), 1);
  t.like(opened.store.view().cluster?.backup, {
    last: { id: 'b1' },
    failure: { error: 'the backup lacks the images that no registry has: no node has it' },
  });
});

test('the end of a deployment makes a backup due, once', async (t) => {
  await using opened = await open(DAILY, { last: { id: 'b', atMs: 1_000, sizeBytes: 1, repository: '/r' } });
  const dueAtMs = (deployedAtMs: number): number | undefined =>
    backupDueAtMs(opened.store.view().cluster as Cluster, 5_000, deployedAtMs);
  t.deepEqual([dueAtMs(2_000), dueAtMs(500)], [5_000, DAY_MS]);
});

/** Runs the checker for some days. Returns the parts that it has read. */
async function check(
  { store, clock }: TestStore,
  days: number,
  findings: RepositoryFindings = {},
): Promise<string[]> {
  const parts: string[] = [];
  const verify: CheckerModules['repositories']['verify'] = (_access, { number, of }) => {
    parts.push(`${number}/${of}`);
    return Promise.resolve(findings);
  };
  const term = new AbortController();
  const running = keepRepositoriesChecked(
    {
      store,
      repositories: { verify, list: () => Promise.resolve([{ id: 'b1', atMs: 0, clusterId: '', epoch: 0 }]) },
      clock,
      log: nullLog,
    },
    term.signal,
  );
  await clock.advance(days * DAY_MS);
  term.abort();
  await running;
  return parts;
}

test('reading back: one part a day; a later leader makes up for missed days, so all is read in four weeks', async (t) => {
  await using opened = await open(DAILY);
  await lead(opened, 1);
  const state = (): RepositoryCheck | undefined => checkOf(opened.store.view().cluster, '/r/managers');
  t.deepEqual(await check(opened, 1.5), ['1/28', '2/28']);
  t.is(state()?.allReadAtMs, undefined);
  await opened.clock.advance(26 * DAY_MS);
  t.deepEqual(
    await check(opened, 0.1),
    Array.from({ length: 26 }, (_, index) => `${index + 3}/28`),
  );
  t.truthy(state()?.allReadAtMs);
});

test('damage: is a problem until a check after the next backup finds none', async (t) => {
  await using opened = await open(DAILY);
  await lead(opened, 1);
  const kinds = (): string[] =>
    repositoryProblems({ view: opened.store.view(), nowMs: 0 }).map(({ kind }) => kind);
  await check(opened, 0.01, { damage: 'some backups lack data' });
  t.deepEqual([await check(opened, 0.01), kinds()], [[], ['backup-damaged']]);
  await lead(opened, 100);
  t.deepEqual([await check(opened, 0.01), kinds()], [['2/28'], []]);
});

test('without a schedule: only a backup that was started is written, also by a new leader', async (t) => {
  await using idle = await open(REPOSITORY);
  await using started = await open(REPOSITORY, { startedAtMs: 1 });
  t.deepEqual([await lead(idle, 10), await lead(started, 10)], [0, 1]);
});

test('creation: only the backup that started first may create the repository', async (t) => {
  const backingUp = (id: string, startedAtMs: number, labels = {}): Change =>
    volumeOn('w1', { id, labels, operation: operationOn('w1', { kind: 'backup', startedAtMs }) });
  const volumes = [
    backingUp('a', 3),
    backingUp('b', 2),
    backingUp('c', 4, { 'shoal.backup.repository': '/own' }),
  ];
  await using opened = await open(REPOSITORY, { startedAtMs: 5 }, ...volumes);
  const view = opened.store.view();
  const accesses = [
    ...['a', 'b', 'c'].map((name) => repositoryOfVolume(view, name)),
    repositoryOfManagers(view),
  ];
  t.deepEqual(
    accesses.map(({ mayCreate }) => mayCreate),
    [false, true, true, false],
  );
});

test("secrets: a volume's own label may name a secret of its stack, the swarm's may not", async (t) => {
  await using opened = await open(REPOSITORY, undefined, secret('shop_password'));
  const passwordOf = (labels: LabelMap): string =>
    repositoryAccessOf(opened.store.view(), { [STACK_LABEL]: 'shop', ...labels }).password;
  t.deepEqual([passwordOf({}), passwordOf(REPOSITORY)], ['of password', 'of shop_password']);
  t.throws(() => passwordOf({ 'shoal.backup.password-secret': 'none' }), {
    message: /shoal secret create none/,
  });
});

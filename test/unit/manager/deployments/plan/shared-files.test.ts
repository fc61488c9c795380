import test from 'ava';
import { directoriesOfTask } from '#manager/dispatcher/plan/directories.ts';
import {
  directoriesToWrite,
  directoryChanges,
  hasPendingFiles,
  putOf,
} from '#manager/orchestrator/volumes/directories.ts';
import { fileWritesOf, hasLeavingTasks } from '#manager/orchestrator/volumes/file-writes.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { isWithin } from '#proto/types/volumes/host-folders.ts';
import { testSeeds } from '#test/support/seeds.ts';
import { sized } from '#test/support/suite.ts';
import { app, MINUTE_MS, Stack, withFiles } from './compose-stack.ts';
import { JOB, START_FIRST } from './simulated-stack.ts';

const ONLY = { keepsOthers: true };
const AFTER_MIGRATION = { after: 'migrate:completed' };

/** A stack whose nodes write the files of `./app`, for new tasks and when the leader asks. */
class Files extends Stack {
  /** The version in `./app/web`, and in `./app/sql`. */
  readonly versions = { web: 0, sql: 0 };
  /** With it, nodes fail when the leader asks. */
  error: string | undefined;
  readonly #applied = new Map<string, number>();

  constructor(...services: ServiceSpec[]) {
    super();
    const { outcome } = this;
    this.outcome = (task, spec, step) => {
      const newer = directoriesOfTask(this.view, task).newerFiles?.['/app'];
      if (step === 'prepare')
        for (const mount of spec.container.mounts ?? []) this.#write(mount, false, newer);
      return outcome(task, spec, step);
    };
    this.observe({ fileWrites: { get: () => this.error } });
    this.deploy(services);
    this.advance(MINUTE_MS);
  }

  override agentsStep(): boolean {
    const volume = this.view.volumes.get('app');
    if (this.error || !volume || !hasPendingFiles(volume) || hasLeavingTasks(this.view, volume))
      return super.agentsStep();
    for (const { container } of fileWritesOf(this.view, volume))
      for (const mount of container.mounts ?? []) this.#write(mount, true);
    const files = (volume.files ?? []).map(({ isPending: _, ...each }) => each);
    this.commit([putOf({ ...volume, files })]);
    this.observe({});
    return true;
  }

  hasFilesToWrite(deployment: Pick<Deployment, 'spec'>): boolean {
    return directoriesToWrite(this.view, { ...deployment, stack: 'shop' }).length > 0;
  }

  /** Lets time pass until the scheduled job `cron` runs. */
  startCron(): void {
    for (let seconds = 0; !this.task('cron') && seconds < 3_600; seconds += 10) this.advance(10_000);
  }

  /** Returns the result of `deploy`, the versions afterwards, and whether `web` still has its task. */
  after(deploy: () => string): string {
    const { id } = this.task('web');
    const result = deploy();
    return `${result}: web ${this.versions.web}, sql ${this.versions.sql}${this.task('web').id === id ? '' : ', restarted'}`;
  }

  complete(name: string): void {
    this.report(this.task(name), { state: TaskState.Complete, container: { id: 'c', exitCode: 0 } });
  }

  #write({ volume }: Mount, isForced: boolean, newer?: string): void {
    const [subpath = '', image] = [volume?.subpath, newer ?? volumeSettingsOf(volume).filesImage];
    const version = Number(image?.split(':')[1]);
    if (image === undefined || (!isForced && this.#applied.get(subpath) === version)) return;
    this.#applied.set(subpath, version);
    for (const name of ['web', 'sql'] as const)
      if (isWithin(`files/${name}`, subpath)) this.versions[name] = version;
  }
}

const migrate = (tag: string | number, version: number, subpath = 'files') =>
  withFiles(`migrate:${tag}`, version, { ...JOB, subpath });
const web = (version: number, subpath = 'files') =>
  withFiles('web:1', version, { ...AFTER_MIGRATION, subpath });
const pair = () => new Files(migrate(1, 1), web(1));

for (const [ofJob, ofWeb] of [
  ['files', 'files'],
  ['files/sql', 'files'],
  ['files', 'files/web'],
] as const)
  for (const isOnly of [false, true])
    test(`shared files: a failed job at ${ofJob} leaves nothing for a service at ${ofWeb}${isOnly ? ', with --only' : ''}`, (t) => {
      const sim = new Files(migrate(1, 1, ofJob), web(1, ofWeb));
      const next = [migrate('crash', 2, ofJob), ...(isOnly ? [] : [web(2, ofWeb)])];
      t.is(
        sim.after(() => sim.deploy(next, { keepsOthers: isOnly })),
        'rolled-back: web 1, sql 1',
      );
    });

test('shared files: a new job that fails leaves nothing in a part of a directory', (t) => {
  const sim = new Files(withFiles('web:1', 1));
  t.is(
    sim.after(() => sim.deploy([migrate('crash', 2, 'files/sql')], ONLY)),
    'rolled-back: web 1, sql 1',
  );
});

test('shared files: undoing a job keeps the later files of a part of its directory', (t) => {
  const sim = new Files(migrate(1, 1), web(1, 'files/web'));
  sim.deploy([web(2, 'files/web')], ONLY);
  t.is(
    sim.after(() => sim.deploy([migrate('crash', 3)], ONLY)),
    'rolled-back: web 2, sql 1',
  );
});

test('shared files: an aborted deployment writes the earlier files', (t) => {
  const sim = pair();
  sim.submit([migrate('long', 2), web(2)]);
  sim.advance(1_000);
  t.is(sim.versions.web, 2);
  sim.abort();
  t.is(
    sim.after(() => sim.finish()),
    'aborted: web 1, sql 1',
  );
});

test('shared files: a task that outlives its failed successor gets the earlier files', (t) => {
  const parts = { ...START_FIRST, volumeLabels: { 'shoal.volume.overlap': 'true' } };
  const sim = new Files(withFiles('web:1', 1, parts));
  t.is(
    sim.after(() => sim.deploy([withFiles('web:bad', 2, parts)])),
    'rolled-back: web 1, sql 1',
  );
});

test('shared files: a rollback waits for a migration, and returns to the files of an earlier --only', (t) => {
  const sim = new Files(migrate(1, 1), web(1), withFiles('worker:1', 1));
  sim.deploy([migrate(1, 2)], ONLY);
  sim.submit([migrate('long', 3), web(3), withFiles('worker:crash', 3)]);
  sim.advance(10_000);
  sim.crash('web');
  sim.advance(MINUTE_MS);
  t.deepEqual([sim.status().stage, sim.versions.sql], ['going-back', 3]);
  t.regex(JSON.stringify(sim.progress().services.at(-1)), /waits for shop_migrate, which still uses/);
  sim.complete('migrate');
  t.deepEqual([sim.finish(), sim.versions.sql, sim.images()], ['rolled-back', 2, 'web:1 worker:1']);
});

test('shared files: a rollback waits for no migration if it changes no file of that', (t) => {
  const sim = new Files(migrate(1, 1), withFiles('web:1', 1));
  sim.submit([migrate('long', 1), withFiles('web:crash', 1)]);
  sim.advance(MINUTE_MS);
  t.is(sim.images(), 'migrate:long web:1');
});

test('shared files: an abort ends the wait for a migration', (t) => {
  const sim = new Files(migrate(1, 1), withFiles('web:1', 1));
  sim.submit([migrate('long', 2), withFiles('web:crash', 2)]);
  sim.advance(10_000);
  sim.abort();
  sim.finish();
  t.deepEqual([sim.versions.sql, sim.images(), sim.seconds() < 60], [1, 'web:1', true]);
});

for (const ofWeb of [AFTER_MIGRATION, {}])
  test(`shared files: an aborted migration keeps its files until it has stopped, with ${JSON.stringify(ofWeb)}`, (t) => {
    const sim = new Files(migrate(1, 1), withFiles('web:1', 1, ofWeb));
    const { outcome } = sim;
    sim.outcome = (task, spec, step) =>
      step === 'stop' && spec.container.image === 'migrate:long' ? 'hangs' : outcome(task, spec, step);
    sim.submit([migrate('long', 2), withFiles('web:1', 2, ofWeb)]);
    sim.advance(10_000);
    sim.abort();
    sim.advance(20_000);
    t.is(sim.versions.sql, 2);
    sim.outcome = outcome;
    t.deepEqual([sim.finish(), sim.versions.sql, sim.seconds() < 60], ['aborted', 1, true]);
  });

test('shared files: a rollback that replaces an abort writes them when the migration has stopped', (t) => {
  const sim = pair();
  const { outcome } = sim;
  sim.outcome = (task, spec, step) => (step === 'stop' ? 'hangs' : outcome(task, spec, step));
  sim.submit([migrate('long', 2)], ONLY);
  sim.advance(10_000);
  sim.abort();
  sim.submit([migrate(1, 1), web(1)], { restores: 1, replaces: true });
  sim.advance(20_000);
  t.is(sim.versions.sql, 2);
  sim.outcome = outcome;
  t.deepEqual([sim.finish(), sim.versions.sql], ['succeeded', 1]);
});

test('shared files: a service that runs only in its new version keeps the new files', (t) => {
  const sim = new Files(withFiles('web:1', 1), app('api:1'));
  sim.submit([withFiles('web:2', 2), app('api:bad', { after: 'web:healthy' })]);
  sim.actsAs.set('web:1', 'bad');
  t.deepEqual([sim.finish(), sim.versions.web, sim.images()], ['failed', 2, 'api:1 web:2']);
});

test('shared files: a failed deployment undoes the files of the one that it has replaced', (t) => {
  const sim = pair();
  sim.submit([migrate(2, 2), withFiles('web:1', 1, AFTER_MIGRATION), app('api:stuck')]);
  sim.advance(10_000);
  t.is(
    sim.after(() => sim.deploy([migrate('crash', 3), web(3)], { replaces: true })),
    'rolled-back: web 1, sql 1',
  );
});

test('shared files: a rollback of the stack writes the files that the directory had at its target', (t) => {
  const sim = pair();
  sim.deploy([migrate(1, 2)], ONLY);
  sim.deploy([web(3)], ONLY);
  t.is(
    sim.after(() => sim.deploy([migrate(1, 2), web(1)], { restores: 2 })),
    'succeeded: web 2, sql 2, restarted',
  );
  t.is(
    sim.after(() => sim.deploy([migrate(1, 1), web(1)], { restores: 1 })),
    'succeeded: web 1, sql 1',
  );
});

for (const last of [[migrate(1, 3, 'files/sql'), web(3)], [web(3)]])
  test(`shared files: a rollback of ${last.length} services restores the later files of a part`, (t) => {
    const sim = new Files(migrate(1, 1, 'files/sql'), web(1));
    sim.deploy([migrate(1, 2, 'files/sql')], ONLY);
    sim.deploy(last, ONLY);
    t.is(
      sim.after(() => sim.deploy([migrate(1, 2, 'files/sql'), web(1)], { restores: 2 })),
      'succeeded: web 1, sql 2, restarted',
    );
  });

for (const keepsOthers of [false, true])
  test(`shared files: a rollback undoes those of a later service that ${keepsOthers ? 'stays' : 'it removes'}`, (t) => {
    const sim = new Files(withFiles('web:1', 1));
    sim.deploy([withFiles('extra:1', 2)], ONLY);
    const rollback = { ...sim.deployment(1).spec, restores: 1, keepsOthers };
    t.true(sim.hasFilesToWrite({ spec: rollback }));
    t.is(
      sim.after(() => sim.deploy(rollback.services, rollback)),
      'succeeded: web 1, sql 1',
    );
    t.false(sim.hasFilesToWrite({ spec: rollback }));
  });

test('shared files: those of a scheduled job that is deployed alone arrive before it runs', (t) => {
  const cron = (version: number) =>
    withFiles('cron:1', version, { ...JOB, labels: { 'shoal.schedule': '@yearly' } });
  const sim = new Files(cron(1), withFiles('web:1', 1));
  t.is(
    sim.after(() => sim.deploy([cron(2)], ONLY)),
    'succeeded: web 2, sql 2',
  );
  t.deepEqual(sim.tasksOf('cron'), []);
});

test('shared files: a node gets those that it could not write as soon as it can', (t) => {
  const sim = pair();
  sim.error = 'the node is down';
  t.is(sim.deploy([migrate('crash', 2)], ONLY), 'failed');
  t.true(sim.hasFilesToWrite(sim.deployment(1)));
  sim.error = undefined;
  sim.advance(1_000);
  t.deepEqual(sim.versions, { web: 1, sql: 1 });
  t.false(sim.hasFilesToWrite(sim.deployment(1)));
});

test('shared files: those of a job go with it when the project is back at the earlier ones', (t) => {
  const sim = new Files(withFiles('web:1', 1));
  sim.deploy([migrate(1, 2)], ONLY);
  t.is(
    sim.after(() => sim.deploy([withFiles('web:1', 1)])),
    'succeeded: web 1, sql 1',
  );
});

test('shared files: a deployment fails with the cause if a node cannot write them', (t) => {
  const sim = pair();
  sim.deploy([migrate(1, 2)], ONLY);
  sim.error = 'the disk is full';
  t.is(sim.deploy([migrate('crash', 3)], ONLY), 'failed');
  t.regex(sim.progress().summary, /not as it was before: the disk is full/);
  t.is(sim.deploy([migrate(1, 1), web(1)], { restores: 1 }), 'failed');
  t.is(sim.status().failure?.message, 'the disk is full');
});

test('shared files: no node is asked if the files have not changed', (t) => {
  const sim = pair();
  sim.error = 'a node was asked';
  t.is(sim.deploy([migrate('crash', 1), web(1)]), 'rolled-back');
  t.is(sim.deploy([migrate(2, 1), web(1)]), 'succeeded');
});

const hourly = (version: number) =>
  withFiles('cron:long', version, { ...JOB, labels: { 'shoal.schedule': '@hourly' } });

for (const more of [{}, ONLY, { restores: 1 }])
  test(`shared files: a deployment with ${JSON.stringify(more)} waits for a scheduled run`, (t) => {
    const sim = new Files(hourly(1), withFiles('web:1', 1));
    sim.deploy([hourly(2), withFiles('web:1', 2)]);
    sim.startCron();
    sim.submit([...(more === ONLY ? [] : [hourly(1)]), withFiles('web:1', 1)], more);
    sim.advance(5 * MINUTE_MS);
    t.is(sim.versions.sql, 2);
    t.regex(sim.progress().summary, /waits for shop_cron, which still uses the files/);
    sim.complete('cron');
    t.deepEqual([sim.finish(), sim.versions.sql], ['succeeded', 1]);
  });

test('shared files: the wait for a scheduled run ends at its deadline, and is only for changed files', (t) => {
  const sim = new Files(hourly(1), withFiles('web:1', 1));
  sim.startCron();
  t.deepEqual([sim.deploy([hourly(1), withFiles('web:2', 1)]), sim.seconds() < 60], ['succeeded', true]);
  t.is(sim.deploy([withFiles('web:2', 2)], ONLY), 'succeeded');
  t.deepEqual([sim.versions.sql, Math.floor(sim.seconds() / 60)], [2, 10]);
});

test('shared files: a rollback waits for a scheduled run that has begun with the new files', (t) => {
  const sim = new Files(hourly(1), withFiles('web:1', 1));
  sim.submit([hourly(2), withFiles('web:2', 2)], { observeMs: 120 * MINUTE_MS });
  sim.startCron();
  sim.crash('web');
  sim.advance(MINUTE_MS);
  t.deepEqual([sim.status().stage, sim.versions.sql], ['going-back', 2]);
  sim.complete('cron');
  sim.advance(MINUTE_MS);
  t.deepEqual([sim.versions.sql, sim.images()], [1, 'web:1']);
});

test('shared files: a service that takes its port back waits for a migration, too', (t) => {
  const sim = new Files(migrate(1, 1), withFiles('web:1', 1, { port: 80 }), app('api:1', { port: 81 }));
  sim.submit([migrate('long', 2), withFiles('web:2', 2, { port: 81 }), app('api:crash', { port: 80 })]);
  sim.advance(MINUTE_MS);
  t.deepEqual([sim.versions.sql, sim.task('web').status.state], [2, TaskState.Running]);
  t.regex(sim.images(), /web:2/);
  sim.complete('migrate');
  t.deepEqual([sim.finish(), sim.versions.sql, sim.images()], ['rolled-back', 1, 'api:1 web:1']);
});

test('shared files: they stay until the turn of the first service that mounts them', (t) => {
  const sim = new Files(app('migrate:1', JOB), web(1));
  sim.submit([app('migrate:long', JOB), web(2)]);
  sim.advance(MINUTE_MS);
  t.is(sim.versions.web, 1);
  sim.complete('migrate');
  t.deepEqual([sim.finish(), sim.versions.web], ['succeeded', 2]);
});

test('shared files: they follow the rollback of one service, and no other change of a service', (t) => {
  const sim = new Files(withFiles('web:1', 1), withFiles('worker:1', 1));
  sim.deploy([withFiles('web:1', 2)], ONLY);
  t.deepEqual(directoryChanges(sim.view, withFiles('worker:1', 1), withFiles('worker:2', 1)), []);
  sim.commit(directoryChanges(sim.view, withFiles('web:1', 2), withFiles('web:1', 1)));
  sim.advance(1_000);
  t.is(sim.versions.web, 1);
});

test('shared files: the volume forgets their version with its last service', (t) => {
  const sim = new Files(withFiles('web:1', 1));
  t.deepEqual(sim.view.volumes.get('app')?.files, [{ subpath: 'files', image: 'files:1' }]);
  sim.deploy([app('api:1')]);
  t.is(sim.view.volumes.get('app')?.files, undefined);
});

test('shared files: after any deployments and restarts, the directory has the files of the last that succeeded', (t) => {
  for (const seed of testSeeds(sized({ short: 2, full: 6 }))) {
    const random = seededRandom(seed);
    const chance = (share: number): boolean => random.next() < share;
    const sim = new Files(migrate(1, 1), web(1), withFiles('worker:1', 1));
    const good = [{ number: 1, version: 1, specs: sim.deployment().spec.services }];
    for (let version = 2; version <= 8; version++) {
      const [last, target] = [good.at(-1), good[Math.floor(random.next() * good.length)]];
      const tag = () => (chance(0.25) ? 'crash' : 1);
      const all = [migrate(tag(), version), web(version), withFiles(`worker:${tag()}`, version)];
      const some = all.filter(() => chance(0.5));
      if (target && last && target.version !== last.version && chance(0.25)) {
        t.is(sim.deploy(target.specs, { restores: target.number }), 'succeeded');
        good.push({ ...target, number: version });
      } else if (sim.deploy(some.length > 0 ? some : all, ONLY) === 'succeeded') {
        const specs = all.map(({ name }) => sim.view.services.byName(name)?.spec as ServiceSpec);
        good.push({ number: version, version, specs });
      }
      t.is(sim.versions.web, good.at(-1)?.version ?? 0, `seed ${seed}, deployment ${version}`);
      sim.crash(chance(0.5) ? 'web' : 'worker');
      sim.advance(5 * MINUTE_MS);
      t.is(sim.versions.web, good.at(-1)?.version ?? 0, `seed ${seed}, restart after deployment ${version}`);
    }
  }
});

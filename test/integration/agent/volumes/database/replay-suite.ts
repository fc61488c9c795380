import { existsSync, readdirSync, renameSync, rmSync, statSync, truncateSync } from 'node:fs';
import { basename, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { postgresDriver } from '#agent/volumes/database/postgres/driver.ts';
import { dataBytesIn } from '#agent/volumes/database/postgres/segments.ts';
import { dataPlaceOf } from '#agent/volumes/database/replay/copy-paths.ts';
import {
  LogDamageError,
  type ReplayJob,
  TargetBeforeCopyError,
} from '#agent/volumes/database/replay/replay-log.ts';
import type { PostgresBuild } from '#test/support/databases/postgres-images.ts';
import { releaseTest } from '#test/support/suite.ts';
import { fingerprintOf, overwrite, ReplayLab, ROWS, segmentOf } from './replay-lab.ts';

let lab: ReplayLab;

/** Checks and replays logs with a real PostgreSQL. */
export function replaySuite(build: PostgresBuild): void {
  test.serial.before(async (t) => {
    t.timeout(5 * 60_000);
    lab = await ReplayLab.open(build);
  });
  test.after.always(() => lab?.[Symbol.asyncDispose]());
  wholeLogs();
  times();
  damages();
  interruptions();
}

async function requireRows(t: ExecutionContext, job: ReplayJob, rows: number): Promise<void> {
  await lab.driver.replay(job);
  t.is(await lab.query(job), `${rows}`);
}

async function requireDamage(t: ExecutionContext, job: ReplayJob, path: string): Promise<void> {
  const before = fingerprintOf(job);
  const error = await t.throwsAsync(lab.driver.replay(job), { instanceOf: LogDamageError });
  t.is(error.segment, basename(path, '.partial'), error.message);
  t.is(fingerprintOf(job), before, 'the copy is unchanged');
}

function wholeLogs(): void {
  test.serial('replay: a paused copy gets all commits, and keeps all but the slot of Shoal', async (t) => {
    const job = lab.job('copy');
    const { asOfMs = 0 } = await lab.driver.replay(job);
    t.true(asOfMs > lab.timeOf('middle') && asOfMs < lab.timeOf('late'));
    t.deepEqual(await lab.driver.replay(job), {}, 'a second replay finds nothing to do');
    const facts = `SELECT count(*), count(pg_xact_commit_timestamp(xmin)), pg_is_in_recovery(),
      (SELECT string_agg(slot_name, ' ') FROM pg_replication_slots), (SELECT string_agg(gid, ' ') FROM pg_prepared_xacts) FROM t`;
    t.is(await lab.query(job, facts.replace('\n', '')), `${ROWS.all} ${ROWS.all} f theirs open`);
    t.is(lab.helpers, 0);
  });

  releaseTest('replay: the copy of a stopped database gets all commits', (t) =>
    requireRows(t, lab.job('stopped'), ROWS.all),
  );

  test.serial('replay: a log that ends before the copy is left out', (t) =>
    requireRows(t, lab.job('newer', 'short'), ROWS.newer),
  );

  releaseTest('replay: a log whose segments all precede the copy is left out', async (t) => {
    const job = lab.job('newer');
    rmSync(segmentOf(job, 1));
    await requireRows(t, job, ROWS.newer);
  });

  releaseTest(
    'replay: a log may end with a complete segment, or with a file that is not filled yet',
    async (t) => {
      for (const change of [rmSync, (path: string) => truncateSync(path, 4_096)]) {
        const job = lab.job('copy');
        change(segmentOf(job, 1));
        await requireRows(t, job, ROWS.all - 40);
      }
    },
  );

  releaseTest('replay: the segments from the one that the copy needs are enough', async (t) => {
    const job = lab.job('copy');
    const first = await lab.driver.neededFrom(job, job.signal);
    for (const file of readdirSync(job.logPath)) if (file < first) rmSync(join(job.logPath, file));
    await requireRows(t, job, ROWS.all);
  });
}

function times(): void {
  test.serial('replay to a time: later commits are left out, and later damage does not matter', async (t) => {
    const job = { ...lab.job('copy'), untilMs: lab.timeOf('middle') };
    overwrite(segmentOf(job, 1), 0, Buffer.alloc(512));
    await requireRows(t, job, ROWS.middle);
  });

  releaseTest('replay to a time after the last commit: gives all commits', (t) =>
    requireRows(t, { ...lab.job('copy'), untilMs: lab.timeOf('late') }, ROWS.all),
  );

  releaseTest('replay to a time before the copy: is refused, and changes nothing', async (t) => {
    const job = { ...lab.job('copy'), untilMs: lab.timeOf('early') };
    const before = fingerprintOf(job);
    await t.throwsAsync(lab.driver.replay(job), { instanceOf: TargetBeforeCopyError });
    t.is(fingerprintOf(job), before);
  });
}

function damages(): void {
  test.serial('check: a missing segment fails with its name', async (t) => {
    const job = lab.job('copy');
    const path = segmentOf(job, 3);
    rmSync(path);
    await requireDamage(t, job, path);
  });

  releaseTest('check: a log that begins after the copy, or has a short segment, fails', async (t) => {
    const [late, short] = [lab.job('stopped'), lab.job('copy')];
    const first = await lab.driver.neededFrom(late, late.signal);
    for (const file of readdirSync(late.logPath)) if (file <= first) rmSync(join(late.logPath, file));
    await requireDamage(t, late, first);
    truncateSync(segmentOf(short, 3), 500_000);
    await requireDamage(t, short, segmentOf(short, 3));
  });

  for (const [what, byte] of [
    ['zeros', 0],
    ['garbage', 0xa5],
  ] as const) {
    releaseTest(`check: ${what} in a complete segment fail with its name`, async (t) => {
      for (const offset of [0, 8_192, 51_200]) {
        const job = lab.job('copy');
        overwrite(segmentOf(job, 3), offset, Buffer.alloc(512, byte));
        await requireDamage(t, job, segmentOf(job, 3));
      }
    });

    test.serial(`check: ${what} in the last segment are not taken for the log's end`, async (t) => {
      const job = lab.job('copy');
      const path = segmentOf(job, 1);
      overwrite(path, (await dataBytesIn(path)) - 1_500, Buffer.alloc(300, byte));
      await requireDamage(t, job, path);
    });
  }

  releaseTest('check: a flipped bit in the last commit fails', async (t) => {
    const job = lab.job('copy');
    const path = segmentOf(job, 1);
    overwrite(path, (await dataBytesIn(path)) - 3, Buffer.from([0x55, 0x55]));
    await requireDamage(t, job, path);
  });

  releaseTest("check: a write that a power loss has cut off at any sector is the log's end", async (t) => {
    for (const sectors of [1, 2, 3, 4]) {
      const job = lab.job('copy');
      const path = segmentOf(job, 1);
      const offset = (Math.floor((await dataBytesIn(path)) / 512) - sectors) * 512;
      overwrite(path, offset, Buffer.alloc(statSync(path).size - offset));
      await requireRows(t, job, ROWS.all - 10);
    }
  });

  releaseTest('check: zeros at the end of a complete last segment fail', async (t) => {
    const job = lab.job('copy');
    renameSync(segmentOf(job, 1), segmentOf(job, 1).replace('.partial', ''));
    await requireDamage(t, job, segmentOf(job, 1));
  });
}

/** Runs a replay, and aborts it when its recovery asks for more than `files`. */
async function interrupt(job: ReplayJob, files: number): Promise<void> {
  const hang = `restore_command=cp /tmp/log/%f %p && echo >>/tmp/count && { [ $(wc -l </tmp/count) -le ${files} ] || { echo hangs; sleep 9999; }; }`;
  const aborting = new AbortController();
  const driver = postgresDriver((program, signal) => {
    const argv = program.argv.map((each) => (each.startsWith('restore_command=') ? hang : each));
    return lab.run({ ...program, argv }, signal, (text) => {
      if (text.includes('hangs')) aborting.abort(new Error('interrupted'));
    });
  });
  await driver.replay({ ...job, signal: aborting.signal });
}

function interruptions(): void {
  for (const copy of ['copy', 'stopped'] as const)
    releaseTest(`replay: continues after interruptions, with the ${copy} files`, async (t) => {
      const job = lab.job(copy);
      for (const segments of [1, 2])
        await t.throwsAsync(interrupt(job, segments), { message: 'interrupted' });
      await requireRows(t, job, ROWS.all);
    });

  releaseTest('replay to a time: continues after an interruption', async (t) => {
    const job = { ...lab.job('stopped'), untilMs: lab.timeOf('middle') };
    await t.throwsAsync(interrupt(job, 2));
    await requireRows(t, job, ROWS.middle);
  });

  releaseTest('replay: a segment that cannot be restored fails it instead of ending it', async (t) => {
    const job = lab.job('copy');
    const path = segmentOf(job, 2);
    const beforeChange = async (): Promise<void> => renameSync(path, `${job.logPath}.away`);
    await t.throwsAsync(lab.driver.replay({ ...job, beforeChange }), { message: /recovery ended before/ });
    renameSync(`${job.logPath}.away`, path);
    await requireRows(t, job, ROWS.all);
  });

  releaseTest(
    'tidy: a copy that is taken after an interrupted replay starts without a slot of Shoal',
    async (t) => {
      const job = lab.job('copy');
      const { root, subpath } = dataPlaceOf(job);
      await t.throwsAsync(interrupt(job, 1));
      t.true(existsSync(join(root, subpath, 'recovery.signal')));
      await lab.driver.tidy(job);
      t.is(
        await lab.query(
          job,
          `SELECT count(*) >= ${ROWS.copy}, (SELECT count(*) FROM pg_replication_slots) FROM t`,
        ),
        't 1',
      );
    },
  );
}

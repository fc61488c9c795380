import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { EngineDisk } from '#agent/volumes/engine-disk.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import { EngineLab } from '#test/support/engine/engine-lab.ts';
import { stampOf } from '#test/support/volumes/assigned-volumes.ts';
import { waitFor } from '#test/support/wait-for.ts';

let lab: EngineLab;
let disk: EngineDisk;

test.before(async () => {
  lab = await EngineLab.open('stamps');
  disk = new EngineDisk(lab.engine.modules);
});

test.after.always(() => lab[Symbol.asyncDispose]());

async function outputOf(line: string, bind: string): Promise<string> {
  return (await lab.shell(line, {}, { Binds: [bind] })).out.trim();
}

/** A container counts as ended a moment before it has released its volumes. */
async function untilReleased(name: string): Promise<void> {
  await waitFor(`${name} is released`, () => disk.containers(name).every(({ isRunning }) => !isRunning));
}

test('stamped volume: gets the files of the image when it is new', async (t) => {
  await disk.stamp('new', stampOf(1), undefined);
  t.is(await outputOf('ls -A /data', 'new:/data'), 'from-image');
});

for (const [what, deleted] of [
  ['deleted', '.'],
  ['emptied', 'rows'],
] as const)
  test(`stamped volume: a container is refused, every time, if the data folder was ${what}`, async (t) => {
    await disk.stamp(what, stampOf(1), undefined);
    const id = await lab.run({ Cmd: ['touch', '/mnt/rows'] }, { Binds: [`${what}:/mnt`] });
    await untilReleased(what);
    rmSync(join(disk.dataPath(what), deleted), { recursive: true });
    const refusal = { message: /its data is missing from .*"docker volume rm/ };
    await t.throwsAsync(lab.engine.containers.start(id), refusal);
    await t.throwsAsync(outputOf('true', `${what}:/data`), refusal);
    t.is((await disk.read(what)).folder?.content, 'missing');
    t.is(existsSync(disk.dataPath(what)), what === 'emptied');
  });

test('stamped volume: a container may delete all its files', async (t) => {
  await disk.stamp('spool', stampOf(1), undefined);
  for (const line of ['touch /mnt/job', 'rm /mnt/job']) {
    await outputOf(line, 'spool:/mnt');
    await untilReleased('spool');
  }
  t.is(await outputOf('ls -A /mnt; echo started', 'spool:/mnt'), 'started');
});

test('frozen volume: a container may read it, but not begin to write', async (t) => {
  await disk.stamp('frozen', stampOf(1), undefined);
  disk.claim(new Map([['frozen', { isNamed: true, operation: 'move', isFrozen: true }]]));
  await t.throwsAsync(outputOf('true', 'frozen:/mnt'), {
    code: 'CONFLICT',
    message: /a move of the volume is under way/,
  });
  t.is(await outputOf('echo started', 'frozen:/mnt:ro'), 'started');
});

test('moved volume: the container of an ended task keeps its log, and cannot bring the volume back', async (t) => {
  await disk.stamp('moved', stampOf(1), undefined);
  const config = { Cmd: ['sh', '-c', 'touch /mnt/rows; echo done'], Labels: { [TASK_LABEL]: 't1' } };
  const id = await lab.run(config, { Binds: ['moved:/mnt'] }, 'db.1.t1');
  await lab.engine.containers.wait(id, 'not-running');
  await untilReleased('moved');
  t.like(disk.containers('moved'), [{ id, name: 'db.1.t1', taskId: 't1', isRunning: false, writes: true }]);
  await disk.setAside('moved', { generation: 1, sinceMs: 5 });
  await t.throwsAsync(lab.engine.containers.start(id), { message: /no such volume/ });
  t.deepEqual([(await lab.said(id)).out, (await disk.read('moved')).folder], ['done\n', undefined]);
  t.is(await outputOf('ls /mnt', 'moved.aside-1:/mnt'), 'rows');
});

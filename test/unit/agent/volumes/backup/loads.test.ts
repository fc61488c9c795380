import test from 'ava';
import type { LoadMark } from '#agent/volumes/backup/load-marks.ts';
import { Loads } from '#agent/volumes/backup/loads.ts';
import { Changes } from '#agent/volumes/node-volumes.ts';
import type { PhaseJob } from '#agent/volumes/phase-runner.ts';
import { loadObjectionTo } from '#agent/volumes/plan/admission.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { BackupContents } from '#proto/types/volumes/contents.ts';
import { contentsOf } from '#proto/types/volumes/contents.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { assignmentsWith, dataOf, operationOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';

const [FIRST, SECOND] = ['first', 'second'] as [TaskId, TaskId];
const settings = { 'shoal.backup.restore-command': 'load' };
const PENDING = dataOf(2, { pendingLoad: { from: { volume: 'db' }, interruptions: 0 } });
const { signal } = new AbortController();

function loadingIn(taskId: TaskId): AssignedVolume {
  return volumeOf(PENDING, {
    settings,
    operation: operationOf('restore', 'load', { load: { taskId, admitted: [taskId] } }),
  });
}

/** A node whose restore command ends when the test says so. */
class LoadLab {
  readonly clock = new VirtualClock();
  readonly changes = new Changes(this.clock);
  readonly command = Promise.withResolvers<{ exitCode: number; output: string }>();
  readonly effects: string[] = [];
  volume = loadingIn(FIRST);
  mark: LoadMark | undefined;
  contents: BackupContents | undefined;
  isRunning = true;

  daemon(): Loads {
    const run = () => {
      this.effects.push('command');
      return this.command.promise;
    };
    return new Loads({
      clock: this.clock,
      marks: {
        contentsOf: () => this.contents,
        read: () => this.mark,
        write: async (_name, mark) => void Object.assign(this, { mark }),
        whenDue: async () => undefined,
      },
      volumes: () => ({ assigned: assignmentsWith(this.volume), changes: this.changes }),
      taskOf: (_volume, taskId) => (this.isRunning ? { name: 'db.1', taskId, run } : undefined),
      open: async () => void this.effects.push('open'),
    });
  }

  phase(loads: Loads): Promise<unknown> {
    return loads.run({ volume: this.volume, signal } as PhaseJob).catch(messageOf);
  }

  /** Takes the first task up to its running command. */
  async begin(): Promise<Record<'phase' | 'task', Promise<unknown>>> {
    const loads = this.daemon();
    const phase = this.phase(loads);
    await loads.beforeStart([this.volume], FIRST);
    const task = loads.afterStart([this.volume], FIRST, signal).catch(messageOf);
    await this.clock.advance(1);
    return { phase, task };
  }

  async end(exitCode: number): Promise<void> {
    this.command.resolve({ exitCode, output: 'last words' });
    await this.clock.advance(5_000);
  }

  async assign(volume: AssignedVolume): Promise<void> {
    this.volume = volume;
    await this.clock.advance(5_000);
  }
}

test('load: the task accepts connections only when the managers have recorded the success', async (t) => {
  const lab = new LoadLab();
  const { phase } = await lab.begin();
  await lab.end(0);
  t.deepEqual([await phase, await lab.phase(lab.daemon()), lab.effects], [{}, {}, ['command']]);
  await lab.assign(volumeOf(dataOf(2), { settings }));
  t.deepEqual(lab.effects, ['command', 'open']);
});

test('load: a failed command fails phase and task, which stays closed', async (t) => {
  const lab = new LoadLab();
  const { phase, task } = await lab.begin();
  await lab.end(3);
  await lab.assign(volumeOf(PENDING, { settings }));
  for (const error of [await phase, await task]) t.regex(String(error), /exit code 3 .*last words/);
  t.deepEqual(lab.effects, ['command']);
  t.truthy(loadObjectionTo(lab.volume, SECOND));
});

test('load: the next daemon does not run the command on half of the data', async (t) => {
  const lab = new LoadLab();
  await lab.begin();
  t.deepEqual([await lab.phase(lab.daemon()), lab.effects], [{ isInterrupted: true }, ['command']]);
});

test('load: the end of the container is an interruption, and no fault of the command', async (t) => {
  const lab = new LoadLab();
  const { phase } = await lab.begin();
  lab.isRunning = false;
  await lab.end(137);
  t.deepEqual(await phase, { isInterrupted: true });
});

test('load: a second task does not start with files that the first may have half initialised', async (t) => {
  const lab = new LoadLab();
  const loads = lab.daemon();
  t.true(await loads.beforeStart([lab.volume], FIRST));
  await lab.assign(loadingIn(SECOND));
  t.true(loads.comesSecond(lab.volume, SECOND));
  t.deepEqual(await lab.phase(loads), { isInterrupted: true });
});

test('load: a backup from before the volume had dumps is used as it is', async (t) => {
  const lab = new LoadLab();
  lab.contents = contentsOf({});
  lab.volume = { ...lab.volume, settings: { ...settings, 'shoal.backup.command': 'dump' } };
  t.deepEqual([await (await lab.begin()).phase, lab.effects], [{}, []]);
});

test('load: a backup that has only a dump fails without a restore command', async (t) => {
  const lab = new LoadLab();
  lab.contents = contentsOf({ ...settings, 'shoal.backup.exclude': '/pg' });
  lab.volume = { ...lab.volume, settings: {} };
  t.regex(String(await lab.phase(lab.daemon())), /a dump that nothing would load/);
});

import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { unmountIfMounted } from '#agent/core/linux/files/mounts.ts';
import { rootOf, signalPid } from '#agent/core/linux/processes/process.ts';
import { mount, setXattr } from '#agent/core/linux/sys.ts';
import { BASE, TOP } from '#agent/volumes/transfer/helper/protocol.ts';
import { TransferHelpers } from '#agent/volumes/transfer/modules.ts';
import { systemClock } from '#proto/base/clock.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { runningProcesses } from '#test/support/processes.ts';
import { releaseTest } from '#test/support/suite.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { describeTree, TransferLab } from './transfer-lab.ts';

const MB = 1_000_000;

/** Returns the processes that are confined to a folder. */
function processesAt(folder: string): number[] {
  const { dev, ino } = fs.statSync(folder);
  return runningProcesses().flatMap(({ pid }) => {
    try {
      const seen = fs.statSync(join(rootOf(Number(pid)), BASE, TOP));
      return seen.dev === dev && seen.ino === ino ? [Number(pid)] : [];
    } catch {
      return [];
    }
  });
}

/** Advances a clock in steps, between which real processes can work, until the phase has failed. Returns its error. */
async function failureOver(clock: VirtualClock, stepMs: number, running: Promise<void>): Promise<Error> {
  let failure: Error | undefined;
  running.catch((error: unknown) => (failure = error as Error));
  return await waitFor('the phase fails', async () => {
    await clock.advance(stepMs);
    return failure;
  });
}

test('source: refuses a node that is not the target of the move', async (t) => {
  await using lab = await TransferLab.open();
  fs.writeFileSync(join(lab.data, 'secret'), '');
  await t.throwsAsync(lab.run('copy', { caller: await lab.ca.node('manager') }), { code: 'FORBIDDEN' });
  t.deepEqual(fs.readdirSync(lab.staging), []);
});

test('missing rsync: the error names the node and the remedy', async (t) => {
  await using lab = await TransferLab.open();
  const modules = { findRsync: () => undefined };
  await t.throwsAsync(lab.run('copy', { modules }), {
    message: /not installed on node node-2.*apt install rsync/,
  });
  lab.startSource(modules);
  await t.throwsAsync(lab.run('copy'), { message: /not installed on node node-1.*apt install rsync/ });
});

test('missing source folder: the copy fails, and deletes nothing', async (t) => {
  await using lab = await TransferLab.open();
  fs.writeFileSync(join(lab.staging, 'kept'), '');
  fs.rmdirSync(lab.data);
  await t.throwsAsync(lab.run('finish'), {
    message: /^cannot copy volume db to node node-2: on the source: .*ENOENT$/,
  });
  t.deepEqual(fs.readdirSync(lab.staging), ['kept']);
});

test('target without room: the copy fails before it writes, or when the disk fills up', async (t) => {
  await using lab = await TransferLab.open();
  fs.writeFileSync(join(lab.data, 'file'), randomBytes(2.5 * MB));
  const withRoom = (bytes: number, inodes: number): Promise<void> =>
    lab.run('copy', { modules: { roomAt: async () => ({ bytes, inodes }) } });
  await t.throwsAsync(withRoom(MB, 10), {
    message: /node node-2: not enough space.* needs 3 MB.* has 1 MB .*free/,
  });
  await t.throwsAsync(withRoom(10 * MB, 0), { message: /needs 1 inodes/ });
  t.deepEqual(fs.readdirSync(lab.staging), []);
  mount('tmpfs', lab.staging, 'tmpfs', 0, 'size=1m');
  using _mounted = { [Symbol.dispose]: () => unmountIfMounted(lab.staging) };
  await t.throwsAsync(withRoom(10 * MB, Infinity), { message: /node node-2: its disk is full: free/ });
});

releaseTest('target that cannot store an attribute: the copy fails instead of leaving it out', async (t) => {
  await using lab = await TransferLab.open();
  fs.writeFileSync(join(lab.data, 'file'), '');
  setXattr(join(lab.data, 'file'), 'user.a', Buffer.from('1'));
  mount('ramfs', lab.staging, 'ramfs', 0);
  using _mounted = { [Symbol.dispose]: () => unmountIfMounted(lab.staging) };
  const roomAt = async () => ({ bytes: MB, inodes: 10 });
  await t.throwsAsync(lab.run('copy', { modules: { roomAt } }), { message: /on the target: .*user\.a/ });
});

test('abort: leaves no process on either side, and a repeated phase completes the copy', async (t) => {
  await using lab = await TransferLab.open();
  fs.writeFileSync(join(lab.data, 'file'), randomBytes(20 * MB));
  const stop = new AbortController();
  const running = lab.run('copy', { signal: stop.signal, bytesPerSecondMax: 50_000 });
  await waitFor('rsync writes', () => fs.readdirSync(lab.staging).length > 0);
  t.true(processesAt(lab.staging).length > 1);
  stop.abort(new Error('cancelled'));
  await t.throwsAsync(running, { message: 'cancelled' });
  await waitFor('no process is left', () => [lab.data, lab.staging].flatMap(processesAt).length === 0);
  await lab.run('copy');
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('restart of the source during a pass: the copy continues, and uses spare helpers', async (t) => {
  await using lab = await TransferLab.open();
  using helpers = new TransferHelpers({ clock: systemClock });
  fs.writeFileSync(join(lab.data, 'file'), randomBytes(20 * MB));
  let restarts = 0;
  const onProgress = (): void => {
    if (restarts++ === 0) lab.startSource();
  };
  await lab.run('copy', { onProgress, modules: { helpers } });
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('unreachable source: the copy fails with what to check', async (t) => {
  await using lab = await TransferLab.open();
  lab.stopSource();
  const clock = new VirtualClock();
  const modules = {
    clock: { ...systemClock, monotonicMs: () => clock.monotonicMs(), sleep: () => clock.advance(30_000) },
  };
  await t.throwsAsync(lab.run('copy', { modules }), {
    message: /node-2 cannot reach the node that has volume db.*7946/,
  });
});

test('frozen source: the copy fails when it has made no progress for two minutes', async (t) => {
  await using lab = await TransferLab.open();
  fs.writeFileSync(join(lab.data, 'file'), randomBytes(30 * MB));
  const frozen = Promise.withResolvers<void>();
  const onProgress = (): void => {
    for (const pid of processesAt(lab.data)) signalPid(pid, 'SIGSTOP');
    frozen.resolve();
  };
  const clock = new VirtualClock();
  const running = lab.run('copy', { onProgress, modules: { clock } });
  await Promise.race([frozen.promise, running]);
  t.regex((await failureOver(clock, 60_000, running)).message, /no progress for 120 seconds/);
  await waitFor('the source has no process', () => processesAt(lab.data).length === 0);
});

releaseTest('volume that changes faster than it is copied: the copy fails after four passes', async (t) => {
  await using lab = await TransferLab.open();
  // Larger than all buffers on its way, so that rsync reports progress early in each pass.
  const rewrite = (): void => fs.writeFileSync(join(lab.data, 'file'), randomBytes(4 * MB));
  const clock = new VirtualClock();
  // The rate limit's waits are the only time that passes, and each pass finds new contents.
  const modules = {
    clock: {
      ...systemClock,
      monotonicMs: () => clock.monotonicMs(),
      sleep: (ms: number) => clock.advance(ms),
    },
    findRsync: () => {
      rewrite();
      return findProgram('rsync');
    },
  };
  await t.throwsAsync(lab.run('copy', { modules, bytesPerSecondMax: 40_000 }), {
    message: /^volume db changes faster than it can be copied: pass 4 .*higher rate.*scale its services to 0/,
  });
});

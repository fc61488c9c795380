import { once } from 'node:events';
import test from 'ava';
import type { Attachment } from '#agent/core/execs/io.ts';
import { ioBytesOf, signalProcess } from '#agent/core/linux/processes/process.ts';
import { EngineLab, leftoversOf } from '#test/support/engine/engine-lab.ts';
import { releaseTest } from '#test/support/suite.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

let lab: EngineLab;

test.before(async () => {
  lab = await EngineLab.open('streams');
});

test.after.always(async (t) => {
  await lab[Symbol.asyncDispose]();
  t.deepEqual(leftoversOf(lab.instance), [], 'nothing is left on the machine');
});

async function outputOf(attachment: Attachment): Promise<{ stdout: string; stderr: string }> {
  const text = { stdout: '', stderr: '' };
  for await (const { stream, data } of attachment.output) text[stream] += data.toString();
  return text;
}

/** Starts a container and returns once it is blocked, because its client reads nothing. */
async function blockedByClient() {
  const { containers } = lab.engine;
  const id = await lab.create({ Cmd: ['yes'] });
  const attachment = containers.attach(id);
  await containers.start(id);
  const init = containers.find(id).run.init!;
  let writtenBytes = 0;
  await waitFor('the output to stand still', () => {
    const before = writtenBytes;
    writtenBytes = ioBytesOf(init.pid)?.written ?? 0;
    return writtenBytes > 1024 * 1024 && writtenBytes === before;
  });
  // The count includes a few bytes that the runtime wrote before it started the command.
  return { id, init, attachment, writtenBytes: writtenBytes - 1024 };
}

test('attach: a client that attaches before the start receives all output', async (t) => {
  const { containers } = lab.engine;
  for (let round = 0; round < 10; round += 1) {
    const id = await lab.create({ Cmd: ['sh', '-c', 'echo out; echo err >&2'] }, { AutoRemove: true });
    const output = outputOf(containers.attach(id));
    await containers.start(id);
    t.deepEqual(await output, { stdout: 'out\n', stderr: 'err\n' });
  }
});

test('attach: much output on both streams at once stays apart, whole and in order', async (t) => {
  const id = await lab.create({ Cmd: ['sh', '-c', 'seq 50000 >&2 & seq 100000 150000; wait'] });
  const output = outputOf(lab.engine.containers.attach(id));
  await lab.engine.containers.start(id);
  const lines = (first: number, length: number): string =>
    Array.from({ length }, (_, index) => `${first + index}\n`).join('');
  const { stdout, stderr } = await output;
  t.true(stdout === lines(100_000, 50_001));
  t.true(stderr === lines(1, 50_000));
});

test('attach: input reaches the process; with StdinOnce its end does too', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.create({ Cmd: ['wc', '-c'], OpenStdin: true, StdinOnce: true });
  const attachment = containers.attach(id);
  const output = outputOf(attachment);
  const sent = attachment.write(Buffer.alloc(1_000_000)).then(() => attachment.endInput());
  await containers.start(id);
  await sent;
  t.is((await output).stdout, '1000000\n');
});

test('attach: a slow client receives all output', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.create({ Cmd: ['sh', '-c', 'yes 0123456789 | head -c 5000000'] });
  const attachment = containers.attach(id);
  await containers.start(id);
  let length = 0;
  for await (const { data } of attachment.output) {
    length += data.length;
    await new Promise((resolve) => setImmediate(resolve));
  }
  t.is(length, 5_000_000);
});

test('attach: several clients receive the same output; one that disconnects does not affect the others', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.create({ Cmd: ['sh', '-c', 'read line; echo "got $line"'], OpenStdin: true });
  const [first, second, third] = [containers.attach(id), containers.attach(id), containers.attach(id)];
  await containers.start(id);
  third.close();
  const outputs = Promise.all([outputOf(first), outputOf(second)]);
  await first.write(Buffer.from('it\n'));
  t.deepEqual(
    (await outputs).map(({ stdout }) => stdout),
    ['got it\n', 'got it\n'],
  );
});

test('attach: a client that does not read cannot prevent a kill, and still gets all output', async (t) => {
  const { containers } = lab.engine;
  const { id, attachment, writtenBytes } = await blockedByClient();
  await containers.stop(id, { graceMs: 0 });
  t.is(containers.summary(id).state.Status, 'exited');
  t.true((await outputOf(attachment)).stdout.length >= writtenBytes);
});

releaseTest('attach: a client that does not read cannot hide that the process has ended', async (t) => {
  const { containers } = lab.engine;
  const { id, init, attachment, writtenBytes } = await blockedByClient();
  signalProcess(init, 'SIGKILL');
  await containers.wait(id, 'not-running', timeLimit());
  t.like(containers.summary(id).state, { Status: 'exited', ExitCode: 137 });
  t.true((await outputOf(attachment)).stdout.length >= writtenBytes);
});

test('attach: a client that falls behind only after the kill cannot hold back the exit', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.create({ Cmd: ['sh', '-c', 'read line; head -c 5000000 /dev/zero'], OpenStdin: true });
  const attachment = containers.attach(id);
  await containers.start(id);
  // Without the signal, so that the output stands for what is still in the pipes at a kill.
  containers.find(id).io.stopWaitingForClients();
  const exited = containers.wait(id, 'not-running', timeLimit());
  await attachment.write(Buffer.from('go\n'));
  await exited;
  t.is(containers.summary(id).state.Status, 'exited');
});

test('terminal: has the requested size and echoes input', async (t) => {
  const { containers } = lab.engine;
  // Size and input use different channels without a common order, so the script waits for the size.
  const sized = 'until stty size 2>/dev/null | grep -x "33 77"; do sleep 0.05; done';
  const id = await lab.create({
    Cmd: ['sh', '-c', `tty; read line; ${sized}`],
    Tty: true,
    OpenStdin: true,
  });
  const attachment = containers.attach(id);
  await containers.start(id);
  containers.resize(id, 33, 77);
  const output = outputOf(attachment);
  await attachment.write(Buffer.from('go\n'));
  const { stdout } = await output;
  t.regex(stdout, /^\/dev\/(pts\/0|console)\r$/m);
  t.regex(stdout, /^go\r$/m);
  t.true(stdout.endsWith('33 77\r\n'));
});

test('exec: returns output and exit code, and applies environment, working directory and user', async (t) => {
  const { containers, execs } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'], Env: ['OF=container'] });
  const container = containers.find(id);
  const run = (cmd: string[]) => execs.runToEnd(container, cmd, 1000, timeLimit());
  t.deepEqual(await run(['sh', '-c', 'echo $OF; exit 9']), { exitCode: 9, output: 'container\n' });
  const exec = execs.create(id, {
    cmd: ['sh', '-c', 'echo $Q; pwd; id -un'],
    env: ['Q=1'],
    workingDir: '/etc',
    user: 'daemon',
    attachStdout: true,
  });
  const process = await execs.start(exec);
  let text = '';
  for await (const chunk of process.stdout as AsyncIterable<Buffer>) text += chunk.toString();
  t.is(text, '1\n/etc\ndaemon\n');
});

test('exec: a reader begins long after the command has ended, gets all output', async (t) => {
  const { execs } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'] });
  const start = (line: string) =>
    execs.start(execs.create(id, { cmd: ['sh', '-c', line], attachStdout: true }));
  const unread = await start('head -c 100000 /dev/zero');
  await unread.exit;
  // The output of this one is closed by the time limit, which begins later.
  const kept = await start('sleep 1000 &');
  await once((kept.stdout ?? t.fail()).resume(), 'close');
  let bytes = 0;
  for await (const chunk of unread.stdout as AsyncIterable<Buffer>) bytes += chunk.length;
  t.is(bytes, 100_000);
});

test('exec: passes input and its end', async (t) => {
  const { execs } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'] });
  const process = await execs.start(
    execs.create(id, { cmd: ['wc', '-c'], attachStdin: true, attachStdout: true }),
  );
  process.stdin?.end(Buffer.alloc(300_000));
  let text = '';
  for await (const chunk of process.stdout as AsyncIterable<Buffer>) text += chunk.toString();
  t.is(text, '300000\n');
  t.is(await process.exit, 0);
});

test('exec: has its own terminal with its own size', async (t) => {
  const { execs } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'] });
  const cmd = ['sh', '-c', 'tty; read line; stty size; exit 4'];
  const exec = execs.create(id, { cmd, tty: true, attachStdin: true, attachStdout: true });
  const process = await execs.start(exec);
  execs.resize(exec, 44, 88);
  process.stdin?.write('go\n');
  let text = '';
  try {
    for await (const chunk of process.stdout as AsyncIterable<Buffer>) text += chunk.toString();
  } catch (error) {
    t.is((error as NodeJS.ErrnoException).code, 'EIO');
  }
  t.regex(text, /^\/dev\/pts\/\d\r$/m);
  t.true(text.endsWith('44 88\r\n'));
  t.is(await process.exit, 4);
});

test("exec: code 127 for a missing command, 126 for one that is not executable, with Docker's messages", async (t) => {
  const { execs } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'] });
  const missing = execs.create(id, { cmd: ['nosuch'], attachStderr: true });
  await t.throwsAsync(execs.start(missing), {
    message: /exec: "nosuch": executable file not found in \$PATH/,
  });
  t.is(missing.exitCode, 127);
  const denied = execs.create(id, { cmd: ['/etc/passwd'] });
  await t.throwsAsync(execs.start(denied), { message: /permission denied/ });
  t.is(denied.exitCode, 126);
});

test('exec: refuses stopped and paused containers', async (t) => {
  const { containers, execs } = lab.engine;
  const id = await lab.create({ Cmd: ['true'] });
  t.throws(() => execs.create(id, { cmd: ['true'] }), { message: `container ${id} is not running` });
  const paused = await lab.run({ Cmd: ['sleep', '1000'] });
  await containers.pause(paused);
  t.throws(() => execs.create(paused, { cmd: ['true'] }), { message: /is paused/ });
  await containers.unpause(paused);
});

test('logs: follow returns the last lines and then new output until the container ends', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.run({
    Cmd: ['sh', '-c', 'for i in 1 2 3 4 5; do echo line$i; done; sleep 0.3; echo last'],
  });
  const lines: string[] = [];
  for await (const records of containers.logs(id, { stdout: true, stderr: true, follow: true, tail: 2 }))
    lines.push(...records.map(({ data }) => data.toString()));
  t.is(lines.at(-1), 'last\n');
  const all: string[] = [];
  const times: string[] = [];
  const batches = await Array.fromAsync(containers.logs(id, { stdout: true, stderr: true, follow: false }));
  for (const { data, at } of batches.flat()) {
    all.push(data.toString());
    times.push(at);
  }
  t.deepEqual(all, ['line1\n', 'line2\n', 'line3\n', 'line4\n', 'line5\n', 'last\n']);
  t.regex(times[0] as string, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z$/);
});

test('logs: return the exact bytes, also of long lines and without a final newline', async (t) => {
  const { out } = await lab.shell('head -c 30000 /dev/zero | tr "\\0" x; echo; printf tail');
  t.is(out.length, 30_000 + 1 + 4);
  t.true(out.endsWith('x\ntail'));
});

test('logs: rotation limits the size and keeps the newest lines', async (t) => {
  const { containers } = lab.engine;
  const LogConfig = { Type: 'json-file', Config: { 'max-size': '10k', 'max-file': '2' } };
  const id = await lab.run(
    { Cmd: ['sh', '-c', 'for i in $(seq 2000); do echo line$i; done'] },
    { LogConfig },
  );
  await containers.wait(id, 'not-running');
  const { out } = await lab.said(id);
  t.true(out.endsWith('line2000\n'));
  t.true(out.length < 20_000);
});

test('logs: the driver none refuses to read', async (t) => {
  const id = await lab.run({ Cmd: ['echo', 'x'] }, { LogConfig: { Type: 'none' } });
  await lab.engine.containers.wait(id, 'not-running');
  await t.throwsAsync(lab.said(id), { message: 'configured logging driver does not support reading' });
});

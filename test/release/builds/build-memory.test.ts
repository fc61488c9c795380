import { mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { DockerCli } from '#test/support/docker-cli.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/* Memory that the daemon uses for large build contexts, compared with a daemon that has never built anything. */

const CONTEXT_BYTES = 256 * 1024 ** 2;
/** Streams need up to 90 MiB; collectors of garbage run at no fixed time. */
const ABOVE_REST_MIB_MAX = 128;
/** Resets the peak of a process (proc(5), clear_refs). */
const RESET_PEAK = '5';

const name = uniqueName('bm');
const daemon = new LoneDaemon(name);
const cli = new DockerCli(name);

test.before(() => daemon.up(timeLimit()));
test.after.always(async () => {
  await daemon.down();
  cli[Symbol.dispose]();
});

/** Returns a line of /proc/PID/status in MiB: `VmRSS` is the resident memory, `VmHWM` its peak. */
function memoryMib(line: 'VmRSS' | 'VmHWM'): number {
  const status = readFileSync(`/proc/${daemon.pid}/status`, 'utf8');
  return Number(new RegExp(`^${line}:\\s+(\\d+) kB$`, 'm').exec(status)?.[1]) / 1024;
}

test('docker build: a context of 256 MiB needs less than half of its size, with BuildKit and without', async (t) => {
  t.timeout(600_000);
  const context = join(daemon.folder, 'context');
  mkdirSync(context);
  writeFileSync(join(context, 'Dockerfile'), 'FROM scratch\nCOPY . /files\n');
  writeFileSync(join(context, 'large'), '');
  truncateSync(join(context, 'large'), CONTEXT_BYTES);
  // A daemon that has started returns the memory that only its start needed.
  await waitFor('the daemon is at rest', () => memoryMib('VmRSS') < memoryMib('VmHWM') * 0.75);
  const restMib = memoryMib('VmRSS');
  for (const command of [['buildx', 'build'], ['build']]) {
    writeFileSync(`/proc/${daemon.pid}/clear_refs`, RESET_PEAK);
    await cli.output(daemon.socket, [...command, context]);
    const aboveMib = Math.round(memoryMib('VmHWM') - restMib);
    t.log(`docker ${command.join(' ')}: at rest ${Math.round(restMib)} MiB, peak ${aboveMib} MiB above`);
    t.true(aboveMib < ABOVE_REST_MIB_MAX, `docker ${command.join(' ')}: ${aboveMib} MiB above rest`);
  }
});

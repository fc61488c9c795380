/**
 * Loaded by ava before each test file: appends the file's FileTime (times-table.ts) to the file that SHOAL_TEST_TIMES names.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';

/** The unit of times in /proc, which is the same on all machines (USER_HZ). */
const TICK_MS = 10;

/** Returns the sum of utime, stime, cutime and cstime: fields 14 to 17 in proc_pid_stat(5). */
function cpuMs() {
  const afterName = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1).split(' ');
  return afterName.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks) * TICK_MS, 0);
}

const target = process.env.SHOAL_TEST_TIMES;
if (target !== undefined) {
  const file = relative(process.cwd(), fileURLToPath(test.meta.file));
  process.on('exit', () =>
    appendFileSync(target, `${JSON.stringify({ file, wallMs: performance.now(), cpuMs: cpuMs() })}\n`),
  );
}

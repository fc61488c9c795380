/* ava's configuration for one job of run-job.ts, which names the test file and reads the figures. */
import { readFileSync, writeFileSync } from 'node:fs';
import base from '../../ava.config.mjs';

/** The unit of times in /proc, which is the same on all machines (USER_HZ). */
const TICK_MS = 10;

/** Returns the sum of utime, stime, cutime and cstime: fields 14 to 17 in proc_pid_stat(5). */
function cpuMs() {
  const afterName = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1).split(' ');
  return afterName.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks) * TICK_MS, 0);
}

async function observeRun({ events }) {
  let stats = {};
  process.on('exit', () =>
    writeFileSync(process.env.SHOAL_JOB_FIGURES, JSON.stringify({ ...stats, cpuMs: cpuMs() })),
  );
  for await (const event of events) if (event.type === 'stats') stats = event.stats;
}

export default {
  ...base,
  files: [process.env.SHOAL_JOB_ENTRY],
  serial: true,
  // The cache orders files by earlier failures, and jobs would write it at the same time.
  cache: false,
  nonSemVerExperiments: { observeRunsFromConfig: true },
  observeRun,
};

/* The only test file of a job, for ava: it loads the job's files, which follow `--`, into one process. */
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';

// The end of a test is reported only when the event loop turns, and the next test would be charged with its time.
test.afterEach.always(() => sleep(1));

// ava accepts tests only until the next tick, and `import()` would take longer.
const load = createRequire(import.meta.url);
for (const file of process.argv.slice(2)) {
  // Tells ava.config.mjs which file declares the next tests.
  test.todo(file);
  load(resolve(file));
}

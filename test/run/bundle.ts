/* The only test file of a job, for ava: it loads the job's files, which follow `--`, into one process. */
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import test from 'ava';

// ava accepts tests only until the next tick, and `import()` would take longer.
const load = createRequire(import.meta.url);
for (const file of process.argv.slice(2)) {
  // Tells ava.config.mjs which file declares the next tests.
  test.todo(file);
  load(resolve(file));
}

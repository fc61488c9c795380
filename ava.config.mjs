import { join } from 'node:path';

/** Simulations are long. They begin first, so that short files fill the processors at the end. */
const isLong = (file) => Number(file.includes('/test/sim/'));

// test/run/main.ts names the folders of each suite; this is how every one of them runs.
export default {
  extensions: ['ts'],
  files: ['test/**/*.test.ts', 'manager/raft/test/**/*.test.ts'],
  require: ['./test/run/record-time.mjs'],
  sortTestFiles: (a, b) => isLong(b) - isLong(a) || a.localeCompare(b),
  // Without news of any test: guards against hanging, on a busy machine too.
  timeout: '15m',
  workerThreads: false,
  // Each file is a process that loads up to a thousand modules: a quarter less processor time for all of them.
  environmentVariables: { NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/compile') },
};

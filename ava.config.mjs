import { join } from 'node:path';

// For `npx ava FILE`. test/run adds to it for `npm test`.
export default {
  extensions: ['ts'],
  files: ['test/**/*.test.ts', 'manager/raft/test/**/*.test.ts'],
  // Without news of any test: guards against hanging, on a busy machine too.
  timeout: '15m',
  workerThreads: false,
  // Each file is a process that loads up to a thousand modules: a quarter less processor time for all of them.
  environmentVariables: { NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/compile') },
};

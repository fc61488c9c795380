import test from 'ava';
import { AS_MAC, runToEnd } from '#test/support/systems/system.ts';
import { REPO } from '../../run/files.ts';

const ON_MAC = { cwd: REPO, env: { PATH: process.env.PATH, NODE_OPTIONS: AS_MAC } };
/** The client's tests, and some that need Linux. `npm run test:explore -- macos` takes all. */
const SAMPLE = process.env['SHOAL_TEST_WHOLE']
  ? []
  : ['test/unit/deploy', 'test/unit/agent/core', 'test/e2e'];

test('macOS: npm start names a virtual machine', async (t) => {
  const { code, text } = await runToEnd([process.execPath, 'deploy/demo/check-machine.ts'], ON_MAC);
  t.regex(text, /Missing: Linux \(this is darwin\).*virtual machine/);
  t.is(code, 1);
});

test('macOS: npm test passes what needs no Linux, and counts the rest', async (t) => {
  // All tests need about 10 minutes of processor time, and share the processors with other jobs.
  t.timeout((SAMPLE.length === 0 ? 45 : 20) * 60_000);
  const { code, text } = await runToEnd([process.execPath, 'test/run/main.ts', ...SAMPLE], ON_MAC);
  t.regex(text, /Missing: Linux .*\nNot run .*\n\d{3,} passed, 0 failed, \d+ skipped/);
  t.is(code, 0);
});

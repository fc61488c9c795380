import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';

const run = promisify(execFile);

/** A process in its own session that raises its priority and prints the result. */
const PROGRAM = `
  import { getPriority } from 'node:os';
  import { existsSync, readdirSync, readFileSync } from 'node:fs';
  import { nullLog } from '#proto/base/log.ts';
  import { raiseManagerPriority } from '#deploy/node/manager-priority.ts';
  raiseManagerPriority(nullLog);
  const session = existsSync('/proc/self/autogroup') ? readFileSync('/proc/self/autogroup', 'utf8').trim() : '';
  const threads = readdirSync('/proc/self/task').filter((id) => /V8Worker/.test(readFileSync('/proc/self/task/' + id + '/comm', 'utf8')));
  console.log(JSON.stringify({ main: getPriority(), helpers: threads.map((id) => getPriority(Number(id))), session }));
`;

test('manager priority: a manager and the threads that write its disk are scheduled before containers', async (t) => {
  const program = ['--input-type=module-typescript', '--eval', PROGRAM];
  const { stdout } = await run('setsid', ['--wait', process.execPath, ...program], {
    cwd: join(import.meta.dirname, '../../../..'),
  });
  const { main, helpers, session } = JSON.parse(stdout) as {
    main: number;
    helpers: number[];
    session: string;
  };
  t.is(main, getPriority());
  t.true(helpers.length > 0 && helpers.every((priority) => priority === -10));
  if (existsSync('/proc/self/autogroup')) t.regex(session, /nice -10$/);
});

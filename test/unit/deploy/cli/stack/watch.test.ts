import test from 'ava';
import { openBoard } from '#deploy/cli/stack/board.ts';
import { type Outcome, submitChange, watchDeployment } from '#deploy/cli/stack/watch.ts';
import { harmless } from '#deploy/cli/terminal.ts';
import { ApiError } from '#proto/api/client.ts';
import type { DeploymentStatusView, ServiceProgressView } from '#proto/api/stacks.ts';
import fc from '#test/support/fast-check.ts';
import { fakeTerminal, type ScriptedDaemon, scriptedDaemon } from './fakes.ts';

const REFUSED = Object.assign(new Error('connect ECONNREFUSED'), { syscall: 'connect' });
const RESET = Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' });
const NO_LEADER = new ApiError(503, 'The swarm does not have a leader.');

function watch(daemon: ScriptedDaemon, signal = new AbortController().signal): Promise<Outcome> {
  return watchDeployment(4, daemon, signal);
}

function statusOf(
  Step: ServiceProgressView['Step'],
  more: Partial<DeploymentStatusView> = {},
): DeploymentStatusView {
  return {
    Stack: 'shop',
    Deployment: 4,
    Stage: 'updating',
    Summary: 'updating web',
    Tag: Step,
    CreatedAt: '2026-01-01T00:00:00Z',
    ...(more.Result && { EndedAt: '2026-01-01T00:00:02Z' }),
    Services: [
      { Name: 'shop_db', Step: 'unchanged', Ready: 1, Desired: 1 },
      { Name: 'shop_web', Step, Ready: Step === 'updating' ? 0 : 2, Desired: 2 },
    ],
    JobsRun: [],
    WentBack: [],
    ...more,
  };
}

test('watch: continues while the daemon restarts and the managers elect a leader', async (t) => {
  const done = statusOf('done', { Result: 'succeeded' });
  const daemon = scriptedDaemon([
    statusOf('updating'),
    RESET,
    REFUSED,
    NO_LEADER,
    statusOf('updating'),
    done,
  ]);
  t.is((await watch(daemon)).exitCode, 0);
  t.deepEqual(daemon.text().split('\n'), [
    '  shop_web  updating      0/2',
    'The daemon or the leader does not respond; trying again.',
    '  shop_web  done          2/2',
    'Deployment 4 of shop succeeded in 2.0s.',
    '',
  ]);
  t.regex(daemon.requests.at(-1)?.path ?? '', /\?after=updating$/);
});

test('watch: a failure shows the task, its lines, what went back and the jobs that ran', async (t) => {
  const failed = statusOf('went-back', {
    Result: 'rolled-back',
    Failure: { Message: 'task shop_web.1 has ended', Task: 'shop_web.1', Node: 'w1', ExitCode: 3 },
    WentBack: ['shop_web', 'shop_cache'],
    RemovedAgain: ['shop_cache'],
    JobsRun: ['shop_migrate'],
  });
  const daemon = scriptedDaemon([failed, { Lines: ['\u001b[2Jno\u0007 database', 'a\nb'] }]);
  t.is((await watch(daemon)).exitCode, 1);
  t.deepEqual(daemon.text().split('\n').slice(1, -1), [
    'Deployment 4 of shop failed: task shop_web.1 has ended',
    '  Task shop_web.1 on w1, exit code 3, its last log lines:',
    '  | no database',
    '  | a b',
    'Rolled back: shop_web',
    'New, and removed again: shop_cache',
    'Jobs that ran, and are not undone: shop_migrate',
    'The services of shop are as they were before.',
  ]);
});

test('watch: the exit status tells whether the stack is new, old or neither', async (t) => {
  const expected = [
    ['succeeded', 0],
    ['rolled-back', 1],
    ['aborted', 1],
    ['failed', 2],
    ['replaced', 2],
  ] as const;
  for (const [Result, code] of expected)
    t.is((await watch(scriptedDaemon([statusOf('done', { Result })]))).exitCode, code, Result);
});

test('watch: if the daemon stays away, the outcome is unknown', async (t) => {
  const daemon = scriptedDaemon([statusOf('updating'), REFUSED]);
  t.is((await watch(daemon)).exitCode, 3);
  t.regex(daemon.text(), /outcome of deployment 4 is unknown.*shoal stack wait shop 4\n$/);
});

test('watch: Ctrl-C detaches, and says how to follow', async (t) => {
  const daemon = scriptedDaemon([statusOf('updating'), RESET]);
  t.is((await watch(daemon, AbortSignal.abort())).exitCode, 130);
  t.regex(daemon.text(), /Deployment 4 continues.*shoal stack wait shop 4\n.*shoal stack abort shop 4/s);
});

test('watch: a log that cannot be read does not change the exit status', async (t) => {
  const failed = statusOf('failed', {
    Result: 'rolled-back',
    Failure: { Message: 'ended', Task: 'shop_web.1' },
  });
  const daemon = scriptedDaemon([failed, new ApiError(403, 'forbidden')]);
  t.is((await watch(daemon)).exitCode, 1);
  t.regex(daemon.text(), /The log of shop_web\.1 cannot be read.*forbidden\nDeployment 4 of shop failed/);
});

function submit(daemon: ScriptedDaemon): Promise<unknown> {
  return submitChange(
    (wait) =>
      daemon.stack.submit(
        'POST /shoal/stacks/{name}/deployments',
        { body: { RequestID: 'a' } as never },
        wait,
      ),
    daemon,
    new AbortController().signal,
  );
}

test('submit: a request whose answer was lost is repeated with its id', async (t) => {
  const daemon = scriptedDaemon([RESET, NO_LEADER, { Deployment: 4 }]);
  t.deepEqual(await submit(daemon), { reply: { Deployment: 4 } });
  t.deepEqual(
    daemon.requests.map(({ body }) => body),
    Array(3).fill({ RequestID: 'a' }),
  );
});

test('submit: the outcome is unknown only if a request may have arrived', async (t) => {
  t.deepEqual(await submit(scriptedDaemon([RESET, REFUSED])), { exitCode: 3 });
  t.deepEqual(await submit(scriptedDaemon([new ApiError(500, 'timeout')])), { exitCode: 3 });
  await t.throwsAsync(submit(scriptedDaemon([REFUSED])), { is: REFUSED });
  await t.throwsAsync(submit(scriptedDaemon([new ApiError(400, 'port')])), { message: 'port' });
});

test('board: on a terminal the last rows stay, and the footer goes', (t) => {
  const { terminal, text } = fakeTerminal(true);
  {
    using board = openBoard(terminal);
    board.show([{ name: 'web', state: 'updating', detail: '0/2' }], 'waiting');
    board.show([{ name: 'web', state: 'done', detail: '2/2' }], 'observing');
  }
  t.regex(text(), /web {2}done {10}2\/2\n$/);
});

test('board: a log gets each state at once, and an activity only if it lasts', (t) => {
  const { terminal, text } = fakeTerminal();
  let nowMs = 0;
  let tick = (): void => undefined;
  const timer = (_ms: number, callback: () => void): (() => void) => {
    tick = callback;
    return () => undefined;
  };
  using board = openBoard(terminal, { timer, monotonicMs: () => nowMs });
  board.show([{ name: 'web', state: 'fetching', detail: '', isBrief: true }]);
  for (const activity of ['assigned', 'ready', ...Array<string>(9).fill('no node')]) {
    board.show([{ name: 'web', state: 'updating', detail: '0/2', activity }]);
    nowMs += 1_000;
    tick();
  }
  t.is(text(), '  web  updating      0/2\n  web  updating      0/2  no node\n');
});

test('text from containers: no control character is left', async (t) => {
  const unit = fc.constantFrom(...'\u001b\u009b\u009d\u0007\r\n\b\u202e[]0;2Jam');
  await fc.assert(fc.property(fc.string({ unit }), (text) => !/[\p{Cc}\u202e]/u.test(harmless(text))));
  t.is(harmless('\u001b[31mred\u001b[0m\tü'), 'red  ü');
});

test('watch: a stack that is removed meanwhile is not worth asking again', async (t) => {
  const daemon = scriptedDaemon([statusOf('updating'), new ApiError(404, 'stack shop has no deployment')]);
  t.is((await watch(daemon)).exitCode, 3);
  t.regex(daemon.text(), /no longer stored.*shoal stack ls\n$/);
});

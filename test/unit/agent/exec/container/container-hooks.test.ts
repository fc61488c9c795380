import test from 'ava';
import type { Container } from '#agent/core/containers/container.ts';
import type { Execs } from '#agent/core/execs/execs.ts';
import { runOnce } from '#agent/core/execs/run-once.ts';
import { ContainerHooks } from '#agent/exec/container/container-hooks.ts';
import type { TaskContext } from '#agent/exec/executor.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const NEVER = new AbortController().signal;

/** A container whose commands are `ok`, `slow` (6 s), `fails`, `missing` or `hangs`, or `stalls`, which stalls the daemon. */
class Lab {
  readonly ran: string[] = [];
  onHang = (): unknown => this.#clock.advance(10_000);
  readonly #clock = new VirtualClock();
  readonly #run = {};

  /** Returns the hooks as a new daemon has them. */
  hooks(label: string, ...programs: string[]): ContainerHooks {
    const serviceLabels = {
      [label]: JSON.stringify(programs.map((each) => ({ command: [each, 'secret'] }))),
    };
    const context = { revision: { serviceLabels, task: { container: {} } } } as unknown as TaskContext;
    const container = { run: this.#run, noteRun: (change: object) => Object.assign(this.#run, change) };
    const modules = { clock: this.#clock, execs: { runToEnd: this.#runToEnd } };
    return new ContainerHooks(context, {
      clock: modules.clock,
      containers: {
        runOnce: (_id, command, signal) =>
          runOnce(container as unknown as Container, command, signal, modules),
      },
    });
  }

  readonly #runToEnd: Execs['runToEnd'] = async (_container, [program = ''], _bytesMax, signal) => {
    this.ran.push(program);
    if (program === 'missing') throw new Error('not found');
    if (program === 'hangs') await this.onHang();
    if (program === 'slow') await this.#clock.advance(6_000);
    if (program === 'stalls') await this.#clock.stall(60_000);
    const succeeds = ['ok', 'slow', 'stalls'].includes(program) && !signal.aborted;
    return { exitCode: succeeds ? 0 : 3, output: 'no\nluck\n' };
  };
}

const [POST_START, PRE_STOP] = ['shoal.hook.post-start', 'shoal.hook.pre-stop'];

test('post_start: the first failure is named with its output, and no finished hook runs again', async (t) => {
  const lab = new Lab();
  for (const _daemon of [1, 2])
    t.is(
      await lab.hooks(POST_START, 'ok', 'fails', 'ok').postStart('c', NEVER),
      'post_start hook 2 (fails) exited with 3: no luck',
    );
  t.deepEqual(lab.ran, ['ok', 'fails']);
  t.is(
    await new Lab().hooks(POST_START, 'missing').postStart('c', NEVER),
    'post_start hook 1 (missing) could not start: not found',
  );
});

test('post_start: a hook that the end of the daemon interrupts runs again', async (t) => {
  const lab = new Lab();
  for (const closing of [new AbortController(), new AbortController()]) {
    lab.onHang = () => closing.abort(new Error('closing'));
    await t.throwsAsync(lab.hooks(POST_START, 'ok', 'hangs').postStart('c', closing.signal));
  }
  t.deepEqual(lab.ran, ['ok', 'hangs', 'hangs']);
});

test('pre_stop: a hook that hangs is killed, and runs once for two callers', async (t) => {
  const lab = new Lab();
  const hooks = lab.hooks(PRE_STOP, 'ok');
  hooks.setPreStop('[{"command":["hangs"]},{"command":["ok"]}]');
  await Promise.all([hooks.preStop('c', NEVER), hooks.preStop('c', NEVER)]);
  t.is(
    hooks.preStopFailure,
    'pre_stop hook 1 (hangs) was killed, because the hooks took more than 10s: no luck',
  );
  t.deepEqual(lab.ran, ['hangs']);
});

test('pre_stop: the hooks share their time, in which a stall of the daemon does not count', async (t) => {
  const hooks = new Lab().hooks(PRE_STOP, 'stalls', 'slow', 'slow');
  await hooks.preStop('c', NEVER);
  t.regex(hooks.preStopFailure ?? '', /^pre_stop hook 3 \(slow\) was killed/);
});

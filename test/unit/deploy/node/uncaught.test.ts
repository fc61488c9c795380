import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import test from 'ava';
import { isStrayConnectionError, watchUncaught } from '#deploy/node/uncaught.ts';
import { nullLog } from '#proto/base/log.ts';
import { freePort } from '#test/support/free-port.ts';

/** The error that Node emits for a refused connection. */
async function refusedConnection(): Promise<Error> {
  return (await once(connect(await freePort(), '127.0.0.1'), 'close').catch((error) => error)) as Error;
}

test('uncaught error: a refused connection without a listener is a stray connection error', async (t) => {
  const error = await refusedConnection();
  t.is((error as NodeJS.ErrnoException).code, 'ECONNREFUSED');
  t.true(isStrayConnectionError(error, 'uncaughtException'));
});

test('uncaught error: a rejected promise, a thrown error and a failed file are no stray connection errors', async (t) => {
  const refused = await refusedConnection();
  t.false(isStrayConnectionError(refused, 'unhandledRejection'));
  const thrownHere = Object.assign(new Error('reset'), { code: 'ECONNRESET', syscall: 'read' });
  t.false(isStrayConnectionError(thrownHere, 'uncaughtException'));
  t.false(isStrayConnectionError(new TypeError('x is undefined'), 'uncaughtException'));
  const disk = Object.assign(new Error('EIO'), { code: 'EIO', syscall: 'write', stack: '' });
  t.false(isStrayConnectionError(disk, 'uncaughtException'));
  t.false(isStrayConnectionError('text', 'uncaughtException'));
});

test.serial(
  'uncaught error: logged in any case; the process ends unless it was a stray connection error',
  async (t) => {
    const logged: string[] = [];
    const ended: number[] = [];
    const others = process.listeners('uncaughtException');
    {
      using _watch = watchUncaught({ ...nullLog, error: (message) => logged.push(message) }, (code) =>
        ended.push(code),
      );
      const [onError] = process.listeners('uncaughtException').filter((one) => !others.includes(one));
      onError?.(await refusedConnection(), 'uncaughtException');
      t.deepEqual(ended, []);
      onError?.(new TypeError('x is undefined'), 'uncaughtException');
    }
    t.deepEqual(ended, [1]);
    t.deepEqual(
      logged.map((message) => message.split(':')[0]),
      [
        'unhandled connection failure, continuing',
        'unexpected error, the daemon ends; containers keep running',
      ],
    );
    t.deepEqual(process.listeners('uncaughtException'), others);
  },
);

test('uncaught error: a file that was left open does not end the process, but another invalid state does', (t) => {
  const script = `
    import { open } from 'node:fs/promises';
    import { watchUncaught } from '#deploy/node/uncaught.ts';
    watchUncaught({ error: (message) => console.log(message.split(',')[0]) });
    await open('/dev/null').then(() => undefined);
    setInterval(gc);
    process.once('uncaughtException', () => setImmediate(() => new ReadableStream({ start: (c) => c.close() + c.close() })));`;
  const args = ['--expose-gc', '--input-type=module', '--eval', script];
  t.like(spawnSync(process.execPath, args, { encoding: 'utf8' }), {
    stdout: 'a file was left open\nunexpected error\n',
    status: 1,
  });
});

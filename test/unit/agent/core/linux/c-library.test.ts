import { existsSync } from 'node:fs';
import { constants } from 'node:os';
import test from 'ava';
import { lastErrno, libcFunction } from '#agent/core/linux/c-library.ts';
import { mkfifo, rawSocket } from '#agent/core/linux/sys.ts';

/** Fails with ENOENT, as V8 does when it first waits for a lock and looks for the processor's frequency. */
function overwriteErrno() {
  existsSync('/sys/no-such-file');
}

test('C library: the error number of a call outlasts a system call of the runtime', (t) => {
  t.is(libcFunction('int close(int)')(-1), -1);
  overwriteErrno();
  t.is(lastErrno(), constants.errno.EBADF);
});

test('C library: an error keeps its code if the runtime makes a system call while the message is built', (t) => {
  const path = Object.assign(Buffer.from('/dev/null/pipe'), {
    toString: () => {
      overwriteErrno();
      return 'pipe';
    },
  });
  t.throws(() => mkfifo(path, 0o600), { code: 'ENOTDIR', message: 'mkfifo pipe: ENOTDIR' });
});

test('C library: a call on another thread fails with its own error number', async (t) => {
  const sending = rawSocket.sendAside(-1, Buffer.alloc(1));
  t.throws(() => mkfifo('/dev/null/pipe', 0o600), { code: 'ENOTDIR' });
  await t.throwsAsync(sending, { code: 'EBADF' });
});

test('C library: calls on other threads wait for their turn, however many there are', async (t) => {
  const close = libcFunction('int close(int)');
  const calls = await Promise.all(Array.from({ length: 5_000 }, () => close.async(-1)));
  t.true(calls.every(({ result, errno }) => result === -1 && errno === constants.errno.EBADF));
});

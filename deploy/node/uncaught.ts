import type { Log } from '#proto/base/log.ts';

/** Error codes of connections. None of them says anything about the state of this process. */
const CONNECTION_CODES = new Set([
  'EADDRNOTAVAIL',
  'ECONNABORTED',
  'ECONNREFUSED',
  'ECONNRESET',
  'EHOSTDOWN',
  'EHOSTUNREACH',
  'ENETDOWN',
  'ENETRESET',
  'ENETUNREACH',
  'ENOTCONN',
  'EPIPE',
  'ETIMEDOUT',
]);

/**
 * Returns true if `error` is a connection's 'error' event that had no listener. The daemon can safely continue: Node.js
 * emits the event from the event loop, so it interrupts none of the daemon's code. Returns false for an unhandled
 * rejection, which may mean that a background loop has ended.
 */
export function isStrayConnectionError(error: unknown, origin: NodeJS.UncaughtExceptionOrigin): boolean {
  if (origin !== 'uncaughtException' || !(error instanceof Error)) return false;
  const { code = '', syscall, stack = '' } = error as NodeJS.ErrnoException;
  const frames = stack.split('\n').filter((line) => /^\s+at /.test(line));
  return (
    syscall !== undefined && CONNECTION_CODES.has(code) && frames.every((frame) => frame.includes('node:'))
  );
}

/**
 * Logs uncaught errors. The process continues only after a stray connection error. Any other error ends it at once, because
 * memory may then differ from the Raft log and the disk, and a manager could commit wrong decisions. Containers keep
 * running, other managers take over, and the next start reads the state from disk.
 */
export function watchUncaught(log: Log, end: (exitCode: number) => void = process.exit): Disposable {
  const onError = (err: unknown, origin: NodeJS.UncaughtExceptionOrigin): void => {
    if (isStrayConnectionError(err, origin))
      return log.error('unhandled connection failure, continuing: please report this', { err });
    log.error('unexpected error, the daemon ends; containers keep running: please report this', {
      err,
      origin,
    });
    end(1);
  };
  process.on('uncaughtException', onError);
  return { [Symbol.dispose]: () => process.off('uncaughtException', onError) };
}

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
  const { code = '', syscall } = error as NodeJS.ErrnoException;
  const frames = framesOf(error);
  return (
    syscall !== undefined && CONNECTION_CODES.has(code) && frames.every((frame) => frame.includes('node:'))
  );
}

/**
 * Returns true if the garbage collector has closed a FileHandle that nothing refers to. That interrupts no code either: unlike
 * other errors with this code, this one has no stack.
 */
function isCollectedFile(error: unknown, origin: NodeJS.UncaughtExceptionOrigin): boolean {
  if (origin !== 'uncaughtException' || !(error instanceof Error)) return false;
  return (error as NodeJS.ErrnoException).code === 'ERR_INVALID_STATE' && framesOf(error).length === 0;
}

function framesOf({ stack = '' }: Error): string[] {
  return stack.split('\n').filter((line) => /^\s+at /.test(line));
}

/**
 * Logs uncaught errors. The process continues only after a stray connection error or a collected file. Any other error ends
 * it at once, because memory may then differ from the Raft log and the disk, and a manager could commit wrong decisions.
 * Containers keep running, other managers take over, and the next start reads the state from disk.
 */
export function watchUncaught(log: Log, end: (exitCode: number) => void = process.exit): Disposable {
  const onError = (err: unknown, origin: NodeJS.UncaughtExceptionOrigin): void => {
    if (isStrayConnectionError(err, origin))
      return log.error('unhandled connection failure, continuing: please report this', { err });
    if (isCollectedFile(err, origin))
      return log.error('a file was left open, continuing: please report this', { err });
    log.error('unexpected error, the daemon ends; containers keep running: please report this', {
      err,
      origin,
    });
    end(1);
  };
  process.on('uncaughtException', onError);
  return { [Symbol.dispose]: () => process.off('uncaughtException', onError) };
}

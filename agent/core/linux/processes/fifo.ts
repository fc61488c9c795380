import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';

/**
 * Writes to a named pipe without waiting for a reader; throws ENXIO if there is none. The data must not exceed
 * PIPE_BUF (4,096 bytes), so that it is written at once.
 */
export function writeFifo(path: string, data: string): void {
  const fd = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
  try {
    writeSync(fd, data);
  } finally {
    closeSync(fd);
  }
}

/**
 * Opens a named pipe for reading. The stream ends after `release` was called and all writers have closed the pipe. Until
 * `release`, this process holds the pipe open for writing too, because a pipe without a writer reads as end of file.
 */
export function openFifoReader(path: string): { stream: Socket; release: () => void } {
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const descriptor = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
  let released = false;
  return {
    stream: pipeStream(fd, { readable: true, writable: false }),
    release: () => {
      if (!released) closeSync(descriptor);
      released = true;
    },
  };
}

/** Opens a named pipe for writing, even if it has no reader yet. */
export function openFifoWriter(path: string): Socket {
  const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  return pipeStream(fd, { readable: false, writable: true });
}

/**
 * Ignores 'error' events, which would end the daemon without a listener. Iteration and callbacks still report the
 * errors.
 */
function pipeStream(fd: number, direction: { readable: boolean; writable: boolean }): Socket {
  return new Socket({ fd, ...direction }).on('error', () => undefined);
}

/**
 * Unblocks processes that are opening a named pipe; each then finds the other end closed. Does nothing if the pipe
 * does not exist.
 */
export function unblockFifo(path: string): void {
  try {
    closeSync(openSync(path, constants.O_RDWR | constants.O_NONBLOCK));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

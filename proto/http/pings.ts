interface PingedSocket {
  on(event: 'ping', listener: (data: Buffer) => void): unknown;
  pong(data: Buffer, mask: boolean, sent: () => void): void;
}

/**
 * Replaces `autoPong` of ws, which stores pongs without limit for a client that does not read. While one is unsent, only the
 * newest ping waits for its answer (RFC 6455, section 5.5.3).
 */
export function answerPings(socket: PingedSocket): void {
  let waiting: Buffer | undefined;
  let isSending = false;
  const sendNext = (): void => {
    const data = waiting;
    [waiting, isSending] = [undefined, data !== undefined];
    if (data !== undefined) socket.pong(data, false, sendNext);
  };
  socket.on('ping', (data) => {
    waiting = data;
    if (!isSending) sendNext();
  });
}

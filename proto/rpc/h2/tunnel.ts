import type { ServerHttp2Stream } from 'node:http2';
import { Duplex } from 'node:stream';
import { readBatches, writeMessage } from './messages.ts';

/**
 * Returns a connection whose bytes travel as the messages of a gRPC call. It closes when either side ends the call, and then
 * calls `onClose`.
 */
export function tunnelThrough(stream: ServerHttp2Stream, onClose: () => void): Duplex {
  let resume = (): void => undefined;
  const tunnel = new Duplex({
    read: () => resume(),
    write: (data: Buffer, _encoding, done) =>
      void writeMessage(stream, 'Bytes', { data }).then(() => done(), done),
    destroy: (_error, done) => {
      resume();
      onClose();
      done(null);
    },
  });
  const receive = async (): Promise<void> => {
    for await (const batch of readBatches(stream.iterator({ destroyOnReturn: false }), 'Bytes')) {
      if (tunnel.destroyed) continue;
      const wanted = new Promise<void>((resolve) => (resume = resolve));
      if (!tunnel.push(Buffer.concat(batch.map(({ data }) => data)))) await wanted;
    }
  };
  const close = (): void => void tunnel.destroy();
  stream.once('close', close);
  receive().then(close, close);
  return tunnel;
}

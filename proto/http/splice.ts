import type { Duplex } from 'node:stream';
import { countUsedBuffers } from '../base/used-buffers.ts';

/**
 * Copies between a client and a server in both directions. The client may end its input early; the end of the server's
 * output ends both. If the server's connection breaks, calls `onBroken` and then breaks the client's.
 */
export function splice(client: Duplex, server: Duplex, onBroken?: (error: unknown) => void): void {
  const broken = (error?: unknown): void => {
    if (server.readableEnded || client.destroyed) return;
    onBroken?.(error);
    client.destroy();
  };
  client.on('error', () => client.destroy()).once('close', () => server.destroy());
  server.on('error', broken).once('close', () => broken());
  server.once('end', () => {
    // Unread input would keep the client's connection open.
    client.unpipe(server).resume();
    server.destroy();
  });
  client.pipe(server).pipe(client);
  for (const side of [client, server]) side.on('data', (chunk: Buffer) => countUsedBuffers(chunk.length));
  if (client.destroyed) server.destroy();
  else if (server.destroyed) broken(server.errored ?? undefined);
}

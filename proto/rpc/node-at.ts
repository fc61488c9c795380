import { once } from 'node:events';
import { connect } from 'node:tls';
import type { NodeId } from '../types/ids.ts';
import { peerOf, serverName } from './tls.ts';

/** Long enough for a TLS handshake between continents. */
const HANDSHAKE_MS_MAX = 2_000;

/**
 * Returns the id of the node whose RPC server listens at this address; undefined unless a server there has a certificate
 * signed by `roots` (PEM). Presents no client certificate, because the address may be outside the cluster.
 */
export async function nodeIdAt(
  { host, port }: { readonly host: string; readonly port: number },
  roots: string,
): Promise<NodeId | undefined> {
  const socket = connect({
    ...{
      host,
      port,
      ca: roots,
      minVersion: 'TLSv1.3',
      servername: serverName('node'),
      ALPNProtocols: ['h2'],
    },
    checkServerIdentity: () => undefined,
  });
  socket.on('error', () => undefined);
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(HANDSHAKE_MS_MAX) });
    return peerOf(socket.getPeerCertificate()).nodeId;
  } catch {
    return undefined;
  } finally {
    socket.destroy();
  }
}

import type { Reader, Type } from 'protobufjs';
import type { Assignments } from '#proto/gen/shoal.ts';
import { serviceOf } from '#proto/rpc/codec.ts';

/**
 * Makes this process skip the peers and endpoints in assignments. Managers still compute, encode, encrypt and send them, but
 * to decode and keep millions of them here would take more time and memory than all managers need.
 */
export function skipPeersAndEndpoints(): void {
  // For comparisons with 0.3.0, whose codec decodes these rows together with their message.
  for (const name of ['NetworkPeer', 'EndpointInfo'])
    typeOf(name).decode = (reader, length) => (reader as Reader).skip(length) as never;
  const type = typeOf('Assignments');
  const decode = type.decode.bind(type);
  type.decode = (...args) => {
    const message = decode(...args);
    const { putPeers, putEndpoints, removeEndpoints } = message as unknown as Assignments;
    if (putPeers.length + putEndpoints.length + removeEndpoints.length === 0) return message;
    // One row remains, so that the session acknowledges the version as a change of the data plane.
    return Object.assign(message, { putPeers: [], putEndpoints: [], removeEndpoints: ['skipped'] });
  };
}

function typeOf(name: string): Type {
  return serviceOf('Dispatcher').root.lookupType(`shoal.v1.${name}`).setup();
}

import { callApi } from '#proto/api/client.ts';
import { refused } from '#proto/base/errors.ts';
import { ENCRYPTED_OPTION, encryptedPort } from '#proto/types/encryption.ts';
import type { EngineClient } from '../engine-client.ts';

/**
 * While 0.6.0 switches, a node that is a stage behind answers a packet from the tunnel with "port unreachable". That error quotes
 * the decrypted packet and travels beside the tunnel. 240 bits is the offset of the quoted destination port.
 */
function icmpFilter(port: number): string {
  const rule = `icmp type destination-unreachable @th,240,16 ${port} drop;`;
  return `nft 'table ip shoal_upgrade { chain out { type filter hook output priority 0; ${rule} }; }'`;
}

/** Throws FAILED_PRECONDITION if 0.6.0 encrypts a network without WireGuard: upgraded nodes could not take part in it. */
export async function refuseFormerEncryption(client: EngineClient): Promise<void> {
  const [networks, { State }] = await Promise.all([
    callApi(client, 'GET /networks'),
    callApi(client, 'GET /shoal/wireguard'),
  ]);
  const names = networks
    .filter(({ Driver, Options }) => Driver === 'overlay' && ENCRYPTED_OPTION in (Options ?? {}))
    .map(({ Name }) => Name);
  if (names.length === 0 || State === 'on') return;
  const { DataPathPort } = await callApi(client, 'GET /swarm');
  throw refused(
    [
      `WireGuard is ${State}, and the new release needs it for these encrypted networks: ${names.sort().join(', ')}. Run "shoal cluster encrypt" first, and then upgrade.`,
      'Before that, run this as root on every node. Otherwise the switch of 0.6.0 can send a few packets in clear text:',
      `  ${icmpFilter(encryptedPort(DataPathPort))}`,
      'Afterwards, "nft delete table ip shoal_upgrade" removes that rule. Nothing was changed.',
    ].join('\n'),
  );
}

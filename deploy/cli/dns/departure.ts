import { callApi } from '#proto/api/client.ts';
import type { DnsView } from '#proto/api/dns.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { refused } from '#proto/base/errors.ts';
import type { EngineClient } from '../engine-client.ts';
import { NO_DEADLINE, waitUntil } from '../progress/wait.ts';

const POLL_MS = 1_000;
/** The time for the provider or the hook. A TTL has a known end, and is waited for however long it is. */
const CHANGE_MS_MAX = 2 * MINUTE_MS;

/** Waits until DNS sends no more visitors to a drained node. Returns the names from which Shoal cannot remove its address. */
export async function awaitLeftDns(client: EngineClient, nodeId: string): Promise<string[]> {
  return await waitUntil<string[]>(
    { see: 'shoal dns status', deadlineMs: NO_DEADLINE, pollMs: POLL_MS },
    async ({ reader, waitedMs }) => {
      const dns = await callApi(reader(client), 'GET /shoal/dns');
      const node = dns.Nodes.find(({ ID }) => ID === nodeId);
      if (node === undefined) return { result: [] };
      if (node.Waiting === undefined) return { result: namesLeadingTo(dns, node.Addresses) };
      const isHeld = [...dns.Names, dns.Hook].some(
        (name) =>
          name?.Pending &&
          [...name.Addresses, ...name.Unconfirmed].some((address) => node.Addresses.includes(address)),
      );
      if (isHeld && waitedMs > CHANGE_MS_MAX)
        throw refused(`${node.Name} is drained, but may still get visitors: ${node.Waiting}`);
      return { waiting: [`${node.Name}: ${node.Waiting}`] };
    },
  );
}

function namesLeadingTo({ Names, Hook, Nodes }: DnsView, addresses: readonly string[]): string[] {
  const served = Nodes.filter(({ Listed }) => Listed).flatMap(({ Addresses }) => Addresses);
  const isLost = (address: string): boolean => addresses.includes(address) && !served.includes(address);
  return [...Names, ...(Hook ? [{ ...Hook, Name: 'the address hook' }] : [])]
    .filter(({ Addresses, Foreign }) => [...Addresses, ...Foreign].some(isLost))
    .map(({ Name }) => Name);
}

import { BlockList, isIP } from 'node:net';

/** Returns the networks (`10.0.0.0/8`) and IP addresses in a list. Other items are ignored. */
export function networksIn(texts: readonly string[]): BlockList {
  const list = new BlockList();
  for (const text of texts) {
    const [address = '', prefix] = text.split('/');
    const version = isIP(address);
    if (version === 0) continue;
    const bits = version === 4 ? 32 : 128;
    const length = prefix === undefined ? bits : Number(prefix);
    if (prefix === '' || !Number.isInteger(length) || length < 0 || length > bits) continue;
    list.addSubnet(address, length, familyOf(version));
  }
  return list;
}

/** Returns whether an address is in one of the networks; false if the text is not an IP address. */
export function isWithin(networks: BlockList, address: string): boolean {
  const version = isIP(address);
  return version !== 0 && networks.check(address, familyOf(version));
}

function familyOf(version: number): 'ipv4' | 'ipv6' {
  return version === 4 ? 'ipv4' : 'ipv6';
}

/** Returns the host of a `host:port`, without the brackets of an IPv6 address. */
export function bareHost(host: string): string {
  return host.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');
}

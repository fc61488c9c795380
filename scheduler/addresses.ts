import { containsAddress, parseAddress, parseAddress6, parseSubnet, parseSubnet6 } from '#proto/base/ip.ts';

/** Whether an address matches `expected`, an IP address in any notation or a subnet; undefined if `expected` is invalid. */
export function matchesAddress(address: string, expected: string): boolean | undefined {
  const actual = parse(address);
  const subnet = parseSubnet(expected) ?? parseSubnet6(expected);
  if (subnet !== undefined) return actual !== undefined && containsAddress(subnet, actual);
  const wanted = parse(expected);
  return wanted === undefined ? undefined : actual === wanted;
}

function parse(text: string): number | bigint | undefined {
  return parseAddress(text) ?? parseAddress6(text);
}

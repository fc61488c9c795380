import { containsAddress, parseAddress, parseAddress6, parseSubnet, parseSubnet6 } from '#proto/base/ip.ts';

/** Whether an address equals `expected` in any notation, or lies in it if that is a subnet; undefined if `expected` is not valid. */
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

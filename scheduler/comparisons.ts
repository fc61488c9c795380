import { containsAddress, parseAddress, parseAddress6, parseSubnet, parseSubnet6 } from '#proto/base/ip.ts';
import type { Node } from '#proto/types/objects.ts';

/** A comparison of one property of a node, such as `node.labels.zone != east`. */
export interface Comparison {
  /** As written by the user. Label names are case-sensitive, the rest of the key is not. */
  readonly key: string;
  readonly operator: Operator;
  /** Several for `in` and `notin`, none for `exists` and `notexists`. */
  readonly values: readonly string[];
}

export type Operator =
  ('==' | '!=' | 'in' | 'notin' | 'like' | 'notlike' | 'exists' | 'notexists') | ('>=' | '<=' | '>' | '<');

const ARCH_KEY = 'node.platform.arch';
const ADDRESS_KEY = 'node.ip';
const NODE_KEYS: readonly string[] = [
  'node.id',
  'node.hostname',
  ADDRESS_KEY,
  'node.role',
  'node.platform.os',
  ARCH_KEY,
];
const NODE_LABELS = 'node.labels.';
const ENGINE_LABELS = 'engine.labels.';
/** The keys that users can write, for error messages. */
export const KEYS: readonly string[] = [...NODE_KEYS, `${NODE_LABELS}<name>`, `${ENGINE_LABELS}<name>`];

export function isKnownKey(key: string): boolean {
  return (
    NODE_KEYS.includes(key.toLowerCase()) ||
    [NODE_LABELS, ENGINE_LABELS].some((prefix) => startsWith(key, prefix))
  );
}

/** Whether a key names a label, such as `node.labels.zone`. */
export function isNodeLabel(key: string): boolean {
  return [NODE_LABELS, ENGINE_LABELS].some((prefix) => startsWith(key, prefix) && key.length > prefix.length);
}

/** Whether the comparison is true for a node. A missing label counts as an empty value; an unknown key is never true. */
export function isTrueFor(node: Node, { key, operator, values }: Comparison): boolean {
  if (operator === '==' || operator === 'in')
    return values.some((value) => equals(node, key, value) === true);
  if (operator === '!=' || operator === 'notin')
    return values.every((value) => equals(node, key, value) === false);
  const [actual, expected = ''] = [actualValue(node, key), values[0]];
  if (actual === undefined) return false;
  switch (operator) {
    case 'like':
      return matches(actual, expected);
    case 'notlike':
      return !matches(actual, expected);
    case 'exists':
      return exists(node, key);
    case 'notexists':
      return !exists(node, key);
    default:
      return isOrdered(versionOf(actual), operator, versionOf(expected));
  }
}

/** Undefined if the key is unknown or the value cannot be compared. */
function equals(node: Node, key: string, value: string): boolean | undefined {
  const name = key.toLowerCase();
  if (name === ADDRESS_KEY) {
    const actual = node.status.addr ?? '';
    return matchesAddress(actual, value);
  }
  const actual = actualValue(node, key);
  if (actual === undefined) return undefined;
  const expected = name === ARCH_KEY ? archName(value) : value;
  return actual.toLowerCase() === expected.toLowerCase();
}

/** The value that a comparison reads: empty if the node has none, undefined for an unknown key. */
function actualValue(node: Node, key: string): string | undefined {
  switch (key.toLowerCase()) {
    case 'node.id':
      return node.id;
    case 'node.hostname':
      return node.description?.hostname ?? '';
    case ADDRESS_KEY:
      return node.status.addr ?? '';
    case 'node.role':
      return node.role;
    case 'node.platform.os':
      return node.description?.platform.os ?? '';
    case ARCH_KEY:
      return archName(node.description?.platform.architecture ?? '');
    default:
      return labelOf(node, key);
  }
}

/**
 * The node or engine label that a key such as `node.labels.zone` names: empty if the node does not have it, undefined
 * if the key names no label.
 */
export function labelOf(node: Node, key: string): string | undefined {
  if (startsWith(key, NODE_LABELS)) return node.spec.labels?.[key.slice(NODE_LABELS.length)] ?? '';
  if (startsWith(key, ENGINE_LABELS)) {
    return node.description?.engine.labels?.[key.slice(ENGINE_LABELS.length)] ?? '';
  }
  return undefined;
}

/** Whether the node has the label, even with an empty value; for any other key, whether its value is not empty. */
function exists(node: Node, key: string): boolean {
  if (startsWith(key, NODE_LABELS)) return key.slice(NODE_LABELS.length) in (node.spec.labels ?? {});
  if (startsWith(key, ENGINE_LABELS))
    return key.slice(ENGINE_LABELS.length) in (node.description?.engine.labels ?? {});
  return actualValue(node, key) !== '';
}

function startsWith(key: string, prefix: string): boolean {
  return key.slice(0, prefix.length).toLowerCase() === prefix;
}

/** Whether a glob pattern (`*`, `?`) matches the whole text, ignoring case. Takes O(text length × pattern length) steps. */
function matches(text: string, pattern: string): boolean {
  const [chars, wanted] = [text.toLowerCase(), pattern.toLowerCase()];
  let [at, place, star, retryAt] = [0, 0, -1, 0];
  while (at < chars.length) {
    if (wanted[place] === '*') {
      star = place++;
      retryAt = at;
    } else if (wanted[place] === '?' || wanted[place] === chars[at]) {
      place++;
      at++;
    } else if (star >= 0) {
      place = star + 1;
      at = ++retryAt;
    } else return false;
  }
  return /^\**$/.test(wanted.slice(place));
}

/** Returns the numbers at the beginning of a text such as `6.1.0-25-amd64`; undefined if there are none. */
export function versionOf(text: string): readonly number[] | undefined {
  const [, version] = /^v?(\d+(?:\.\d+)*)/i.exec(text) ?? [];
  return version?.split('.').map(Number);
}

function isOrdered(
  actual: readonly number[] | undefined,
  operator: string,
  expected: readonly number[] | undefined,
): boolean {
  if (actual === undefined || expected === undefined) return false;
  const places = Array.from({ length: Math.max(actual.length, expected.length) }, (_, place) => place);
  const differences = places.map((place) => (actual[place] ?? 0) - (expected[place] ?? 0));
  const order = differences.find((difference) => difference !== 0) ?? 0;
  if (order === 0) return operator.endsWith('=');
  return order > 0 === operator.startsWith('>');
}

/** Maps the architecture names of the kernel to those of images. */
export function archName(architecture: string): string {
  const name = architecture.toLowerCase();
  if (name === 'x86_64') return 'amd64';
  if (name === 'aarch64') return 'arm64';
  return name;
}

/** Whether an address matches `expected`, an IP address in any notation or a subnet; undefined if `expected` is invalid. */
function matchesAddress(address: string, expected: string): boolean | undefined {
  const actual = parse(address);
  const subnet = parseSubnet(expected) ?? parseSubnet6(expected);
  if (subnet !== undefined) return actual !== undefined && containsAddress(subnet, actual);
  const wanted = parse(expected);
  return wanted === undefined ? undefined : actual === wanted;
}

function parse(text: string): number | bigint | undefined {
  return parseAddress(text) ?? parseAddress6(text);
}

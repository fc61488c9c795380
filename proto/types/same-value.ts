/** Compares two JSON-like values deeply. The order of object keys is ignored, the order of array items is not. */
export function sameValue(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  let left = 0;
  for (const key in a) {
    if (!Object.hasOwn(b, key) || !sameValue(a[key as never], b[key as never])) return false;
    left += 1;
  }
  for (const _ in b) left -= 1;
  return left === 0;
}

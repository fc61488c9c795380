/**
 * Returns `compute` with a cache of its results by key. This is the only state that pure modules keep between calls, so
 * `compute` must depend on its key alone, and keys must be immutable. With a WeakMap a result lives as long as its key;
 * with a Map the caller must know that there are few keys.
 */
export function memoize<Key, Value>(
  cache: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  compute: (key: Key) => Value,
): (key: Key) => Value {
  return (key) => {
    const known = cache.get(key);
    if (known !== undefined) return known;
    const value = compute(key);
    cache.set(key, value);
    return value;
  };
}

// `Map.prototype.getOrInsertComputed`, which Node.js 22 lacks. It also takes a WeakMap or an LruMap.

/** The value of a key. If the map has none, `make` creates it, and the map keeps it. */
export function getOrInsert<K, V>(
  map: { get(key: K): V | undefined; set(key: K, value: V): unknown },
  key: NoInfer<K>,
  make: () => NoInfer<V>
): V {
  const known = map.get(key)
  if (known !== undefined) return known
  const made = make()
  map.set(key, made)
  return made
}

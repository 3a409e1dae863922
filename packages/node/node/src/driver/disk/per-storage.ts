// Keeps state that belongs to one database, such as a cache. The driver's disk functions get only
// the `Storage`, and find that state through it.

import type { Storage } from '@halley/storage'

/** Returns a function that gives each storage its own value, which is created on first use. */
export function perStorage<T extends object>(
  create: (storage: Storage) => T
): (storage: Storage) => T {
  const all = new WeakMap<Storage, T>()
  return (storage) => all.getOrInsertComputed(storage, () => create(storage))
}

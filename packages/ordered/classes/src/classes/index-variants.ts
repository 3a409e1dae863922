// The definitions that the indexes of a class have at present, by its record in the catalog.
//
// A changed definition is a new index. The earlier one is kept, and serves, until all groups have
// built the new one. Any node that sees this marks the latest version in the catalog as `isIndexed`
// (indexes.ts), and the groups then drop the earlier one.
import {
  type IndexDefinition,
  type IndexDefinitions,
  indexId,
  parseIndexDefinitions
} from '@halley/class-model'
import { unlessInvalid } from '@halley/model'
import type { VersionView } from './api.ts'
import { type ClassRecord, latestOf, servingVersionsOf, takesCalls } from './record.ts'

/** One definition of an index. */
export interface Variant {
  readonly id: string
  readonly definition: IndexDefinition
  /** The latest version that declares it. */
  readonly version: VersionView
}

/** By the names of the indexes. The latest definition comes first. */
export type Variants = ReadonlyMap<string, readonly Variant[]>

/** Any admitted node can write the catalog, so malformed definitions count as none. */
export function definitionsOf({ indexes = {} }: Pick<VersionView, 'indexes'>): IndexDefinitions {
  return unlessInvalid(() => parseIndexDefinitions(indexes)) ?? {}
}

export function variantsOf(className: string, record: ClassRecord): Variants {
  const variants = new Map<string, Variant[]>()
  if (!takesCalls(record) || !record.ordered) return variants
  // An index is unique for all instances while the latest or the stable version says so.
  const serving = servingVersionsOf(record).flatMap((version) =>
    Object.values(definitionsOf(version))
  )
  const uniqueIds = new Set(
    serving.filter(({ unique }) => unique).map((one) => indexId(className, one))
  )
  const add = (
    name: string,
    { unique: _, ...declared }: IndexDefinition,
    version: VersionView
  ): void => {
    const [id, known] = [indexId(className, declared), variants.get(name) ?? []]
    const definition = uniqueIds.has(id) ? { ...declared, unique: true } : declared
    if (!known.some((one) => one.id === id))
      variants.set(name, [...known, { id, definition, version }])
  }
  // The versions are read from the latest back. An earlier definition of an index counts only if
  // every version since has had an index of that name, and none of them is known to be built
  // (`isIndexed`). The stable version's definitions always count.
  let names = Object.keys(definitionsOf(latestOf(record)))
  for (const version of record.versions.toReversed()) {
    const definitions = definitionsOf(version)
    names = names.filter((name) => Object.hasOwn(definitions, name))
    for (const [name, definition] of Object.entries(definitions))
      if (names.includes(name) || version.version === record.stable) add(name, definition, version)
    if (version.isIndexed) names = []
  }
  return variants
}

export function withIndexed(record: ClassRecord, version: number): ClassRecord {
  const at = record.versions.findIndex((one) => one.version === version && !one.isIndexed)
  const found = record.versions[at]
  return found
    ? { ...record, versions: record.versions.with(at, { ...found, isIndexed: true }) }
    : record
}

// What a class or a workflow uses that release 0.3.0 lacks. `halley downgrade` refuses to go back while one does.
import { hasFilters, hasReads, isWorkflow } from '@halley/model'
import type { VersionView } from './api.ts'
import { cachedRecords } from './catalog.ts'
import { servingVersionsOf, takesCalls } from './record.ts'

export interface NewerClass {
  readonly name: string
  /** In words, such as `a unique index`. */
  readonly features: readonly string[]
}

const FEATURES: Readonly<Record<string, (version: VersionView, source: string) => boolean>> = {
  'a unique index': ({ indexes = {} }) => Object.values(indexes).some(({ unique }) => unique),
  'filters or lists of values': (_, source) => hasFilters(source),
  'reads of other instances': (_, source) => hasReads(source),
  'a grace period': ({ hasGrace }) => hasGrace === true,
  'a wait for several signals': (_, source) => namesSignals(source)
}

/** Whether the code is that of a workflow which gives `comet.receive` a list of names. */
export function namesSignals(source: string): boolean {
  return isWorkflow(source) && /\bcomet\d*\.receive\(\[/.test(source)
}

/** Versions that are kept only for a rollback do not count. @param cached reads a node's copies of the catalog and the sources */
export function newerClasses(cached: (name: string) => string | undefined): NewerClass[] {
  return [...cachedRecords(cached)].flatMap(([name, record]) => {
    const versions = takesCalls(record) ? servingVersionsOf(record) : []
    const features = Object.entries(FEATURES)
      .filter(([, uses]) => versions.some((version) => uses(version, cached(version.hash) ?? '')))
      .map(([feature]) => feature)
    return features.length === 0 ? [] : { name, features }
  })
}

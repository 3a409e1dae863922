// Detects the features of a class or a workflow that release 0.3.0 lacks. A deploy refuses them while a member of the cluster runs 0.3.0, and `halley
// downgrade` refuses to go back while a class uses one. That command also names the classes whose meaning changes before 0.6.0.

import { HalleyError } from '@halley/local-client'
import { declaredRules, hasFilters, hasReads, isWorkflow, RULES } from '@halley/model'
import type { VersionView } from './api.ts'
import { cachedCatalog } from './catalog.ts'
import { changesIgnoredBefore06 } from './meaning-changes.ts'
import { servingVersionsOf, takesCalls } from './record.ts'

export interface NewerClass {
  /** The name of the class. */
  readonly name: string
  /** In words, such as `a unique index`. */
  readonly features: readonly string[]
}

type Declared = Pick<VersionView, 'indexes' | 'hasGrace'>

interface Feature {
  readonly name: string
  /** The code of the deploy's error. */
  readonly code: HalleyError['code']
  isUsed(declared: Declared, source: string): boolean
}

const FEATURES: readonly Feature[] = [
  {
    name: 'a unique index',
    code: 'INDEX_UNSUPPORTED',
    isUsed: ({ indexes = {} }) => Object.values(indexes).some(({ unique }) => unique)
  },
  {
    name: 'filters or lists of values',
    code: 'INDEX_UNSUPPORTED',
    isUsed: (_, source) => hasFilters(source)
  },
  { name: 'reads of other instances', code: 'READ_UNSUPPORTED', isUsed: (_, source) => hasReads(source) },
  { name: 'a grace period', code: 'CODE_INVALID', isUsed: ({ hasGrace }) => hasGrace === true },
  {
    name: 'a wait for several signals',
    code: 'CODE_INVALID',
    isUsed: (_, source) => isWorkflow(source) && /\bcomet\d*\.receive\(\[/.test(source)
  },
  {
    name: "rules = '0.5'",
    code: 'CODE_INVALID',
    isUsed: (_, source) => declaredRules(source) >= RULES.declaredCleanup
  }
]

/** For a deploy while a member runs 0.3.0. @throws HalleyError */
export function refuseNewerFeatures(declared: Declared, source: string): void {
  const feature = FEATURES.find(({ isUsed }) => isUsed(declared, source))
  if (feature === undefined) return
  throw new HalleyError(
    feature.code,
    `the code uses ${feature.name}, but a member of the cluster runs 0.3.0, which lacks that. Upgrade all nodes first; "halley status" shows their versions`
  )
}

type Cached = (name: string) => string | undefined

/** @param cached reads a node's copies of the catalog and the sources */
export function newerClasses(cached: Cached): NewerClass[] {
  return classesWith(cached, (version, source) =>
    FEATURES.filter(({ isUsed }) => isUsed(version, source)).map(({ name }) => name)
  )
}

/** The classes with features to which a node before 0.6.0 gives their earlier meaning. */
export function classesChangedBefore06(cached: Cached): NewerClass[] {
  return classesWith(cached, (_, source) => changesIgnoredBefore06(source))
}

/** Versions that are kept only for a rollback do not count. */
function classesWith(
  cached: Cached,
  featuresOf: (version: Declared, source: string) => string[]
): NewerClass[] {
  return [...cachedCatalog(cached).records].flatMap(([name, record]) => {
    const versions = takesCalls(record) ? servingVersionsOf(record) : []
    const features = new Set(versions.flatMap((version) => featuresOf(version, cached(version.hash) ?? '')))
    return features.size === 0 ? [] : { name, features: [...features] }
  })
}

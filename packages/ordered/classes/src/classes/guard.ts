// Guards classes that have an owner against modified nodes, which skip the checks of owners.ts. The nodes that store a key run this for the
// requests of all others:
//
//   the catalog   Without the owner's proof, a write may note the progress of background work, but not change which code runs.
//   an instance   It gets only code that the catalog lists (sources.ts), and is removed only with its class.
//
// A node of 0.4.0 sends no proof. So a class is guarded only from its first deploy through a later release.
import {
  CodedError,
  decodeValue,
  type EncodedValue,
  encodeValue,
  type Failure,
  isOrdered,
  orderedKey,
  parseStub,
  type Value
} from '@halley/model'
import type { ClassGuard } from '@halley/objects'
import type { VersionView } from './api.ts'
import { CATALOG_KEY, type Catalog, type Records, recordsOf } from './catalog.ts'
import { checkOwner } from './owners.ts'
import type { ClassParts } from './parts.ts'
import { type ClassRecord, isGuarded, latestOf, takesCalls } from './record.ts'

/** A request may name a version that this node has yet to hear of, up to this far ahead. A much higher one would shut out later deploys. */
const VERSIONS_AHEAD = 1_000

export function guardOf(parts: ClassParts, catalog: Catalog): ClassGuard {
  return (request, live) => {
    if (request.key === orderedKey(CATALOG_KEY)) {
      if (request.op !== 'put')
        return request.op === 'delete' || 'instance' in request ? ONLY_PUTS : undefined
      const { value, code, expiresAt, over, ownerProof } = request
      if (value === undefined || (code ?? expiresAt ?? over) !== undefined) return ONLY_PUTS
      return changeFailure(parts, live[0]?.state, value, ownerProof)
    }
    const record = catalog.records.get(catalog.nameOf(request.key))
    if (!isGuarded(record) || !takesCalls(record) || record.ordered !== isOrdered(request.key))
      return undefined
    if (request.op === 'put')
      return request.code !== undefined && live.some(({ code }) => parseStub(code?.source))
        ? OWN_CODE
        : undefined
    const terms = 'instance' in request ? request.instance : undefined
    const isAhead = terms !== undefined && terms.version > latestOf(record).version + VERSIONS_AHEAD
    return isAhead || terms?.mode === 'remove' ? NOT_LISTED : undefined
  }
}

function recordsIn(state: EncodedValue | undefined): Records {
  return recordsOf(
    state === undefined ? null : (decodeValue(state, 'the catalog', Number.POSITIVE_INFINITY) as object)
  )
}

function changeFailure(
  parts: ClassParts,
  stored: EncodedValue | undefined,
  offered: EncodedValue,
  proof?: string
): Failure | undefined {
  try {
    const after = recordsIn(offered)
    for (const [name, record] of recordsIn(stored))
      if (isGuarded(record) && !isRoutine(record, after.get(name)))
        checkOwner(parts, `the class ${name}`, record, proof === undefined ? {} : { ownerProof: proof })
    return undefined
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    return { code: error.code, message: error.message }
  }
}

/** Whether the background work of any node could have made the change. It may drop old versions, and give the latest a higher number. */
function isRoutine(before: ClassRecord, after: ClassRecord | undefined): boolean {
  if (after === undefined) return false
  if (before.state === 'removing' && after.state === 'removed') return true
  const latest = latestOf(before)
  const isKnown = (one: VersionView): boolean =>
    one.version > latest.version
      ? one.version <= latest.version + VERSIONS_AHEAD && isEqual(contentOf(one), contentOf(latest))
      : before.versions.some((old) => old.version === one.version && isEqual(contentOf(one), contentOf(old)))
  return (
    isEqual(decisionsOf(before), decisionsOf(after)) &&
    latestOf(after).version >= latest.version &&
    isEqual(contentOf(latestOf(after)), contentOf(latest)) &&
    after.versions.every(isKnown)
  )
}

/** The parts of a record that only the owner may change. */
function decisionsOf(record: ClassRecord): object {
  const { state, failures, progress, stall, migrating, former, round, isImporting, ...rest } = record
  const { cursorSecret, versions, stable, ...decided } = rest
  const { hash } = versions.find(({ version }) => version === stable) ?? latestOf(record)
  return [decided, takesCalls(record) || state, hash]
}

function contentOf({ version, isIndexed, ...content }: VersionView): object {
  return content
}

function isEqual(a: object, b: object): boolean {
  const bytesOf = (value: object) => encodeValue(value as Value, 'the catalog', Number.POSITIVE_INFINITY)
  return Buffer.compare(bytesOf(a), bytesOf(b)) === 0
}

const ONLY_PUTS: Failure = { code: 'REFUSED', message: 'the catalog of classes takes only plain values' }

const OWN_CODE: Failure = {
  code: 'REFUSED',
  message:
    'the key is that of an instance of a class with an owner, and only a deploy of the class gives it code'
}

const NOT_LISTED: Failure = {
  code: 'CLASS_UNAVAILABLE',
  message: 'the node of this instance has not heard of that change of its class; nothing was done'
}

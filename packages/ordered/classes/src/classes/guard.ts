// Guards classes on an open network against modified nodes, which skip the checks of owners.ts. The
// nodes that store a key run this for the requests of all nodes that the operator has not named:
//
//   the catalog   Any node may note the progress of background work. Only a class's creator may
//                 change which code runs.
//   the releases  Only their creator may write them.
//
// The other keys are guarded only against strangers, the nodes that do not store them:
//
//   an instance   It gets only code that the catalog lists (sources.ts), and skips its onDelete
//                 only when its class is removed. It is imported only by a node that the creator
//                 has named in the catalog (arrivals.ts). dht/objects/src/access/creator.ts decides
//                 about deploys and deletes.
//   a source, or  Once it is stored under its hash, it stays as it is. A source may be deleted when
//   a page piece  no class needs it.
import {
  bareKey,
  CodedError,
  decodeValue,
  type EncodedValue,
  encodeValue,
  type Failure,
  isOrdered,
  type PutRequest,
  parseStub,
  RESERVED_PREFIX,
  type Sibling,
  sha256,
  type Value
} from '@halley/model'
import type { ClassCreator, ClassGuard } from '@halley/objects'
import { withClaimedCreator } from '../old-data/creators.ts'
import type { VersionView } from './api.ts'
import { CATALOG_KEY, type Catalog, recordsOf } from './catalog.ts'
import { checkCreator, creatorOfReleases, RELEASES_KEY } from './owners.ts'
import type { ClassParts } from './parts.ts'
import { type ClassRecord, latestOf, takesCalls, unlessRemoved } from './record.ts'

/**
 * A request may name a version that this node has yet to hear of, up to this far ahead. A much
 * higher one would shut out later deploys.
 */
const VERSIONS_AHEAD = 1_000

/**
 * The keys under which Halley stores a value by its SHA-256: the sources of classes, and the pieces
 * of a page's files.
 */
export const UNDER_HASH = new RegExp(`^${RESERVED_PREFIX}(?:source|page)/([0-9a-f]{64})$`)

/** @throws HalleyError NOT_OWNER unless the request is the creator's */
type Check = (what: string, item: ClassCreator | undefined) => void

export function guardOf(parts: ClassParts, catalog: Catalog): ClassGuard {
  return (request, live, caller, isStranger) => {
    const key = isOrdered(request.key) ? bareKey(request.key) : ''
    const isAlwaysGuarded = key === CATALOG_KEY || key === RELEASES_KEY
    if (!isAlwaysGuarded && !isStranger) return undefined
    const isOwnKey = isAlwaysGuarded || UNDER_HASH.test(key)
    if (!isOwnKey) return instanceFailure(parts, catalog, request, caller)

    // Halley's own keys hold plain values. Reads pass, but no such key may become an instance, or
    // get code or a lifetime.
    if ('instance' in request) return ONLY_PUTS
    if (request.op !== 'put' && request.op !== 'delete') return undefined
    const put = request.op === 'put' ? request : undefined
    const offered = put && plainValueOf(put)
    if (put !== undefined && offered === undefined) return ONLY_PUTS

    const ownership = put?.ownerProof === undefined ? {} : { ownerProof: put.ownerProof }
    const check: Check = (what, item) => checkCreator(parts, what, item, ownership, caller)
    try {
      const before = decoded(live[0]?.state)
      const after = decoded(offered)
      switch (key) {
        case CATALOG_KEY:
          return put ? checkCatalog(check, before, after, isStranger) : ONLY_PUTS
        case RELEASES_KEY:
          check('the list of releases', creatorOfReleases(before, live[0]))
          return undefined
        default:
          return contentFailure(catalog, key, before, put && after)
      }
    } catch (error) {
      if (!(error instanceof CodedError)) throw error
      return { code: error.code, message: error.message }
    }
  }
}

/** Why a stranger's request must not touch an instance. */
function instanceFailure(
  { wall }: ClassParts,
  catalog: Catalog,
  request: Parameters<ClassGuard>[0],
  caller: string
): Failure | undefined {
  const record = catalog.records.get(catalog.nameOf(request.key))
  // A request for an instance names a version of its class, and a mode. The mode `remove` skips
  // onDelete, so it is allowed only if this node knows that the class is removed.
  const terms = 'instance' in request ? request.instance : undefined
  if (terms?.mode === 'remove') {
    const isRemoved =
      record !== undefined && !takesCalls(record) && terms.version <= latestOf(record).version
    return isRemoved ? undefined : NOT_LISTED
  }
  if (!takesCalls(record)) return undefined
  // Ordered and always-writable objects have separate key spaces, and a class uses only one. A put
  // with `restored` is an import.
  const isOfKind = record.ordered === isOrdered(request.key)
  if (request.op === 'put' && request.restored !== undefined) {
    // An instance in the other key space takes no calls, but its sends would have the name of the
    // class.
    const isOfClass = isOfKind || request.restored.siblings.some(hasStub)
    const isImporter = caller === record.creator || (record.importers?.[caller] ?? 0) > wall()
    return isOfClass && !isImporter ? NO_IMPORTER : undefined
  }
  const isAhead = terms !== undefined && terms.version > latestOf(record).version + VERSIONS_AHEAD
  return isOfKind && isAhead ? NOT_LISTED : undefined
}

function hasStub({ code }: Sibling): boolean {
  return parseStub(code?.source) !== undefined
}

/** What the put or the import would store, unless that has code or a lifetime. */
function plainValueOf({
  value,
  restored,
  code,
  expiresAt,
  over
}: PutRequest): EncodedValue | undefined {
  if (restored === undefined) return (code ?? expiresAt ?? over) === undefined ? value : undefined
  const [version] = restored.siblings
  return version?.kind === 'value' && (version.code ?? version.expiresAt) === undefined
    ? version.state
    : undefined
}

function decoded(state: EncodedValue | undefined): Value {
  return state === undefined ? null : decodeValue(state)
}

/** @throws HalleyError NOT_OWNER */
function checkCatalog(check: Check, before: Value, after: Value, isStranger: boolean): undefined {
  const offered = recordsOf(after as object)
  for (const [name, stored] of recordsOf(before as object)) {
    // A stored record may lack its creator, which a node that stores the catalog may fill in
    // (../old-data/creators.ts).
    const record = isStranger ? stored : withClaimedCreator(stored, offered.get(name))
    if (!isRoutine(record, offered.get(name))) check(`the class ${name}`, unlessRemoved(record))
  }
}

/**
 * Refuses a write that would replace or delete an intact value under its hash.
 * @param after undefined for a deletion
 */
function contentFailure(
  catalog: Catalog,
  key: string,
  before: Value,
  after: Value | undefined
): Failure | undefined {
  const hash = UNDER_HASH.exec(key)?.[1]
  const isSource = key.startsWith(`${RESERVED_PREFIX}source/`)
  const isIntact = (value: Value | undefined): boolean =>
    (isSource ? typeof value === 'string' : value instanceof Uint8Array) &&
    sha256(value as string | Uint8Array) === hash
  if (!isIntact(before) || isIntact(after)) return undefined
  const needsIt = (record: ClassRecord) =>
    unlessRemoved(record)?.versions.some((one) => one.hash === hash)
  // A stranger cannot list the pieces of pages, so it has no reason to delete one.
  return isSource && after === undefined && !catalog.records.values().some(needsIt)
    ? undefined
    : IN_USE
}

/**
 * Whether a change of a record is one that any node's background work could have made, and so needs
 * no check of the creator. Such work may drop old versions, and give the latest a higher number.
 */
function isRoutine(before: ClassRecord, after: ClassRecord | undefined): boolean {
  if (after === undefined) return false
  if (before.state === 'removing' && after.state === 'removed') return true
  const latest = latestOf(before)
  // A version in `after` must be an unchanged earlier one, or the latest code under a higher
  // number.
  const isKnown = (one: VersionView): boolean =>
    one.version > latest.version
      ? one.version <= latest.version + VERSIONS_AHEAD && isEqual(contentOf(one), contentOf(latest))
      : before.versions.some(
          (old) => old.version === one.version && isEqual(contentOf(one), contentOf(old))
        )
  return (
    isEqual(decisionsOf(before), decisionsOf(after)) &&
    latestOf(after).version >= latest.version &&
    isEqual(contentOf(latestOf(after)), contentOf(latest)) &&
    after.versions.every(isKnown)
  )
}

/**
 * The parts of a record that only the creator may change, for a comparison: its settings, whether
 * it is being removed, and its stable code.
 */
function decisionsOf(record: ClassRecord): object {
  // Any node may change the fields that are taken out here, within the checks of `isRoutine`. All
  // others, also ones that are added later, are the creator's.
  const { state, failures, progress, stall, migrating, former, round, isImporting, ...rest } =
    record
  const { cursorSecret, versions, stable, ...decided } = rest
  const { hash } = versions.find(({ version }) => version === stable) ?? latestOf(record)
  return [decided, takesCalls(record) || state, hash]
}

function contentOf({ version, isIndexed, ...content }: VersionView): object {
  return content
}

function isEqual(a: object, b: object): boolean {
  const bytesOf = (value: object) =>
    encodeValue(value as Value, 'the catalog', Number.POSITIVE_INFINITY)
  return Buffer.compare(bytesOf(a), bytesOf(b)) === 0
}

const ONLY_PUTS: Failure = {
  code: 'REFUSED',
  message: "the key is Halley's own, and takes only plain values"
}

const IN_USE: Failure = {
  code: 'REFUSED',
  message: 'the key holds a part of a class or a page that may be in use'
}

export const NO_IMPORTER: Failure = {
  code: 'NOT_OWNER',
  message:
    'the node of this instance has not heard that the owner of its class imports through this node; nothing was done'
}

const NOT_LISTED: Failure = {
  code: 'CLASS_UNAVAILABLE',
  message: 'the node of this instance has not heard of that change of its class; nothing was done'
}

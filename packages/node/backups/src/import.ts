// Imports one entry of an export: an object, or a part of its rows. A large ordered object comes in
// several entries, and only the last has its versions (rows.ts).
//
// Before an ordered object is stored, the revisions of all Raft groups are raised above those of
// any source cluster, so that fencing tokens keep growing (revisions.ts). That cannot be undone, so
// every check that can refuse the entry comes first:
//
//   check its form ──► check it against its class ──► check `ifAbsent`
//                  ──► stage its rows ──► raise the revisions ──► store it
//
// To stage rows is to store them aside, where they are hidden until the object is stored, and
// otherwise expire. A dry run ends after the check against the class.

import type { OptionNames } from '@halley/basics/spelling'
import type { Ownership } from '@halley/classes'
import { type Arrivals, CATALOG_KEY, UNDER_HASH } from '@halley/classes'
import type { Client, ExportedRows, ExportedVersion, WriteResult } from '@halley/local-client'
import {
  type ExportedObject,
  errorOf,
  HalleyError,
  invalidRequest,
  refuseUnknown,
  unlessFails
} from '@halley/local-client'
import { isOwned, isPlainObject, type Key, type PutRequest, sha256 } from '@halley/model'
import { OWN_QUORUM, replicaRefusal, SEVERAL_VERSIONS } from '@halley/order'
import type { Ask } from './ask.ts'
import { confirmRows, rowsPart, stageRows } from './rows.ts'

export type ImportOptions = Ownership & {
  /** Only if there is no object. */
  readonly ifAbsent?: boolean
  /**
   * Only if the object is still as it was in the answer with this context. `*`: only if there is an
   * object.
   */
  readonly ifMatch?: string
  /**
   * Replaces an instance only while `classes.hold` holds back the calls of its class, for at least
   * another 15 seconds.
   */
  readonly whileHeld?: boolean
  /** Only checks the input, and stores nothing. */
  readonly dryRun?: boolean
}

/**
 * `admit` checks an entry against the deployed classes. `importing` wraps each write, so that
 * sweeps (the passes that upgrade idle instances) wait for the import.
 */
type Hooks = Pick<Arrivals, 'admit' | 'importing'>

interface OrderedImportParts extends Hooks {
  /** The client for ordered objects. */
  readonly client: Client
  readonly ask: Ask
  readonly hasGroups: () => Promise<boolean>
  readonly importCatalog: Arrivals['importCatalog']
  /**
   * Raises the revisions of all groups, and rejects if that fails. If undefined, the revisions stay
   * as they are.
   */
  readonly raise: (() => Promise<void>) | undefined
}

export async function importAlwaysWritable(
  client: Client,
  { admit, importing }: Hooks,
  key: string,
  given: readonly ExportedVersion[],
  options: ImportOptions = {}
): Promise<WriteResult> {
  const request = checkForm(client, key, given, options)
  const { versions } = await admit(key, given, options, options.whileHeld)
  if (options.dryRun) return client.sendRestore(request, options)
  const store = () =>
    versions === given
      ? client.sendRestore(request, options)
      : client.restore(key, versions, options)
  return importing(store, key, versions, options)
}

export type OrderedImportOptions = ImportOptions & {
  /**
   * Does not raise the revisions first. This is for an export of the same cluster. Default:
   * false.
   */
  readonly keepRevisions?: boolean
} & ExportedRows

/** Imports one entry of an ordered object, in the steps at the top.
 * @param fullKey the key, marked as ordered */
export async function importOrdered(
  parts: OrderedImportParts,
  fullKey: Key,
  key: string,
  given: readonly ExportedVersion[],
  options: OrderedImportOptions = {}
): Promise<WriteResult> {
  const { client, ask } = parts
  // `own` is the rows that the entry itself has. `part` is the rows to import: those, or else the
  // rows that `admit` has added.
  const own = rowsPart(options)
  const request = checkForm(client, key, given, options, own?.token)
  // A dry run gives the result for an entry that stores nothing.
  const nothing = () => client.sendRestore(request, { dryRun: true })
  checkOrdered(key, given)
  const admitted = await parts.admit(fullKey, given, options, options.whileHeld)
  const { versions } = admitted
  const part = own ?? rowsPart(admitted)
  if (options.dryRun) return nothing()

  // Only the last entry of an object has versions.
  const isLast = versions.length > 0
  const raise = isLast && options.keepRevisions !== true ? parts.raise : undefined
  // The catalog of classes is merged into the cluster's own, not stored as it is.
  if (key === CATALOG_KEY) {
    await raise?.()
    return parts.importCatalog(versions.at(-1)?.value ?? null, options)
  }
  // `restore` checks `ifAbsent` too, but by then the rows would be staged and the revisions raised.
  const hasOtherSteps = raise !== undefined || part !== undefined
  if (options.ifAbsent && hasOtherSteps && (await exists(parts, key))) {
    if (!isLast) return nothing()
    throw new HalleyError(
      'PRECONDITION_FAILED',
      'there is an object under this key; nothing was written'
    )
  }
  // A last entry without rows only confirms that the earlier parts are staged, because the raise
  // that follows cannot be undone.
  if (part?.rows !== undefined) await parts.importing(() => stageRows(ask, fullKey, part))
  else if (part !== undefined && raise !== undefined) await confirmRows(ask, fullKey, part.token)
  await raise?.()
  const store = () => client.restore(key, versions, options, part?.token, admitted.ownerProof)
  return parts.importing(store, fullKey, versions, options)
}

/**
 * The allowed options. They include the fields of an export's entry, because a program may pass the
 * entry itself as the options.
 */
const OPTION_NAMES: OptionNames<ImportOptions & ExportedObject & { keepRevisions: boolean }> = {
  ...{
    ifAbsent: true,
    ifMatch: true,
    whileHeld: true,
    dryRun: true,
    ownerKey: true,
    ownerProof: true
  },
  ...{
    keepRevisions: true,
    key: true,
    ordered: true,
    versions: true,
    rows: true,
    series: true,
    part: true
  }
}

/**
 * Validates the entry, and returns the request that would store it as it is.
 * @param staged the token that names the entry's rows
 */
function checkForm(
  client: Client,
  key: string,
  versions: readonly ExportedVersion[],
  options: ImportOptions,
  staged?: string
): PutRequest {
  refuseUnknown('import', options, OPTION_NAMES)
  if (!Array.isArray(versions) || !versions.every((version) => isPlainObject(version as unknown)))
    throw invalidRequest('the versions are a list of objects, each with a "value"')
  const request = client.checkRestore(key, versions, options, staged)
  // The catalog and owned keys are merged with what is there, so `ifMatch` cannot apply to them.
  const isMerged = key === CATALOG_KEY || isOwned(key)
  if (isMerged && options.ifMatch !== undefined)
    throw invalidRequest('this import has no option "ifMatch"')
  return request
}

/**
 * Refuses what the leader would refuse (ordered/order/src/events/rules.ts), and what would damage
 * Halley's own objects.
 */
function checkOrdered(key: string, versions: readonly ExportedVersion[]): void {
  const [version] = versions
  if (version === undefined) return
  const { code, handlers = [], timers = [], n, r, w } = version
  const failure =
    (versions.length > 1 ? SEVERAL_VERSIONS : undefined) ??
    ((n ?? r ?? w) === undefined ? undefined : OWN_QUORUM) ??
    replicaRefusal(code === undefined ? [] : handlers, timers)
  if (failure !== undefined) throw errorOf(failure)
  const hash = UNDER_HASH.exec(key)?.[1]
  if (hash === undefined) return
  const { value } = version
  // A large source is stored in pieces. Its own key holds only their number, which cannot be
  // checked against the hash.
  if (typeof value === 'number') return
  if (!(typeof value === 'string' || value instanceof Uint8Array) || sha256(value) !== hash)
    throw new HalleyError(
      'VALUE_INVALID',
      "the key is Halley's own, and the value lacks the hash that it names"
    )
}

async function exists({ client, hasGroups }: OrderedImportParts, key: string): Promise<boolean> {
  const isStored = async () =>
    (await hasGroups()) && (await client.inspect(key)).versions.length > 0
  // A damaged object counts as absent, because the import may be its repair.
  return (await unlessFails('STORAGE_FAILED', isStored())) === true
}

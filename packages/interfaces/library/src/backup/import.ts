// Imports one entry of an export. Raising the revisions cannot be taken back, so everything that can refuse the entry comes before it:
//
//   its form ──► its class ──► the condition ──► stage its rows ──► raise the revisions ──► store it
//
// Nothing changes before the rows are staged, and a dry run ends there. Staged rows are hidden, and expire.
import type { Arrivals } from '@halley/classes'
import { CATALOG_KEY } from '@halley/classes'
import type { Client, ExportedVersion, WriteResult } from '@halley/local-client'
import { checkGuards, errorOf, HalleyError } from '@halley/local-client'
import { isPlainObject, type Key, RESERVED_PREFIX, sha256 } from '@halley/model'
import { OWN_QUORUM, replicaRefusal, SEVERAL_VERSIONS } from '@halley/objects'
import type { ImportOptions, OrderedObjects } from '../api/api.ts'
import type { Ask } from './ask.ts'
import { confirmRows, rowsPart, stageRows } from './rows.ts'

export interface ImportParts extends Pick<Arrivals, 'admit' | 'importing'> {
  /** The client for the key space of the object. */
  readonly client: Client
}

export interface OrderedImportParts extends ImportParts {
  readonly ask: Ask
  readonly hasGroups: () => Promise<boolean>
  readonly importCatalog: Arrivals['importCatalog']
  /** Resolves to the reason if the revisions cannot be raised. */
  readonly raise: (() => Promise<void>) | undefined
}

export async function importAlwaysWritable(
  parts: ImportParts,
  key: string,
  given: readonly ExportedVersion[],
  options: ImportOptions = {}
): Promise<WriteResult> {
  const { client } = parts
  const nothing = await checkForm(client, key, given, options)
  const { versions } = await parts.admit(key, given, options, options.whileHeld)
  if (options.dryRun) return nothing
  return parts.importing(() => client.restore(key, versions, options), key, versions)
}

/** @param fullKey the key, marked as ordered */
export async function importOrdered(
  parts: OrderedImportParts,
  fullKey: Key,
  ...[key, given, options = {}]: Parameters<OrderedObjects['import']>
): ReturnType<OrderedObjects['import']> {
  const { client, ask } = parts
  const own = rowsPart(options)
  const nothing = await checkForm(client, key, given, options, own?.token)
  checkOrdered(key, given)
  const admitted = await parts.admit(fullKey, given, options, options.whileHeld)
  const { versions } = admitted
  const part = own ?? rowsPart(admitted)
  if (options.dryRun) return nothing

  const isLast = versions.length > 0
  const raise = isLast && options.keepRevisions !== true ? parts.raise : undefined
  if (key === CATALOG_KEY) {
    await raise?.()
    return parts.importCatalog(versions.at(-1)?.value ?? null, options)
  }
  // The put checks the condition too, but only after the other steps.
  const hasOtherSteps = raise !== undefined || part !== undefined
  if (options.ifAbsent && hasOtherSteps && (await exists(parts, key))) {
    if (!isLast) return nothing
    throw new HalleyError('PRECONDITION_FAILED', 'there is an object under this key; nothing was written')
  }
  if (part?.rows !== undefined) await parts.importing(() => stageRows(ask, fullKey, part))
  else if (part !== undefined && raise !== undefined) await confirmRows(ask, fullKey, part.token)
  await raise?.()
  const store = () => client.restore(key, versions, options, part?.token)
  return parts.importing(store, fullKey, versions)
}

/** Resolves to the result of an import that stores nothing. */
async function checkForm(
  client: Client,
  key: string,
  versions: readonly ExportedVersion[],
  options: ImportOptions,
  staged?: string
): Promise<WriteResult> {
  checkGuards(options, 'pin', 'update', 'ifMatch')
  if (!Array.isArray(versions) || !versions.every((version) => isPlainObject(version as unknown)))
    throw new HalleyError('REQUEST_INVALID', 'the versions are a list of objects, each with a "value"')
  return client.restore(key, versions, { dryRun: true }, staged)
}

/** The sources of classes and the pieces of pages. */
const UNDER_HASH = new RegExp(`^${RESERVED_PREFIX}(?:source|page)/([0-9a-f]{64})$`)

/** Refuses what the leader would refuse (dht/objects/src/events/ordered.ts), and what would damage Halley's own objects. */
function checkOrdered(key: string, versions: readonly ExportedVersion[]): void {
  const [version] = versions
  if (version === undefined) return
  const { value, code, handlers = [], timers = [], n, r, w } = version
  const failure =
    (versions.length > 1 ? SEVERAL_VERSIONS : undefined) ??
    ((n ?? r ?? w) === undefined ? undefined : OWN_QUORUM) ??
    replicaRefusal(code === undefined ? [] : handlers, timers)
  if (failure !== undefined) throw errorOf(failure)
  const hash = UNDER_HASH.exec(key)?.[1]
  // A large source has the number of its pieces under its key.
  if (hash === undefined || typeof value === 'number') return
  if (!(typeof value === 'string' || value instanceof Uint8Array) || sha256(value) !== hash)
    throw new HalleyError(
      'VALUE_INVALID',
      "the key is Halley's own, and the value lacks the hash that it names"
    )
}

async function exists({ client, hasGroups }: OrderedImportParts, key: string): Promise<boolean> {
  try {
    return (await hasGroups()) && (await client.inspect(key)).versions.length > 0
  } catch (error) {
    // An import may be the repair of a damaged object.
    if (error instanceof HalleyError && error.code === 'STORAGE_FAILED') return false
    throw error
  }
}

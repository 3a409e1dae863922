// Opens the storage in a data folder. It makes these checks in order, and stops at the first
// failure:
//
//   1. The folder exists, and this user may read and write it. It is created if it does not exist.
//   2. No other process uses the folder.
//   3. The database file is complete and undamaged, and has a format that this version knows.
//   4. The database belongs to this node.
//   5. The write-ahead log belongs to the database. Commits that only the log has, as after a
//      crash, are replayed.
//   6. If the database is a backup or a copy of its node's file, `whenCopied` prepares it.
//
// A new database is created under another name, and renamed when it is complete. So after a power
// cut there is either a complete database or none.
//
// Each database has a random id, called its actor, from which the ids of the node's writes are
// derived.
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { compactFile, removeDraft } from './compaction.ts'
import { unpackCopy } from './copy.ts'
import type { Engine } from './engine.ts'
import { messageOf, REMEDY, StorageError, type StorageErrorCode } from './errors.ts'
import { claimFolder } from './folder/claim.ts'
import { draftOf, prepareFolder, removeFile, renameFile } from './folder/files.ts'
import { isBackup, isCopied, stampAsBackup, stampFile } from './folder/stamp.ts'
import { FORMAT, FORMAT_WITHOUT_LOG, LATEST_FORMAT, noteFormat } from './format.ts'
import { MAP_BYTES } from './limits.ts'
import { checkDatabaseFile } from './lmdb/check.ts'
import { type LmdbEngine, openLmdbEngine } from './lmdb/engine.ts'
import { preload } from './lmdb/read-ahead.ts'
import { checkFreeSpace } from './lmdb/room.ts'
import { createLoggedEngine } from './log/logged-engine.ts'
import { SPACES, type Storage } from './port.ts'
import { createStorage } from './storage.ts'

const FILE = 'halley.mdb'
const LOG_FILE = 'halley.log'

export interface LmdbOptions {
  /** The data folder. It is created if it does not exist. */
  readonly folder: string
  /**
   * The node's id. A folder that belongs to another node is refused. One that names no node belongs
   * to this node from then on.
   */
  readonly nodeId?: string
  /**
   * The address space for the database at the beginning, in bytes. It grows when necessary.
   * Default: 64 MiB.
   */
  readonly mapSizeBytes?: number
  /**
   * Whether to rename a damaged database and begin an empty one, which has a new actor. Default:
   * no, a damaged database is refused.
   */
  readonly replaceDamaged?: boolean
  /**
   * Keys in the table `meta` that the node cannot do without. If one of their values is damaged,
   * the whole database counts as damaged.
   */
  readonly vital?: readonly Uint8Array[]
  /**
   * Whether to replace the database by a copy without free pages, which gives their space back to
   * the disk. Default: no.
   */
  readonly compact?: boolean
  /**
   * Whether to check all pages of the database even if the file is larger than 256 MiB. Default:
   * no.
   */
  readonly walk?: boolean
  /**
   * Whether the caller has opened this very file before, so that its pages need no check. Default:
   * no.
   */
  readonly isChecked?: boolean
  /**
   * Called before `nodeId` first uses a database that is a backup or a copy of the file (see
   * folder/stamp.ts). If the process ends before this resolves, the next start calls it again.
   */
  readonly whenCopied?: (storage: Storage, isBackup: boolean) => Promise<void>
}

/** Opens the storage in a folder, or creates one. Rejects with a StorageError. */
export async function openLmdbStorage(options: LmdbOptions): Promise<Storage> {
  const { folder, replaceDamaged = false } = options
  const file = join(folder, FILE)
  prepareFolder(folder)
  const release = await claimFolder(folder)
  try {
    if (!existsSync(file)) await create(options, file)
    return await openExisting(options, release).catch(async (error: unknown) => {
      const isDamaged = error instanceof StorageError && DAMAGED.has(error.code)
      if (!replaceDamaged || !isDamaged) throw error
      await moveAside(file)
      await create(options, file)
      return openExisting(options, release)
    })
  } catch (error) {
    await release()
    throw error
  }
}

/** Opens an existing database. Throws if something is wrong with it. */
async function openExisting(options: LmdbOptions, release: () => Promise<void>): Promise<Storage> {
  const {
    folder,
    nodeId,
    mapSizeBytes = MAP_BYTES,
    walk = false,
    vital = [],
    compact = false
  } = options
  const file = join(folder, FILE)
  if (!options.isChecked) await checkDatabaseFile(file, walk)
  // A crash may have interrupted a compaction.
  await removeDraft(file)
  if (compact) await compactFile(file, () => openEngine(file, mapSizeBytes))
  const base = await openEngine(file, mapSizeBytes)
  let engine: Engine = base
  const stopPreloading = preload(file)
  try {
    const actor = await checkFormat(file, base)
    await checkNodeId(folder, base, nodeId)
    engine = await createLoggedEngine(base, join(folder, LOG_FILE))
    const storage = createStorage(engine, actor, () => stopPreloading().then(release))
    for (const key of vital) checkVital(file, storage, key)
    if (nodeId !== undefined)
      await adopt(base, file, async () => options.whenCopied?.(storage, isBackup(base)))
    return storage
  } catch (error) {
    await stopPreloading()
    await engine.close()
    throw error
  }
}

/** Stamps the file as the original, after preparing it if it is a copy. */
async function adopt(
  engine: LmdbEngine,
  file: string,
  prepareCopy: () => Promise<void>
): Promise<void> {
  const isCopy = isCopied(engine, file)
  if (isCopy) await prepareCopy()
  try {
    await stampFile(engine, file)
  } catch (error) {
    // A node with a full disk still serves reads, and a later start stamps its file.
    if (isCopy || !(error instanceof StorageError && error.code === 'DISK_FULL')) throw error
  }
}

/** The errors that mean that the whole database is damaged. */
const DAMAGED: ReadonlySet<string> = new Set<StorageErrorCode>([
  'DAMAGED',
  'TRUNCATED',
  'NOT_A_DATABASE'
])

function checkVital(file: string, storage: Storage, key: Uint8Array): void {
  try {
    storage.read('meta', key)
  } catch (error) {
    throw new StorageError(
      'DAMAGED',
      `${file} is damaged: ${messageOf(error)}; ${REMEDY}`,
      {},
      error
    )
  }
}

/** Renames a damaged file. It is not deleted, because somebody may be able to read a part of it. */
async function moveAside(file: string): Promise<void> {
  let count = 1
  while (existsSync(`${file}.damaged-${count}`)) count++
  await renameFile(file, `${file}.damaged-${count}`)
  await removeFile(`${file}-lock`)
}

/**
 * Creates an empty database. If the folder has a log, its database was renamed or lost, which
 * counts as damage.
 */
async function create(options: LmdbOptions, file: string): Promise<void> {
  const { folder, mapSizeBytes = MAP_BYTES, replaceDamaged = false } = options
  const log = join(folder, LOG_FILE)
  if (existsSync(log) && !replaceDamaged)
    throw new StorageError(
      'DAMAGED',
      `there is a log ${log}, but its database ${file} is missing; ${REMEDY}`
    )
  if (existsSync(log)) await moveAside(log)
  await createDatabase(file, mapSizeBytes)
}

/**
 * Creates a data folder from the bytes of `Storage.copy`. It belongs to the first node that opens
 * it.
 * @throws StorageError DAMAGED if bytes are missing or wrong, and then there is no database; or
 *   NEWER_FORMAT, or as openLmdbStorage
 */
export async function saveCopy(folder: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  prepareFolder(folder)
  const copy = await unpackCopy(bytes)
  await createDatabase(join(folder, FILE), MAP_BYTES, copy.actor, async (engine) => {
    for await (const changes of copy.changes) await engine.commit(changes)
  })
}

/**
 * Creates a database under its draft name, and renames it when it is complete.
 * @param fill writes the initial entries
 */
async function createDatabase(
  file: string,
  mapSizeBytes: number,
  actor = randomBytes(8).toString('hex'),
  fill?: (engine: Engine) => Promise<void>
): Promise<void> {
  const draft = draftOf(file)
  await removeDraft(file)
  await checkFreeSpace(draft)
  const engine = await openEngine(draft, mapSizeBytes)
  try {
    await fill?.(engine)
    await engine.notes.set('actor', actor)
    await noteFormat(engine)
  } finally {
    await engine.close()
  }
  await removeFile(`${draft}-lock`)
  await renameFile(draft, file)
}

async function openEngine(file: string, mapSizeBytes: number): Promise<LmdbEngine> {
  try {
    return await openLmdbEngine(file, mapSizeBytes)
  } catch (error) {
    if (error instanceof StorageError) throw error
    throw new StorageError('OPEN_FAILED', `cannot open ${file}: ${messageOf(error)}`, {}, error)
  }
}

/** Checks the format of the database, and returns its actor. */
async function checkFormat(file: string, engine: LmdbEngine): Promise<string> {
  const actor = engine.notes.get('actor')
  if (actor !== undefined && engine.notes.get('format') === String(FORMAT_WITHOUT_LOG))
    await engine.notes.set('format', String(FORMAT))
  const format = Number(engine.notes.get('format'))
  const isKnown = Number.isInteger(format) && format >= FORMAT && format <= LATEST_FORMAT
  if (Number.isInteger(format) && format > 0 && !isKnown) {
    const code = format > FORMAT ? 'NEWER_FORMAT' : 'OLDER_FORMAT'
    const message = `${file} has format ${format}; this version knows only formats ${FORMAT} to ${LATEST_FORMAT}`
    throw new StorageError(code, message, { found: format, known: LATEST_FORMAT })
  }
  if (isKnown && actor !== undefined) return actor
  throw new StorageError('NOT_A_DATABASE', `${file} is an LMDB database, but not one of Halley's`)
}

/** Refuses the database of another node. The note `owner` holds the id of the database's node. */
async function checkNodeId(
  folder: string,
  engine: LmdbEngine,
  expected: string | undefined
): Promise<void> {
  if (expected === undefined) return
  const owner = engine.notes.get('owner')
  if (owner === undefined) {
    // A database that has entries but names no node is a backup, whichever version of Halley made
    // it.
    if (SPACES.some((space) => engine.count(space) > 0)) await stampAsBackup(engine)
    await engine.notes.set('owner', expected)
  } else if (owner !== expected) {
    const message = `${folder} belongs to node ${owner}, and this is node ${expected}`
    throw new StorageError('FOLDER_OF_ANOTHER_NODE', message, { owner, expected })
  }
}

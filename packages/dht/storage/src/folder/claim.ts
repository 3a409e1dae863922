// Locks a data folder, so that only one process uses it. Two nodes on one database would give
// different writes the same version id, and writes would be lost unnoticed.
//
// The lock (the claim) has to end with the process, even after `kill -9`. So the kernel holds it,
// through a file lock. LMDB already has what is needed: beside each database it keeps a table of
// the processes that read it, and each of them holds a lock on one byte of that table. LMDB's
// `readerCheck` removes the processes whose lock is gone. We keep an empty database, `in-use.mdb`,
// just for its table:
//
//   1. Enter the table.
//   2. Check who else is in it. If there is another process, refuse the folder.
//
// Of two processes that start at the same time, at least one sees the other, because both enter
// first. Both may refuse, but they never both stay. Processes in two containers may have the same
// id. They would lock the same byte, so the second one cannot enter. Within one process there is
// only one entry, so a map remembers the folders of this process.
//
// `in-use.json` tells people which process on which host has the folder. It decides nothing.
//
// Alternatives that do not work: a file with the process id is wrong after `kill -9` and in
// containers. An abstract socket exists only on Linux, and is not seen in other network namespaces.

import { readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { constants, hostname } from 'node:os'
import { join } from 'node:path'
import { readWholeSync } from '@halley/clock/files'
import type { RootDatabase } from 'lmdb'
import { messageOf, StorageError } from '../errors.ts'
import { type Lmdb, loadLmdb } from '../lmdb/library.ts'
import { checkFreeSpace } from '../lmdb/room.ts'
import { PRIVATE_DATABASE, PRIVATE_FILE } from './files.ts'

const FILE = 'in-use.mdb'
const HOLDER_FILE = 'in-use.json'

/** The disk space that the empty database and its table take, in pages. */
const PAGES = 5

interface HeldLock {
  readonly table: RootDatabase
  /** The entry of this process in the table: a read transaction that never ends. */
  entry?: object
}

/**
 * The folders that this process uses. This also keeps the tables and entries from garbage
 * collection, which would end the claims.
 */
const claims = new Map<string, HeldLock>()

/**
 * Claims the folder, at most until the end of this process. Rejects with FOLDER_IN_USE or
 * DISK_FULL.
 * @returns a function that releases the folder, and may be called again
 */
export async function claimFolder(folder: string): Promise<() => Promise<void>> {
  const lmdb = await loadLmdb()
  // The table is a mapped file, and on a full disk its first use would kill the process with a bus
  // error.
  const isNew = !statSync(join(folder, FILE), { throwIfNoEntry: false })?.size
  if (isNew) await checkFreeSpace(join(folder, `in-use.${process.pid}`), PAGES)
  const { dev, ino } = statSync(folder, { bigint: true })
  const id = `${dev}:${ino}`
  if (claims.has(id)) throw inUse(folder, process.pid)
  const held: HeldLock = { table: openTable(lmdb, folder) }
  claims.set(id, held)
  const release = async () => {
    if (claims.get(id) !== held) return
    claims.delete(id)
    await held.table.close()
  }
  try {
    held.entry = enter(lmdb, folder, held.table)
    const other = findOther(held.table)
    if (other !== undefined) throw inUse(folder, other, elsewhere(folder, other))
  } catch (error) {
    await release()
    throw error
  }
  noteHolder(folder)
  return () => {
    if (claims.get(id) === held) forgetHolder(folder)
    return release()
  }
}

function openTable(lmdb: Lmdb, folder: string): RootDatabase {
  const path = join(folder, FILE)
  try {
    return lmdb.open({
      path,
      noSubdir: true,
      overlappingSync: false,
      mapSize: 64 * 1024,
      ...PRIVATE_DATABASE
    })
  } catch (error) {
    throw cannotOpen(path, error)
  }
}

function cannotOpen(path: string, error: unknown): StorageError {
  const message = `cannot open ${path}: ${messageOf(error)}; the file has no data and may be deleted`
  return new StorageError('OPEN_FAILED', message, {}, error)
}

/**
 * LMDB's transactions, which lmdb-js exports without a type. Its own `useReadTransaction` would try
 * for ten seconds to get a lock.
 */
interface WithAddon {
  readonly nativeAddon: { readonly Txn: new (env: unknown, flags: number) => object }
}

/** LMDB's flag MDB_RDONLY. */
const READ_ONLY = 0x20000

/** The errors of the kernel if another process holds the lock. */
const LOCKED = new Set([constants.errno.EAGAIN, constants.errno.EACCES])

/** Enters the table, for as long as it is open. */
function enter(lmdb: Lmdb, folder: string, table: RootDatabase): object {
  const { Txn } = (lmdb as unknown as WithAddon).nativeAddon
  try {
    return new Txn((table as unknown as { env: unknown }).env, READ_ONLY)
  } catch (error) {
    if (!LOCKED.has(Number((error as { code?: unknown }).code)))
      throw cannotOpen(join(folder, FILE), error)
    throw inUse(folder, process.pid, elsewhere(folder, process.pid) ?? 'in another container')
  }
}

/** The id of another process in the table, if there is one. */
function findOther(table: RootDatabase): number | undefined {
  table.readerCheck()
  // One line for each reader: process id, thread, transaction. lmdb-js declares the wrong type for
  // it.
  const lines = String((table as unknown as { readerList(): string }).readerList()).split('\n')
  const pids = lines.map((line) => Number.parseInt(line, 10)).filter((pid) => Number.isInteger(pid))
  const others = pids.filter((pid) => pid !== process.pid)
  // This process has one entry. A second one with its id belongs to another process.
  return others[0] ?? (pids.length > 1 ? process.pid : undefined)
}

/** The contents of `in-use.json`. */
interface Holder {
  readonly pid: number
  readonly host: string
  /** The host and PID namespace in which the process id is valid. */
  readonly place: string
}

/**
 * The `place` of this process. It is empty on macOS and Windows: there the locks work only within
 * one machine, and a Mac may change its name with the network.
 */
function placeHere(): string {
  return process.platform === 'linux' ? `${hostname()} ${readlinkSync('/proc/self/ns/pid')}` : ''
}

function noteHolder(folder: string): void {
  try {
    const holder: Holder = { pid: process.pid, host: hostname(), place: placeHere() }
    writeFileSync(join(folder, HOLDER_FILE), `${JSON.stringify(holder)}\n`, { mode: PRIVATE_FILE })
  } catch {
    // On a full disk the file is missing, and the message to a second process has less detail.
  }
}

function forgetHolder(folder: string): void {
  try {
    rmSync(join(folder, HOLDER_FILE), { force: true })
  } catch {
    // The next process writes the file again.
  }
}

/** Where the process that holds the folder runs, if that is another container or machine. */
function elsewhere(folder: string, pid: number): string | undefined {
  try {
    const holder = JSON.parse(String(readWholeSync(join(folder, HOLDER_FILE)))) as Partial<Holder>
    const isElsewhere = holder.pid === pid && holder.place !== placeHere()
    return isElsewhere ? `on ${holder.host}, another container or machine` : undefined
  } catch {
    // The file is not written yet, or the other process runs a version that does not write it.
    return undefined
  }
}

/** @param where where the process is, if its id means nothing here */
function inUse(folder: string, pid: number, where?: string): StorageError {
  const isThis = pid === process.pid && where === undefined
  const whom = isThis ? 'this process already' : ['process', pid, where].filter(Boolean).join(' ')
  const advice = isThis ? '' : '; stop it first, or use another folder (--data)'
  return new StorageError('FOLDER_IN_USE', `${folder} is in use by ${whom}${advice}`, { pid })
}

// The storage adapter: carries out the disk reads and writes that the node's state machines (the
// cores) request as effects, and returns each result as their next input. It turns bytes into
// records, and exceptions into failures.

import { defined } from '@halley/basics'
import type { Counters } from '@halley/local-client'
import {
  decodeRecord,
  EMPTY_RECORD,
  encodeRecord,
  type Failure,
  type IndexMark,
  indexKey,
  indexValue,
  isEmptyRecord,
  type Key,
  keyBytes,
  ModelError,
  type NodeId,
  type ObjectRecord,
  omittedSources,
  readTimerEntry,
  timerEntryKey
} from '@halley/model'
import { type Change, type Storage, StorageError } from '@halley/storage'
import type { Effect, Input } from '../../cores/index.ts'
import { indexedBytes } from '../../old-data/indexed-bytes.ts'
import { type Copy, recentCopies } from '../caches/recent-copies.ts'
import { loadDebts } from './debts.ts'
import { list, markOf, noteN } from './disk-index.ts'
import { isDamage, noteChange, readNote, tryWrite, writeNote } from './notes.ts'
import { perStorage } from './per-storage.ts'
import { asideChange } from './set-aside.ts'
import { diskSources } from './sources.ts'

type Store = Extract<Effect, { type: 'storage.store' }>['store']
type UptimeRecord = Extract<Effect, { type: 'storage.remember' }>['uptime']

/**
 * Answers `storage.load`.
 * @param fresh reads the disk even if the copy is in the cache
 * @param isBulk the read is one of many, which must not evict the copies that requests use
 */
export function load(storage: Storage, key: Key, fresh = false, isBulk = fresh): Input {
  const recent = recentCopies(storage)
  const cached = fresh ? undefined : recent.get(key)
  if (cached !== undefined) return { type: 'storage.loaded', key, copy: cached }
  try {
    const name = keyBytes(key)
    const bytes = storage.read('record', name)
    // The index has the copy but the records do not: the key of the record is damaged.
    const mark = bytes === undefined ? markOf(storage, key) : undefined
    if (mark !== undefined)
      return { type: 'storage.unloaded', key, failure: MISSING, damage: { mark } }
    const stored = bytes === undefined ? { record: EMPTY_RECORD } : readCopy(bytes)
    const local = hasLocals(storage) ? (storage.read('local', name) ?? null) : null
    const record = diskSources(storage).resolve(stored.record, fresh)
    const held = indexedBytes(storage, key, record)
    const copy = { ...stored, record, local, ...defined({ held }) }
    if (!isBulk) recent.set(key, copy, bytesOf(copy))
    return { type: 'storage.loaded', key, copy }
  } catch (error) {
    recent.take(key)
    return {
      type: 'storage.unloaded',
      key,
      failure: failureOf(error),
      ...damageOf(storage, key, error)
    }
  }
}

// Whether any object in the database has replica-local state (`local`). Most databases have none,
// and then no load has to look for it.
function hasLocals(storage: Storage): boolean {
  const known = locals(storage)
  known.exist ??= storage.count('local') > 0
  return known.exist
}

const locals = perStorage((): { exist?: boolean } => ({}))

const NOTHING = new Uint8Array(0)

const MISSING: Failure = {
  code: 'STORAGE_FAILED',
  message: "the replica's disk: the index has a copy that cannot be found",
  details: { reason: 'CORRUPT_VALUE' }
}

/**
 * Returns `damage` if the error says that a copy can never be read again: its checksum is wrong, or
 * its bytes are not a record. `damage.mark` is what the copy's index entry says of it.
 */
function damageOf(storage: Storage, key: Key, error: unknown): { damage?: { mark?: IndexMark } } {
  if (!isDamage(error)) return {}
  try {
    return { damage: defined({ mark: markOf(storage, key) }) }
  } catch {
    // The index entry is damaged as well.
    return { damage: {} }
  }
}

/** Answers `storage.store` when the whole change is durable, or when nothing of it was written. */
export function store(storage: Storage, id: number, change: Store): Promise<Input> {
  if (change.index !== undefined) noteN(storage, change.index.n)
  if (change.local) locals(storage).exist = true
  const recent = recentCopies(storage)
  const before = recent.take(change.key)
  const isNew = before !== undefined && isEmptyRecord(before.record)
  return write(storage, change, before).then(
    () => {
      // A new object is cached only when it is used again (../caches/recent-copies.ts).
      const copy = isNew ? undefined : copyAfter(before, change)
      if (copy !== undefined) recent.set(change.key, copy, bytesOf(copy))
      return { type: 'storage.written', id }
    },
    (error: unknown) => ({ type: 'storage.unwritten', id, failure: failureOf(error) })
  )
}

/** The copy on the disk after the change. Undefined if unknown. */
function copyAfter(
  before: Copy | undefined,
  { record, local, index, forgotten }: Store
): Copy | undefined {
  // An undefined part of the change stays as it was, and so is known only if `before` is.
  const localAfter = local === undefined ? before?.local : local
  if (forgotten || localAfter === undefined) return undefined
  // A record is written only together with its index entry. A new index entry also replaces the
  // bytes that the old one has counted (`held`).
  if (index === undefined) return before && { ...before, local: localAfter }
  if (record === undefined) return before && { ...before, local: localAfter, held: undefined }
  return { record, mark: { n: index.n, epoch: index.epoch }, local: localAfter }
}

function bytesOf({ record, local }: Copy): number {
  let bytes = local?.length ?? 0
  for (const { state, code } of record.siblings) bytes += state.length + (code?.source.length ?? 0)
  return bytes
}

/** @param before the stored copy, if it is in the cache */
function write(storage: Storage, change: Store, before: Copy | undefined): Promise<void> {
  const { key, index, forgotten } = change
  // Undefined if the change does not replace the record: a record is only written together with its
  // index entry.
  const record = forgotten ? EMPTY_RECORD : index && change.record
  if (record === undefined) return storage.write(changesOf(storage, change))
  // If the cached copy has no code, the disk need not be read to learn which sources it uses.
  const usedBefore = () =>
    before?.record.siblings.every(({ code }) => code === undefined)
      ? []
      : sourcesUsedBy(storage, key)
  return diskSources(storage).write(key, record, usedBefore, (stored) =>
    changesOf(storage, stored === record ? change : { ...change, record: stored })
  )
}

/**
 * The hashes of the sources that the stored copy uses (sources.ts). Empty if the copy cannot be
 * read. Its source may then never be freed, unless the copy that repairs it uses the same source.
 */
function sourcesUsedBy(storage: Storage, key: Key): readonly string[] {
  try {
    const bytes = storage.read('record', keyBytes(key))
    return bytes === undefined ? [] : omittedSources(readCopy(bytes).record)
  } catch (error) {
    if (error instanceof StorageError || error instanceof ModelError) return []
    throw error
  }
}

/**
 * The entries that one `Store` writes and removes: record, `local`, hints, and those in the
 * indexes.
 */
function changesOf(storage: Storage, change: Store): Change[] {
  // The prefix "un" names what is removed. `schedule` is the due time of an entry in the index of
  // timers. `forgotten`: the whole copy is dropped.
  const {
    key,
    record,
    local,
    hints,
    unhints,
    index,
    unindex,
    schedule,
    unschedule,
    forgotten,
    epoch
  } = change
  const name = keyBytes(key)
  const changes: Change[] = []
  if (unindex !== undefined)
    changes.push({ space: 'index', key: indexKey(unindex, key), value: null })
  if (index !== undefined)
    changes.push({ space: 'index', key: indexKey(index.n, key), value: indexValue(index) })
  if (unschedule !== undefined)
    changes.push({ space: 'timer', key: timerEntryKey({ due: unschedule, key }), value: null })
  if (schedule !== undefined)
    changes.push({ space: 'timer', key: timerEntryKey({ due: schedule, key }), value: NOTHING })
  if (record !== undefined && index !== undefined)
    changes.push({ space: 'record', key: name, value: writeCopy(record, index) })
  if (forgotten === true) changes.push({ space: 'record', key: name, value: null })
  if (local !== undefined || forgotten === true)
    changes.push({ space: 'local', key: name, value: local ?? null })
  for (const home of hints) changes.push({ space: 'hint', key: hintKey(home, key), value: NOTHING })
  for (const home of unhints) changes.push({ space: 'hint', key: hintKey(home, key), value: null })
  if (change.aside !== undefined) changes.push(asideChange(storage, key, change.aside))
  if (epoch !== undefined) changes.push(noteChange(EPOCH, fourBytes(epoch)))
  return changes
}

/**
 * The highest epoch (generation number) of any copy that this database had
 * (dht/model/src/record/version.ts).
 */
export function epochOf(storage: Storage): number {
  const bytes = storage.read('meta', keyBytes(EPOCH))
  return bytes === undefined ? 0 : new DataView(bytes.buffer, bytes.byteOffset).getUint32(0)
}

const EPOCH = 'epoch'

/**
 * The uptime record that an earlier run has stored. It says when this node was running, and has two
 * entries: a short one, with `since` and `seenAt` in 16 bytes, and the whole record as JSON.
 */
export function readUptime(storage: Storage): UptimeRecord | undefined {
  const bytes = storage.read('meta', keyBytes(UPTIME))
  if (bytes?.length !== 16) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset)
  const uptime = { since: view.getFloat64(0), seenAt: view.getFloat64(8) }
  const fullRecord: UptimeRecord | null = JSON.parse(readNote(storage, FULL_UPTIME) ?? 'null')
  // The JSON entry may be older than the short one, and is then ignored.
  return fullRecord?.seenAt === uptime.seenAt ? fullRecord : uptime
}

/**
 * Executes `storage.remember`. A refusal is ignored: a disk that refuses this write also refuses
 * those of requests, which report the error.
 */
export function storeUptime(storage: Storage, uptime: UptimeRecord): void {
  const value = Buffer.alloc(16)
  value.writeDoubleBE(uptime.since, 0)
  value.writeDoubleBE(uptime.seenAt, 8)
  void tryWrite(storage, [
    noteChange(UPTIME, value),
    noteChange(FULL_UPTIME, JSON.stringify(uptime))
  ])
}

/**
 * For a database that is a copy: forgets which other homes were away. Its node may begin another
 * cluster, and must not wait for the old one's homes.
 */
export async function forgetOutages(storage: Storage): Promise<void> {
  const { outages, ...uptime } = readUptime(storage) ?? {}
  if (outages !== undefined) await writeNote(storage, FULL_UPTIME, JSON.stringify(uptime))
}

const UPTIME = 'attendance'

/** The whole uptime record as JSON. */
const FULL_UPTIME = 'absence'

/**
 * Without these entries a database is refused: it could reuse the ids of writes (dots), or vouch
 * for writes that it has missed.
 */
export const REQUIRED_NOTES: readonly Uint8Array[] = [EPOCH, UPTIME, FULL_UPTIME].map(keyBytes)

// A stored record has a head: the N of its index entry (1 byte), and its epoch (4 bytes).
const HEAD_BYTES = 5

function writeCopy(record: ObjectRecord, { n, epoch }: Pick<IndexMark, 'n' | 'epoch'>): Uint8Array {
  const body = encodeRecord(record)
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + body.length)
  bytes[0] = n
  bytes.writeUInt32BE(epoch, 1)
  bytes.set(body, HEAD_BYTES)
  return bytes
}

/** The copy as it is stored: long sources are omitted (sources.ts). */
export function readCopy(bytes: Uint8Array): Required<Pick<Copy, 'record' | 'mark'>> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (bytes.length < HEAD_BYTES) throw new ModelError('RECORD_INVALID', 'the copy has no head')
  const mark = { n: view.getUint8(0), epoch: view.getUint32(1) }
  return { record: decodeRecord(bytes.subarray(HEAD_BYTES), true), mark }
}

function fourBytes(number: number): Uint8Array {
  const bytes = new Uint8Array(4)
  new DataView(bytes.buffer).setUint32(0, number)
  return bytes
}

/** The hints that an earlier run has stored. */
function* hintsOf(storage: Storage, onCorrupt: () => void): Iterable<Input> {
  for (const { key } of storage.scan('hint', { onCorrupt })) {
    const [home, ...rest] = Buffer.from(key).toString('utf8').split(SEPARATOR)
    if (home !== undefined && rest.length > 0)
      yield { type: 'storage.hinted', home, key: rest.join(SEPARATOR) }
  }
}

// Neither node ids nor keys have control characters.
const SEPARATOR = '\u0000'

function hintKey(home: NodeId, key: Key): Uint8Array {
  return keyBytes(`${home}${SEPARATOR}${key}`)
}

function failureOf(error: unknown): Failure {
  if (!(error instanceof StorageError || error instanceof ModelError)) throw error
  return {
    code: 'STORAGE_FAILED',
    message: `the replica's disk: ${error.message}`,
    details: { reason: error.code }
  }
}

export type Read = Extract<Effect, { type: 'storage.load' | 'storage.list' | 'storage.timers' }>
type TimerListing = Pick<Extract<Effect, { type: 'storage.timers' }>, 'after' | 'max'>

/** Timers that the node gets at the start. */
const FIRST_PAGE = 1_000

/** What the node has to know before it serves requests: hints, debts and the next timers. */
export function* startupInputs(storage: Storage, counters: Counters): Iterable<Input> {
  yield* hintsOf(storage, () => counters.add('corruptHints'))
  yield loadDebts(storage, () => counters.add('corruptDebts'))
  yield nextTimers(storage, { max: FIRST_PAGE })
}

/** Answers effects that read the storage. */
export function read(storage: Storage, effect: Read): Input {
  switch (effect.type) {
    case 'storage.load':
      return load(storage, effect.key, effect.fresh)
    case 'storage.list':
      return list(storage, effect)
    case 'storage.timers':
      return nextTimers(storage, effect)
  }
}

// The next timers. Corrupt entries are skipped.
function nextTimers(storage: Storage, { after, max }: TimerListing): Input {
  const span = { after: after && timerEntryKey(after), limit: max, onCorrupt: () => {} }
  const entries = [...storage.scan('timer', span)]
  const timers = entries
    .map(({ key }) => readTimerEntry(key))
    .filter((timer) => timer !== undefined)
  return { type: 'storage.upcoming', timers, last: entries.length < max }
}

/** Whether the disk has an intact copy of the object with a version in it. */
export function hasVersion(storage: Storage, key: Key): boolean {
  try {
    const bytes = storage.read('record', keyBytes(key))
    return bytes !== undefined && readCopy(bytes).record.siblings.length > 0
  } catch (error) {
    if (isDamage(error)) return false
    throw error
  }
}

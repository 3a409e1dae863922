// Fills a database as a week of work would have. Requests would take an hour for a million keys,
// and cannot write in the past. So the records go straight to a node's replica, which stores them
// with their index entries and timers, as it does those from other nodes.
import { randomBytes } from 'node:crypto'
import { constants, existsSync } from 'node:fs'
import { copyFile, mkdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Counts } from '@halley/basics'
import {
  applyEdits,
  type Content,
  EMPTY_RECORD,
  encodeValue,
  type ObjectRecord,
  sha256
} from '@halley/model'
import { REPLICATION_COUNTS } from '../../../packages/dht/replication/src/counts.ts'
import { REPLICATION_DEFAULTS } from '../../../packages/dht/replication/src/options.ts'
import {
  Replica,
  type ReplicaEffect
} from '../../../packages/dht/replication/src/replica/replica.ts'
import { StoredBytes } from '../../../packages/dht/replication/src/replica/stored-bytes.ts'
import { Trees } from '../../../packages/dht/replication/src/replica/trees.ts'
import { openLmdbStorage, type Storage } from '../../../packages/dht/storage/src/index.ts'
import { openLmdbEngine } from '../../../packages/dht/storage/src/lmdb/engine.ts'
import { load, store } from '../../../packages/node/node/src/driver/disk/disk.ts'
import { repeat } from '../requests.ts'

export const DATABASE = 'halley.mdb'

export const VALUE = 'v'.repeat(100)

/** Of twenty keys, one has a timer and one a lifetime. */
const KINDS = 20

/** The number of tombstones, as a share of the live keys. They come on top of those. */
export const TOMBSTONES = 0.1

const { graceMs, quorum } = REPLICATION_DEFAULTS

/**
 * The oldest tombstones have outlived the grace time by this much, and the oldest values their
 * lifetimes. So the first sweep has work.
 */
const OVERDUE_MS = 2 * 3_600_000

const TIMER_MS = 24 * 3_600_000
const SOURCE = 'export default { ticks: 0, onTimer() { this.ticks++ } }'

/**
 * The writes in flight. Many make the commits large, which is faster because each commit rewrites
 * nearly all pages of the index.
 */
const IN_FLIGHT = 20_000

/** As long as a real node's id. */
const OWNER = `12D3KooW${'a'.repeat(44)}`
const ACTOR = randomBytes(8).toString('hex')

/**
 * The key with this number. It is a hash, so keys arrive in no order, and pages are as full as in a
 * real database.
 */
export function keyOf(number: number): string {
  return `user/${sha256(String(number)).slice(0, 16)}`
}

/** Whether the key has a plain value without a lifetime. */
export function isPlain(number: number): boolean {
  return number % KINDS >= 2
}

/**
 * Returns the file of a database with this many live keys. One that an earlier run has left in the
 * folder is used again.
 */
export async function filledDatabase(folder: string, keys: number): Promise<string> {
  const filled = join(folder, `${keys}-keys`)
  if (!existsSync(filled)) {
    const draft = `${filled}.part`
    await rm(draft, { recursive: true, force: true })
    const storage = await openLmdbStorage({ folder: draft })
    await fill(storage, keys, keys * TOMBSTONES).finally(() => storage.close())
    await rename(draft, filled)
  }
  return join(filled, DATABASE)
}

/** Gives a data folder a copy of the database, with an id of its own. */
export async function copyDatabase(file: string, folder: string): Promise<void> {
  await mkdir(folder, { mode: 0o700 })
  await copyFile(file, join(folder, DATABASE), constants.COPYFILE_FICLONE)
  const engine = await openLmdbEngine(join(folder, DATABASE))
  await engine.notes.set('actor', randomBytes(8).toString('hex')).finally(() => engine.close())
}

async function fill(storage: Storage, keys: number, tombstones: number): Promise<void> {
  const replica = replicaOn(storage)
  const now = Date.now()
  await repeat(keys + tombstones, IN_FLIGHT, (number) => {
    const record =
      number < keys
        ? liveRecord(number, number / keys, now)
        : tombstone((number - keys) / tombstones, now)
    return new Promise<unknown>((stored, reject) =>
      replica.write(
        keyOf(number),
        { record },
        { stored, refused: ({ message }) => reject(new Error(message)) }
      )
    )
  })
}

/** @param share from 0 to 1, spreads the times of the records evenly */
function liveRecord(number: number, share: number, now: number): ObjectRecord {
  const plain = valueAt(Math.round(now - share * graceMs))
  if (isPlain(number)) return recordOf(plain)
  if (number % KINDS === 0)
    return recordOf({ ...plain, expiresAt: plain.writtenAt + graceMs - OVERDUE_MS })
  return recordOf({
    ...plain,
    code: { source: SOURCE, hash: sha256(SOURCE), handlers: ['onTimer'] },
    state: encodeValue({ ticks: 0 }),
    timers: [
      { name: 'daily', due: Math.round(now + share * TIMER_MS), every: TIMER_MS, on: 'primary' }
    ]
  })
}

function tombstone(share: number, now: number): ObjectRecord {
  const deletedAt = Math.round(now - (1 - share) * (graceMs + OVERDUE_MS))
  const value = valueAt(deletedAt - 1_000)
  return recordOf(
    { ...value, kind: 'tombstone', state: new Uint8Array(0), writtenAt: deletedAt },
    recordOf(value)
  )
}

const STATE = encodeValue(VALUE)

function valueAt(writtenAt: number): Content {
  return {
    kind: 'value',
    state: STATE,
    born: writtenAt.toString(16).padStart(16, '0'),
    owner: OWNER,
    writtenAt
  }
}

function recordOf(content: Content, before = EMPTY_RECORD): ObjectRecord {
  const supersedes = before.siblings.map(({ dot }) => dot)
  return applyEdits(before, ACTOR, [{ supersedes, content }], content.writtenAt)
}

/** A replica without peers, which takes every record. */
function replicaOn(storage: Storage): Replica {
  const trees = new Trees(new StoredBytes(REPLICATION_DEFAULTS, new Counts(REPLICATION_COUNTS)))
  trees.restore([], true)
  const execute = async (effect: ReplicaEffect): Promise<void> => {
    if (effect.type === 'invariant.broken') throw new Error(effect.message)
    const answer = await (effect.type === 'storage.load'
      ? load(storage, effect.key, true)
      : store(storage, effect.id, effect.store))
    if (answer.type === 'storage.loaded') replica.loaded(answer.key, answer.copy)
    else if (answer.type === 'storage.written') replica.written(answer.id)
    else throw new Error(`the database cannot be filled: ${JSON.stringify(answer)}`)
  }
  const ignore = (): void => {}
  const replica = new Replica({
    self: OWNER,
    actor: ACTOR,
    epoch: 0,
    n: quorum.n,
    vectors: REPLICATION_DEFAULTS,
    trees,
    now: Date.now,
    isPurgeable: () => false,
    mayBeForgotten: () => false,
    changed: ignore,
    onSiblings: ignore,
    timersChanged: ignore,
    writeOwned: ignore,
    emit: (effect) => void execute(effect)
  })
  return replica
}

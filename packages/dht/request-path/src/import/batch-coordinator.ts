// A batch of imported plain values at their coordinator. It stores those whose keys are free, which
// needs no event in the objects core. Its keys take each phase together, so they share the messages
// to each node (replication/src/import) and the commits of each disk.
//
//   lock each key ──► find the free ones ──► get permission ──► write to a quorum ──► answer
//
// A key is left alone if anything about it is unusual: it is in use, or is not known to be free.
// The origin then imports it by an ordinary request, which also finds the reason for a failure.
//
// Invariants:
// 1. From before its probe until the end of its write, no other request can change a key here. So
//    an import replaces nothing, and its condition `noneMatch` holds.
// 2. A key that is left alone has been written nowhere.

import { LruMap, TransitMap } from '@halley/basics'
import type { ImportResult, Key, Message, NodeId, ObjectRecord, Quorum } from '@halley/model'
import { isPlainImport, uncertainWrite } from '@halley/objects'
import type { PreferenceList, ReplicationEffect } from '@halley/replication'
import type { Parts } from '../parts.ts'
import type { Locks } from '../request/locks.ts'
import { type PermissionLink, requestPermission } from '../request/permission.ts'
import { NOTHING_STORED } from '../request/receipts.ts'

export interface BatchCoordinatorInit extends Parts, Pick<PermissionLink, 'options' | 'permits'> {
  readonly locks: Locks
}

interface ImportedValue {
  readonly key: Key
  readonly record: ObjectRecord
}

type OnResults = (results: readonly ImportResult[]) => void

interface Batch {
  readonly origin: NodeId
  readonly askPermission: (done: (granted: boolean) => void) => void
  readonly done: OnResults
  /** How often this process had been paused when the batch arrived. */
  readonly pauses: number
  readonly results: ImportResult[]
  /** How many of its keys are locked. */
  locked: number
}

/** A key that a batch has locked. */
interface Entry extends ImportedValue {
  /** The number of its lock and its write. */
  readonly turn: number
  readonly list: PreferenceList
  readonly batch: Batch
  /** Its place in the batch. */
  readonly at: number
}

type WriteEnded = Extract<ReplicationEffect, { readonly type: 'committed' | 'uncommitted' }>

const LEFT_ALONE: ImportResult = {}

/** With so many keys in flight, further batches are left alone. */
const KEYS_IN_FLIGHT = 4_096

/** How many batches of peers are remembered, so that a duplicated message is noticed. */
const BATCHES_REMEMBERED = 256

export class BatchCoordinator {
  readonly #init: BatchCoordinatorInit
  readonly #entries = new TransitMap<number, Entry>()
  readonly #recent = new LruMap<string, true>(BATCHES_REMEMBERED)
  #pauses = 0

  constructor(init: BatchCoordinatorInit) {
    this.#init = init
  }

  fromClient(values: readonly ImportedValue[], done: OnResults): void {
    this.#lock(values, { origin: this.#init.self, askPermission: (then) => then(true), done })
  }

  /** Answered by `imported`. */
  fromPeer(from: NodeId, { id, quorum, copies }: Message & { type: 'import-many' }): void {
    const { options, send } = this.#init
    const name = `${from} ${id}`
    if (this.#recent.get(name)) return
    this.#recent.set(name, true)
    const done: OnResults = (results) => send(from, { type: 'imported', id, results })
    if (options.isOpenNetwork || !isSameQuorum(quorum, options.quorum)) return done([])
    const askPermission = (then: (granted: boolean) => void): void =>
      requestPermission(this.#init, { peer: from, rpc: id }, then)
    this.#lock(copies, { origin: from, askPermission, done })
  }

  /** Returns false if the write belongs to no batch. */
  written(write: WriteEnded): boolean {
    const entry = this.#entries.get(write.turn)
    if (entry !== undefined) this.#end(entry, resultOf(write))
    return entry !== undefined
  }

  /** The process resumes after a pause, in which clients may have given up. */
  resumed(): void {
    this.#pauses++
  }

  get #mayCoordinate(): boolean {
    return (this.#init.declines() ?? this.#init.stalls.failure) === undefined
  }

  #lock(
    values: readonly ImportedValue[],
    requester: Pick<Batch, 'origin' | 'askPermission' | 'done'>
  ): void {
    const { self, replication, locks, isDown, nextTurn, now } = this.#init
    const hasRoom = this.#entries.size + values.length <= KEYS_IN_FLIGHT
    if (values.length === 0 || !hasRoom || !this.#mayCoordinate) return requester.done([])
    const results = values.map(() => LEFT_ALONE)
    const batch: Batch = { ...requester, pauses: this.#pauses, results, locked: 0 }
    const entries: Entry[] = []
    let pending = values.length
    values.forEach(({ key, record }, at) => {
      replication.nodesOf(key, now(), (list) => {
        const turn = nextTurn()
        // A request with conditions takes the lock of the first node that is up
        // (../request/locks.ts). So only that node's lock keeps such requests out.
        const isFirst = list.find((node) => !isDown(node)) === self
        if (isFirst && isPlainImport(key, record) && locks.acquireAlone(turn, key)) {
          const entry = { key, record, turn, list, batch, at }
          this.#entries.set(turn, entry)
          batch.locked = entries.push(entry)
        }
        if (--pending === 0) this.#probe(batch, entries)
      })
    })
  }

  #probe(batch: Batch, entries: readonly Entry[]): void {
    const { replication, now } = this.#init
    if (entries.length === 0) return batch.done([])
    replication.findFree(entries, now(), (free) => {
      for (const entry of new Set(entries).difference(new Set(free))) this.#end(entry, LEFT_ALONE)
      if (free.length > 0) batch.askPermission((granted) => this.#write(batch, free, granted))
    })
  }

  #write({ origin, pauses }: Batch, entries: readonly Entry[], isPermitted: boolean): void {
    const { objects, replication, locks, options, now } = this.#init
    const mayWrite = isPermitted && pauses === this.#pauses && this.#mayCoordinate
    for (const entry of entries) {
      const { turn } = entry
      const commit =
        mayWrite && locks.renew(turn)
          ? objects.commitOfImport(turn, entry, origin, options.quorum)
          : undefined
      if (commit === undefined) this.#end(entry, LEFT_ALONE)
      else replication.write(turn, commit, now())
    }
  }

  #end({ turn, batch, at }: Entry, result: ImportResult): void {
    batch.results[at] = result
    this.#entries.delete(turn)
    this.#init.locks.release(turn)
    if (--batch.locked === 0) batch.done(batch.results)
  }
}

function resultOf(write: WriteEnded): ImportResult {
  if (write.type === 'committed') return { dot: write.dots[0] }
  const { failure, mayBeVisible } = write
  if (mayBeVisible) return { failure: uncertainWrite(failure) }
  return NOTHING_STORED.has(failure.code) ? LEFT_ALONE : { failure }
}

function isSameQuorum(a: Quorum, b: Quorum): boolean {
  return a.n === b.n && a.r === b.r && a.w === b.w
}

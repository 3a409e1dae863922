// Checks a room connection's access again when something changes that `onJoin` has read of other instances. It follows those reads as a watch does
// (../calls/reads.ts).
//
// When a result changes, the connection is *checked*: `onLeave` and `onJoin` run as for a reconnect, and their changes are discarded. Unless
// the client is admitted with the same info, its connection ends. It then joins again, and gets the refusal or the new info.
// A connection also ends if a read stays out of reach, because its access may have been taken away meanwhile.
import { HalleyError } from '@halley/local-client'
import { FORMS, hasReads, OWN_FORMS, type SeenRead, seenRead } from '@halley/model'
import { retryOf } from '@halley/model/retries'
import { nameOf, type Reader } from '../calls/reads.ts'
import { takesCalls, targetOf } from '../classes/record.ts'
import type { Connection } from './connection.ts'
import type { RoomParts } from './parts.ts'

/** The pause after a check, and after an outage. */
const PAUSE_MS = 250

/** How long a read may be out of reach. An election takes less. */
const OUTAGE_MS = 15_000

export class Access {
  /** What the latest run of `onJoin` has read. */
  reads: readonly SeenRead[] = []
  readonly #parts: RoomParts
  readonly #connection: Connection
  readonly #name: string
  readonly #reader: Reader

  constructor(parts: RoomParts, connection: Connection, name: string, reader: Reader) {
    this.#parts = parts
    this.#connection = connection
    this.#name = name
    this.#reader = reader
  }

  /** The hash of the code that the instance should have. */
  get code(): string | undefined {
    const record = this.#parts.catalog.records.get(this.#name)
    return takesCalls(record) ? targetOf(record, this.#reader.object).hash : undefined
  }

  /** Checks the connection after each change of a read or of the code. @param code the hash of the admitting code. Undefined if the join's response was lost */
  async follow(code: string | undefined, check: () => Promise<unknown>): Promise<void> {
    const { sources, sleep } = this.#parts
    for (let admitted = this.reads; ; await sleep(PAUSE_MS)) {
      const hasChanged = await this.untilChanged(admitted, () => this.code !== code)
      if (this.#isOver) return
      const deployed = this.code
      try {
        if (hasChanged || (deployed !== undefined && hasReads(await sources.get(deployed)))) await check()
      } catch (error) {
        if (!(error instanceof HalleyError)) throw error
        // The check is sent as an emit, and the leader discards an emit that writes. A successful join writes, so this error means success.
        if (error.code === 'METHOD_WRITES' && error.details.method === undefined) admitted = this.reads
        // A refusal without new or changed reads, as in a game that has begun since, is meant for newcomers, and does not end the connection.
        else if (hasChanged || this.#hasReadBeyond(admitted)) return this.#leaveAfter(error)
        else if (retryOf(error) !== 'no') continue
      }
      code = deployed
    }
  }

  /** Resolves with true when a read gives another result, and with false when `isDue` or the connection is over. It outlasts short outages. */
  async untilChanged(seen: readonly SeenRead[], isDue = () => false): Promise<boolean> {
    const { catalog, reads, sleep, steady } = this.#parts
    const done = new AbortController()
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const look = () => (this.#isOver || isDue()) && resolve(false)
    const unfollow = catalog.follow(look)
    const follow = async (read: SeenRead): Promise<void> => {
      for (let lostAt: number | undefined; !done.signal.aborted && !this.#isOver; await sleep(PAUSE_MS)) {
        if (lostAt === undefined && (await reads.untilChanged(read, this.#reader, done.signal)))
          return resolve(true)
        if (done.signal.aborted || this.#isOver) return
        lostAt ??= steady()
        const response = await reads.read(read, this.#reader.object)
        if (response.ok || retryOf(response.failure) === 'no') {
          if (seenRead(read, response).digest !== read.digest) return resolve(true)
          lostAt = undefined
        } else if (steady() - lostAt >= OUTAGE_MS && !done.signal.aborted)
          return this.#connection.leave('lost')
      }
    }
    this.#connection.onLeaving = look
    look()
    for (const read of seen) void follow(read)
    return promise.finally(() => {
      done.abort()
      unfollow()
    })
  }

  /** Ends the connection after a failed check. Changed info or an outage leaves the client its grace period. A refusal by `onJoin` does not. */
  #leaveAfter({ code, details }: HalleyError): void {
    const isRefused = details.method !== undefined && code !== 'NOT_JOINED'
    const isUnderstood = (this.#parts.readByAll?.() ?? OWN_FORMS) >= FORMS.locks
    this.#connection.leave(isRefused && isUnderstood ? 'refused' : 'expired')
  }

  get #isOver(): boolean {
    const { state } = this.#connection
    return state === 'leaving' || state === 'ended' || this.#parts.stopping.aborted
  }

  #hasReadBeyond(admitted: readonly SeenRead[]): boolean {
    return !new Set(this.reads.map(nameOf)).isSubsetOf(new Set(admitted.map(nameOf)))
  }
}

// Checks a room connection's access again when the room's code changes, or something that `onJoin`
// has read of other instances. It follows both as a watch does (../calls/reads.ts).
//
// In a *check*, `onLeave` and `onJoin` run as for a reconnect, and their changes are discarded.
// Unless the client is admitted with the same info, its connection ends. It then joins again, and
// gets the refusal or the new info.
// A connection also ends if a read stays out of reach, because its access may have been taken away
// meanwhile.
//
// If `onJoin` reads no other instance, before and after a deploy, it decides only about newcomers,
// and no connection is checked. It may refuse everybody once a game has begun, and a deploy must
// not end that game. The same holds for code from an earlier release, which lacks
// `rechecksConnections`.
//
// A check is sent as an emit. An emit cannot write, so the error METHOD_WRITES means that `onJoin`
// has admitted the client.
import { HalleyError } from '@halley/local-client'
import { type ClassVersion, hasReads, meaningOf, type SeenRead } from '@halley/model'
import { retryOf } from '@halley/model/retries'
import { seenRead } from '@halley/order'
import type { Reader } from '../calls/reads.ts'
import { takesCalls, targetOf } from '../classes/record.ts'
import type { Connection } from './connection.ts'
import type { RoomParts } from './parts.ts'

/** The pause after a check, and after an outage. */
const PAUSE_MS = 250

/** How long a read or a check may be out of reach. An election takes less. */
const OUTAGE_MS = 15_000

/**
 * The method by which a Yjs provider catches up, and learns whether it may write
 * (interfaces/client/src/yjs/document.ts).
 */
const DOCUMENT_METHOD = 'yjsRead'

/** What a run of `onJoin` has depended on. */
export interface Grounds {
  readonly reads: readonly SeenRead[]
  /** The version of the room's class. Undefined if it is unknown. */
  readonly version: number | undefined
}

/**
 * Whether the error of a check means success. A successful join writes, which an emit may not. If
 * the error names a `method`, it is about that method instead.
 */
function meansAdmitted({ code, details }: HalleyError): boolean {
  return code === 'METHOD_WRITES' && details.method === undefined
}

export class Access {
  /**
   * What the latest run of `onJoin` has read. rooms.ts sets this during each join and each check.
   */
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

  /** The version that the instance should have. */
  get target(): ClassVersion | undefined {
    const record = this.#parts.catalog.records.get(this.#name)
    return takesCalls(record) ? targetOf(record, this.#reader.object) : undefined
  }

  /**
   * Forgets what a join has read if the code has no checks, so that neither a change nor an outage
   * of these reads matters.
   */
  async afterJoin(): Promise<void> {
    const { target } = this
    if (
      this.reads.length > 0 &&
      target &&
      !meaningOf(await this.#parts.sources.get(target.hash)).rechecksConnections
    )
      this.reads = []
  }

  /**
   * Checks the connection after each change of a read or of the code, until it is over. Resolves
   * with true if a check has ended the connection.
   * @param version the version that has admitted the client. Undefined if the join's response was
   *   lost
   */
  async follow(version: number | undefined, check: () => Promise<unknown>): Promise<boolean> {
    const { sources, sleep, steady } = this.#parts
    // The reads of the last `onJoin` that has admitted the client.
    let admitted = this.reads
    // Since when the current check is due, over all its retries.
    let dueAt: number | undefined
    for (; ; await sleep(PAUSE_MS)) {
      const hasReadChanged = await this.untilChanged({ reads: admitted, version })
      if (this.#isOver) return false
      const { target } = this
      const isFollowed = admitted.length > 0
      dueAt ??= steady()
      try {
        const code = target && (await sources.get(target.hash))
        // New code needs a check only if `onJoin` has read, if that code can read, or if the room
        // is a Yjs document.
        const isDue = code && (isFollowed || this.#isDocument || hasReads(code))
        if (code && !meaningOf(code).rechecksConnections) admitted = []
        else if (hasReadChanged || isDue) await check()
      } catch (error) {
        if (!(error instanceof HalleyError)) throw error
        // A temporary failure is retried, unless a read has changed. After a deploy every
        // connection is checked, and if an overload ended them, their joins would add to it. If
        // `onJoin` reads, the retries last for OUTAGE_MS, and then the connection ends.
        const mayRetry = !hasReadChanged && retryOf(error) !== 'no'
        const hasRead = isFollowed || this.reads.length > 0
        if (meansAdmitted(error)) admitted = this.reads
        else if (mayRetry && (!hasRead || steady() - dueAt < OUTAGE_MS)) continue
        else if (hasRead) {
          this.#leaveAfter(error)
          return true
        }
      }
      // After a deploy, a Yjs provider is told `missed`, so that it catches up. It polls only a
      // class that has a `canWrite`, so it would not notice a deploy that adds one.
      if (target?.version !== version && this.#isDocument) this.#connection.hear({ type: 'missed' })
      version = target?.version
      dueAt = undefined
    }
  }

  /**
   * Resolves with true when a read gives another result, and with false when the code changes or
   * the connection is over. It outlasts short outages.
   */
  async untilChanged({ reads: seen, version }: Grounds): Promise<boolean> {
    const { catalog, reads, sleep, steady } = this.#parts
    const done = new AbortController()
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const look = () => (this.#isOver || this.target?.version !== version) && resolve(false)
    const unfollow = catalog.follow(look)
    const follow = async (read: SeenRead): Promise<void> => {
      // Since when the read has been out of reach. Until it answers again, it is polled instead of
      // watched.
      let lostAt: number | undefined
      for (; !done.signal.aborted && !this.#isOver; await sleep(PAUSE_MS)) {
        if (lostAt === undefined && (await reads.untilChanged(read, this.#reader, done.signal)))
          return resolve(true)
        if (done.signal.aborted || this.#isOver) return
        lostAt ??= steady()
        const response = await reads.read(read, this.#reader.object)
        const isFinal = response.ok || retryOf(response.failure) === 'no'
        if (isFinal) {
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

  /**
   * Ends the connection after a failed check. Changed info or an outage leaves the client its grace
   * period. A refusal by `onJoin` does not.
   */
  #leaveAfter({ code, details }: HalleyError): void {
    const isRefused = details.method !== undefined && code !== 'NOT_JOINED'
    this.#connection.leave(isRefused ? 'refused' : 'expired')
  }

  get #isOver(): boolean {
    const { state } = this.#connection
    return state === 'leaving' || state === 'ended' || this.#parts.stopping.aborted
  }

  get #isDocument(): boolean {
    const { methods = [] } = this.#parts.catalog.records.get(this.#name) ?? {}
    return methods.some(({ name }) => name === DOCUMENT_METHOD)
  }
}

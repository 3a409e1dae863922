// The stream from a group's leader to one gateway: what the gateway has yet to hear about the
// group's rooms. It fetches pages by long polls. Events wait in a queue. Of each peer's presence
// only the latest value waits, so a slow gateway skips values and costs no memory.
//
// The last page is kept until a poll acknowledges it, so a lost message loses nothing. A new stream
// begins after a change of leader, after 4 seconds without a poll, or when 8 MiB of events wait.
// The gateway then tells its clients that they have missed events.

import type { Millis } from '@halley/basics'
import type { Key } from '@halley/model'
import {
  type Cursor,
  LISTEN_MS,
  PAGE_ITEMS,
  type PeerChange,
  type RoomEntry,
  type RoomPage
} from './messages.ts'

const PAGE_BYTES = 256 * 1024

/**
 * A gateway that is further behind gets a new stream, and its clients are told that they have
 * missed events.
 */
const QUEUE_BYTES = 8 * 1024 * 1024

/** About what an item takes besides its values, on the wire and in memory. */
const ITEM_BYTES = 64

export class Stream {
  readonly id: string
  /**
   * The number of the gateway's last report of its clients' presence values. rooms.ts ignores the
   * values of an older report.
   */
  announced = 0
  readonly #entries: RoomEntry[] = []
  #bytes = 0
  /**
   * The waiting changes by room and connection. A change without a presence means that the peer is
   * gone. `isFirst`: the stream will name all peers.
   */
  readonly #peers = new Map<Key, { isFirst: boolean; readonly changes: Map<string, PeerChange> }>()
  /** The last page is sent again until a poll names it. */
  #last: RoomPage | undefined
  #poll: { readonly reply: (page: RoomPage) => void; readonly since: Millis } | undefined

  constructor(id: string) {
    this.id = id
  }

  get isOverflowing(): boolean {
    return this.#bytes > QUEUE_BYTES
  }

  /**
   * Whether the gateway can be given the page that follows its cursor. A cursor of another stream
   * needs page 1, and only the last page is kept.
   */
  continues({ stream, page }: Cursor): boolean {
    return stream === this.id ? page <= (this.#last?.page ?? 0) : (this.#last?.page ?? 0) <= 1
  }

  add(entry: RoomEntry): void {
    this.#entries.push(entry)
    if (entry.type === 'event') this.#bytes += bytesOf(entry)
  }

  /** The gateway has its first connection in the room. */
  follow(key: Key): void {
    this.#peers.set(key, { isFirst: true, changes: new Map() })
  }

  unfollow(key: Key): void {
    this.#peers.delete(key)
  }

  change(key: Key, change: PeerChange): void {
    const room = this.#peers.getOrInsertComputed(key, () => ({
      isFirst: false,
      changes: new Map()
    }))
    // The new change replaces the waiting one. Only a peer's first change has its identity, so that
    // is carried over, unless the peer is gone.
    const identity = change.presence && room.changes.get(change.id)?.identity
    room.changes.set(change.id, identity === undefined ? change : { ...change, identity })
  }

  listen({ stream, page }: Cursor, reply: (page: RoomPage) => void, now: Millis): void {
    // The earlier poll is a duplicate, or has timed out.
    this.release()
    // A poll that does not name the last page has missed it, and gets it again.
    if (this.#last !== undefined && (stream !== this.id || page < this.#last.page))
      reply(this.#last)
    else this.#poll = { reply, since: now }
  }

  /** Answers the poll if there is something to say, or if it would otherwise wait too long. */
  flush(now: Millis): void {
    const poll = this.#poll
    if (poll === undefined) return
    if (this.#entries.length + this.#peers.size === 0 && now - poll.since < LISTEN_MS / 2) return
    this.#poll = undefined
    this.#last = this.#nextPage()
    poll.reply(this.#last)
  }

  /** Ends the waiting poll with an empty page numbered 0, which the gateway ignores. */
  release(): void {
    this.#poll?.reply({ stream: this.id, page: 0, entries: [], peers: [] })
    this.#poll = undefined
  }

  #nextPage(): RoomPage {
    let [count, bytes] = [0, 0]
    for (const entry of this.#entries) {
      if (count === PAGE_ITEMS || bytes >= PAGE_BYTES) break
      count++
      bytes += bytesOf(entry)
      if (entry.type === 'event') this.#bytes -= bytesOf(entry)
    }
    const entries = this.#entries.splice(0, count)
    return { stream: this.id, page: (this.#last?.page ?? 0) + 1, entries, peers: this.#nextPeers() }
  }

  /**
   * The changes of peers for the next page. A room's first peers wait while a join of that room is
   * still queued, because a gateway keeps the peers of a room only once it has heard of a join.
   */
  #nextPeers(): RoomPage['peers'] {
    const peers: RoomPage['peers'][number][] = []
    let bytes = 0
    const waiting = new Set(
      this.#entries.flatMap((entry) => (entry.type === 'joined' ? entry.key : []))
    )
    for (const [key, room] of [...this.#peers]) {
      if (bytes >= PAGE_BYTES) break
      if (room.isFirst && waiting.has(key)) continue
      const changes: PeerChange[] = []
      bytes += ITEM_BYTES + key.length
      for (const [id, change] of room.changes) {
        if (bytes >= PAGE_BYTES) break
        const { presence, identity } = change
        bytes +=
          ITEM_BYTES +
          (presence?.length ?? 0) +
          (identity?.info?.length ?? 0) +
          (identity?.user?.length ?? 0)
        changes.push(change)
        room.changes.delete(id)
      }
      peers.push({ key, isFirst: room.isFirst, changes })
      // What is left goes to the end, so that a busy room does not starve the others.
      this.#peers.delete(key)
      if (room.changes.size > 0) this.#peers.set(key, { isFirst: false, changes: room.changes })
    }
    return peers
  }
}

function bytesOf(entry: RoomEntry): number {
  if (entry.type === 'resumed') return ITEM_BYTES
  const bytes = ITEM_BYTES + entry.key.length
  if (entry.type !== 'event')
    return bytes + (entry.type === 'left' ? (entry.message?.length ?? 0) : 0)
  const { name, value, to, except } = entry
  // `to` and `except` list ids of connections, each of 16 characters and a byte for its length.
  return bytes + name.length + value.length + 17 * ((to?.length ?? 0) + (except?.length ?? 0))
}

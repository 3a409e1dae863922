// The peers of one room (its visible connections, with their presence), as a gateway has heard of them. Each value is decoded once, for all clients.
import type { Peer, RoomUpdate } from '@halley/aso/room'
import { ROOM_LIMITS } from '@halley/class-model'
import {
  decodeResult,
  defined,
  type EncodedValue,
  type Millis,
  unlessInvalid,
  type Value,
  withinSize
} from '@halley/model'
import type { RoomPeers } from '@halley/order'

type Update = RoomUpdate & { type: 'peers' }

/** A new leader knows no presence values. The former peers stay this long, so that none flickers before its gateway has announced it again. */
const GRACE_MS = 3_000

export class Peers {
  readonly #peers = new Map<string, Peer>()
  /** The peers that the current stream has not named yet. */
  #unconfirmed: { readonly ids: Set<string>; readonly until: Millis } | undefined
  #all: Update | undefined

  get all(): Update {
    this.#all ??= { type: 'peers', changed: [...this.#peers.values()], gone: [], isComplete: true }
    return this.#all
  }

  get hasUnconfirmed(): boolean {
    return this.#unconfirmed !== undefined
  }

  /** Returns what the connections have to hear, if anything. @param isShown whether a connection has been shown the peers so far */
  take({ isFirst, changes }: Omit<RoomPeers, 'key'>, now: Millis, isShown: boolean): Update | undefined {
    if (isFirst)
      this.#unconfirmed = { ids: new Set(this.#peers.keys()), until: isShown ? now + GRACE_MS : now }
    const [changed, gone]: [Peer[], string[]] = [[], []]
    for (const { id, presence: bytes, identity } of changes) {
      const known = this.#peers.get(id)
      this.#unconfirmed?.ids.delete(id)
      if (bytes === undefined) {
        if (this.#peers.delete(id)) gone.push(id)
        continue
      }
      const presence = readPresence(bytes)
      if (known !== undefined) {
        this.#peers.set(id, { ...known, presence })
        changed.push({ id, presence })
      } else if (identity !== undefined && this.#peers.size < 2 * ROOM_LIMITS.connections) {
        const { user, info } = identity
        const peer = { id, ...defined({ user, info: info && readPresence(info) }), presence }
        this.#peers.set(id, peer)
        changed.push(peer)
      }
    }
    const unconfirmed = this.#unconfirmed
    if (unconfirmed !== undefined && (now >= unconfirmed.until || unconfirmed.ids.size === 0)) {
      for (const id of unconfirmed.ids) if (this.#peers.delete(id)) gone.push(id)
      this.#unconfirmed = undefined
    }
    if (changed.length + gone.length === 0) return undefined
    this.#all = undefined
    return { type: 'peers', changed, gone }
  }
}

/** A presence, or what `onJoin` has returned. */
export function readPresence(bytes: EncodedValue): Value {
  return readValue(bytes, ROOM_LIMITS.presenceBytes)
}

/** Another node has encoded the value. If that node is faulty, the value is null, and the room goes on. */
export function readValue(bytes: EncodedValue, limit: number, decode = decodeResult): Value {
  return unlessInvalid(() => decode(withinSize(bytes, 'the value', limit), 'the value')) ?? null
}

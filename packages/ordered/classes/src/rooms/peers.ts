// The peers of one room (its visible connections, with their presence), as a gateway has heard of
// them. All its clients share them.
import type { Peer, RoomUpdate } from '@halley/aso/room'
import { defined, type Millis } from '@halley/basics'
import { ROOM_LIMITS } from '@halley/class-model'
import {
  decodeResult,
  type EncodedValue,
  unlessInvalid,
  type Value,
  withinSize
} from '@halley/model'
import type { RoomPeers } from '@halley/order'

type Update = RoomUpdate & { type: 'peers' }

/**
 * A new leader knows no presence values. The former peers stay this long, so that none flickers
 * before its gateway has announced it again.
 */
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

  /**
   * Applies the changes of a page. Returns the update for the connections, if there is any.
   * `isFirst` says that a new stream begins to name the peers. The former ones are unconfirmed
   * until it names them, and are dropped if it does not do so in time.
   * @param isShown whether a connection has been shown the former peers, which then get GRACE_MS
   */
  take(
    { isFirst, changes }: Omit<RoomPeers, 'key'>,
    now: Millis,
    isShown: boolean
  ): Update | undefined {
    if (isFirst)
      this.#unconfirmed = {
        ids: new Set(this.#peers.keys()),
        until: isShown ? now + GRACE_MS : now
      }
    const [changed, gone]: [Peer[], string[]] = [[], []]
    for (const { id, presence: bytes, identity } of changes) {
      const known = this.#peers.get(id)
      this.#unconfirmed?.ids.delete(id)
      if (bytes === undefined) {
        if (this.#peers.delete(id)) gone.push(id)
        continue
      }
      if (known !== undefined) {
        const change = withValues({ id }, { presence: bytes })
        this.#peers.set(id, merged(known, change))
        changed.push(change)
      } else if (identity !== undefined && this.#peers.size < 2 * ROOM_LIMITS.connections) {
        const { user, info } = identity
        const peer = withValues({ id, ...defined({ user }) }, { info, presence: bytes })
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

/** A longer value stays encoded, because each of its bytes can take 200 on the heap. */
const DECODED_BYTES = 128

/** Adds the values that are present. A long one is decoded whenever it is read. */
export function withValues<Holder extends object, Name extends 'info' | 'presence'>(
  holder: Holder,
  values: Readonly<Record<Name, EncodedValue | undefined>>
): Holder & Record<Name, Value> {
  for (const [name, bytes] of Object.entries<EncodedValue | undefined>(values)) {
    if (bytes === undefined) continue
    if (bytes.length <= DECODED_BYTES) Reflect.set(holder, name, readPresence(bytes))
    else {
      // The bytes may be a view of a whole message.
      const own = new Uint8Array(bytes)
      Object.defineProperty(holder, name, { enumerable: true, get: () => readPresence(own) })
    }
  }
  return holder as Holder & Record<Name, Value>
}

/** Like a spread of both, but it decodes nothing. */
function merged(known: Peer, change: Peer): Peer {
  const { defineProperties, getOwnPropertyDescriptors: propertiesOf } = Object
  return defineProperties({} as Peer, { ...propertiesOf(known), ...propertiesOf(change) })
}

/** A presence, or what `onJoin` has returned. */
function readPresence(bytes: EncodedValue): Value {
  return readValue(bytes, ROOM_LIMITS.presenceBytes)
}

/**
 * Decodes a value that another node has encoded. If that node is faulty, the value is null, and the
 * room continues.
 */
export function readValue(bytes: EncodedValue, limit: number, decode = decodeResult): Value {
  return unlessInvalid(() => decode(withinSize(bytes, 'the value', limit), 'the value')) ?? null
}

// Carries Yjs's awareness (the cursors and names of a document's users) as the presence of a room.
// The room knows who is there, so a cursor disappears when its connection does. provider.ts calls
// this file. A `client` is the id of a Y.Doc, and its `clock` counts the changes of its state.
import type { Peer } from '@halley/aso/room'
import {
  type Awareness,
  applyAwarenessUpdate,
  encodeAwarenessUpdate,
  removeAwarenessStates
} from 'y-protocols/awareness'
import type { AwarenessPresence } from './protocol.ts'

/**
 * This client's awareness as a presence. The state goes through JSON, as in y-protocols, because
 * editors put instances of classes into it.
 */
export function presenceOf(awareness: Awareness): AwarenessPresence {
  const { clientID: client, meta } = awareness
  const state = JSON.parse(JSON.stringify(awareness.getLocalState()))
  return { client, clock: meta.get(client)?.clock ?? 0, state }
}

/** Keeps the states of the other clients in an awareness equal to the presences in the room. */
export class RemoteStates {
  readonly #awareness: Awareness
  readonly #origin: unknown
  /** The clock of each client whose state came from the room. */
  #clocks = new Map<number, number>()

  constructor(awareness: Awareness, origin: unknown) {
    this.#awareness = awareness
    this.#origin = origin
  }

  /**
   * Makes the awareness show these peers. A client that has joined again is listed twice until its
   * old connection has ended, so its presence with the highest clock is used.
   */
  show(peers: readonly Peer[]): void {
    const awareness = this.#awareness
    const latest = new Map<number, AwarenessPresence>()
    for (const { presence } of peers)
      if (isPresence(presence) && presence.clock >= (latest.get(presence.client)?.clock ?? 0))
        latest.set(presence.client, presence)
    latest.delete(awareness.clientID)
    const changed = [...latest.values()].filter(
      ({ client, clock }) => this.#clocks.get(client) !== clock
    )
    const gone = [...this.#clocks.keys()].filter((client) => !latest.has(client))
    this.#clocks = new Map([...latest].map(([client, { clock }]) => [client, clock]))
    removeAwarenessStates(awareness, gone, this.#origin)
    // Otherwise the awareness would ignore a client that returns with the same clock.
    for (const client of gone) awareness.meta.delete(client)
    if (changed.length > 0) applyAwarenessUpdate(awareness, updateOf(changed), this.#origin)
  }
}

/** Encodes presences as an update of y-protocols. */
function updateOf(presences: readonly AwarenessPresence[]): Uint8Array {
  // The clock is raised by one, because that of a new awareness is 0, and Yjs ignores a state with
  // that clock.
  const meta = new Map(
    presences.map(({ client, clock }) => [client, { clock: clock + 1, lastUpdated: 0 }])
  )
  const states = new Map(presences.map(({ client, state }) => [client, state as object]))
  return encodeAwarenessUpdate({ meta } as Awareness, [...states.keys()], states)
}

/** Checks the form of a presence, because peers can send any value. */
function isPresence(value: unknown): value is AwarenessPresence {
  const { client, clock, state } = Object(value)
  // The 1 leaves room for `updateOf`, which raises the clock by one.
  const isCount = (number: number) => Number.isSafeInteger(number + 1) && number >= 0
  const areCounts = [client, clock].every((one) => typeof one === 'number' && isCount(one))
  return areCounts && typeof state === 'object' && isJson(state)
}

function isJson(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return typeof value !== 'bigint'
  return Object.values(value).every(isJson)
}

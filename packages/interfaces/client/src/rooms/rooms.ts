// Implements `client.room(…)`. The room's handle (`roomHandle`, which the library uses too) keeps
// the peers, and decides whether to join again. This folder gives the handle its connections:
//
//   rooms.ts       all rooms of a client
//   connector.ts   for one handle: at which node it joins next, and after which pause
//   connection.ts  one connection, from the join until it ends
//   calls.ts       the calls of one handle, which outlast a lost connection

import { type RoomHandle, type RoomOptions, roomHandle } from '@halley/aso/room'
import { Caller } from '../caller.ts'
import type { Transport } from '../connection.ts'
import type { Hedging } from '../hedging.ts'
import { requestOf } from '../instances.ts'
import { Jwts } from '../jwt.ts'
import { checkOptions } from '../options.ts'
import { randomId } from '../user.ts'
import { RoomCalls } from './calls.ts'
import type { Gateway, Room, RoomsInit } from './connection.ts'
import { RoomConnector } from './connector.ts'

/** For how many instances a client remembers its last departure. */
const DEPARTURES = 100

/** A handle on which `leave` was called. */
interface Departure {
  /** The secret by which the room recognizes the handle's connections. */
  readonly session: string
  readonly ended: Promise<void>
}

export class Rooms {
  readonly #nodes: Hedging
  readonly #init: RoomsInit
  readonly #gateways: readonly Gateway[]
  /** The latest departure from each instance, by its key. */
  readonly #departures = new Map<string, Departure>()

  constructor(nodes: Hedging, init: RoomsInit) {
    this.#nodes = nodes
    this.#init = init
    this.#gateways = nodes.connections.map((node) => {
      const connection: Transport = {
        ask: (http, terms) => node.ask(http, { ...terms, isSentOnce: true }),
        get isClosed() {
          return node.isClosed
        },
        close: () => node.close()
      }
      return { node, caller: new Caller({ ...init, connection }) }
    })
  }

  /**
   * Joins a room. The join must not compete with the client's own earlier connection, such as for a
   * seat or a name, so it waits until that has left. It also reuses that connection's session, so
   * that the room ends the old connection first if the leave was lost.
   */
  join<T>(name: string, id: string, options: RoomOptions<T>): RoomHandle<T> {
    checkOptions('room', options)
    const request = requestOf(name, id, '#onJoin', options.args ?? [])
    const { key } = request.signed
    const earlier = this.#departures.get(key)
    const room: Room = {
      init: this.#init,
      jwts: Jwts.of(this.#init.jwt),
      name,
      id,
      request,
      session: earlier?.session ?? randomId(),
      earlierLeave: earlier?.ended,
      calls: new RoomCalls(this.#init, name, id)
    }
    const connector = new RoomConnector(this.#gateways, this.#nodes.preferred, room, (ended) =>
      this.#addDeparture(key, { session: room.session, ended: ended.then(() => room.earlierLeave) })
    )
    const handle = roomHandle<T>(connector, options)
    this.#departures.delete(key)
    handle.onStatus((status) => {
      if (status === 'left') room.calls.close()
    })
    return handle
  }

  #addDeparture(key: string, departure: Departure): void {
    // A map keeps its keys in the order of insertion, so the first is the oldest.
    this.#departures.delete(key)
    this.#departures.set(key, departure)
    const [oldest = key] = this.#departures.keys()
    if (this.#departures.size > DEPARTURES) this.#departures.delete(oldest)
  }
}

// Permission to write, which the coordinator of some requests needs from the client's node (packages/replication/src/coordinate/routing.ts).
// It takes a round trip. If the last request of its kind for an object needed permission, the next one will as well. So this node asks for it
// while it reads the object.
//
// From then on the client's node asks no other coordinator. So nothing is asked early while the request would have to wait for earlier ones:
// if this node died meanwhile, it would fail.
import { type ClientRequest, type Key, LruMap, type Millis, TransitMap } from '@halley/model'

export interface PermissionsInit {
  /** Asks the client's node. Answered by `answered`. */
  readonly ask: (turn: number, now: Millis) => void
  /** Tells the objects core. */
  readonly tell: (turn: number, granted: boolean) => void
  /** Whether no event of the object is under way. */
  readonly isIdle: (key: Key) => boolean
}

/** A turn of a request that a peer handed over. */
interface Open {
  readonly name: string
  /** After how many standstills of this node the client's node was asked. */
  askedAfter?: number
  granted?: boolean
  isNeeded: boolean
}

const KINDS_REMEMBERED = 10_000

export class Permissions {
  readonly #init: PermissionsInit
  readonly #open = new TransitMap<number, Open>()
  /** Whether the last request needed permission, by operation and key. */
  readonly #needed = new LruMap<string, boolean>(KINDS_REMEMBERED)
  #standstills = 0

  constructor(init: PermissionsInit) {
    this.#init = init
  }

  /** A peer has handed the request over, and its turn begins. */
  begun(turn: number, request: ClientRequest, now: Millis): void {
    const open: Open = { name: `${request.op} ${request.key}`, isNeeded: false }
    this.#open.set(turn, open)
    // A request with conditions may still have to go to another coordinator.
    if ('conditions' in request || this.#needed.get(open.name) !== true) return
    if (!this.#init.isIdle(request.key)) return
    this.#ask(turn, open, now)
  }

  /** Asks now, so that the client's node asks no other coordinator while the turn waits. */
  askEarly(turn: number, now: Millis): void {
    const open = this.#open.get(turn)
    if (open !== undefined && open.askedAfter === undefined) this.#ask(turn, open, now)
  }

  /** The objects core needs permission. */
  needed(turn: number, now: Millis): void {
    const open = this.#open.get(turn)
    if (open === undefined) return this.#init.ask(turn, now)
    open.isNeeded = true
    if (open.askedAfter === undefined) this.#ask(turn, open, now)
    else this.#tell(turn, open)
  }

  answered(turn: number, granted: boolean): void {
    const open = this.#open.get(turn)
    if (open === undefined) return this.#init.tell(turn, granted)
    open.granted = granted
    this.#tell(turn, open)
  }

  ended(turn: number): void {
    const open = this.#open.get(turn)
    if (open === undefined) return
    this.#open.delete(turn)
    if (open.isNeeded || open.askedAfter !== undefined) this.#needed.set(open.name, open.isNeeded)
  }

  /** The process goes on after it stood still. */
  resumed(): void {
    this.#standstills++
  }

  #ask(turn: number, open: Open, now: Millis): void {
    open.askedAfter = this.#standstills
    this.#init.ask(turn, now)
  }

  // After a standstill the client may have given up, although it gave its permission before.
  #tell(turn: number, { granted, isNeeded, askedAfter }: Open): void {
    if (isNeeded && granted !== undefined) this.#init.tell(turn, granted && askedAfter === this.#standstills)
  }
}

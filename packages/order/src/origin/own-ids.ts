// Gives an id to each request that comes without one, so that the router can send it again. The node has one session in each group for
// this (objects/sessions.ts). A single session would let a group without a leader hold back the mark in all others.
import { Numbering, sha256 } from '@halley/model'

export class OwnId {
  readonly id: string
  readonly #session: Numbering | undefined
  readonly #number: number

  constructor(id: string, session?: Numbering, number = 0) {
    this.id = id
    this.#session = session
    this.#number = number
  }

  /** To be called when the router has ended the request. */
  finish(): void {
    this.#session?.finish(this.#number)
  }
}

export class OwnIds {
  readonly #boot: number
  readonly #secret: string
  readonly #sessions = new Map<number, Numbering>()
  #count = 0

  /** Both arguments differ from start to start. */
  constructor(boot: number, secret: string) {
    this.#boot = boot
    this.#secret = secret
  }

  /** @param group undefined for an ordinary id: the groups are unknown, or a node runs a version without sessions */
  next(group: number | undefined): OwnId {
    if (group === undefined) return new OwnId(`${this.#boot} ${this.#count++}`)
    const session = this.#sessions.get(group) ?? this.#open(group)
    const { id, number } = session.begin()
    return new OwnId(id, session, number)
  }

  #open(group: number): Numbering {
    const session = new Numbering(sha256(`${this.#secret} session ${this.#boot} ${group}`).slice(0, 32))
    this.#sessions.set(group, session)
    return session
  }
}

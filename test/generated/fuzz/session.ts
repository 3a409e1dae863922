// What the protocols of one node's run share: the random numbers, the journal of the last messages,
// and the coverage marks that were reached.
import { once } from 'node:events'
import { inspect } from 'node:util'
import { createPrng, type Prng } from '@halley/basics'
import type { Peers } from './peers.ts'
import type { Place } from './place.ts'
import type { Setup, Target } from './target.ts'
import { Gone } from './wire.ts'

/** One conversation with the node, begun by either side. */
export interface Turn {
  readonly random: Prng
  readonly place: Place
  readonly round: number
  /** Aborts after this many beats (see `beat`). */
  after(beats: number): AbortSignal
  /** Records a message in the journal. */
  sent(message: unknown): void
  /** Counts something that the node has said. */
  reached(mark: string): void
  atEnd(close: () => void): void
  /** Gives the node time. */
  pause(beats?: number): Promise<unknown>
}

export interface Protocol {
  /** Flags that the node needs. */
  readonly flags?: readonly string[]
  /**
   * Coverage marks: responses that the node gives only after a message has passed its first checks.
   * A run fails unless it reaches them all.
   */
  readonly marks: readonly string[]
  /** Another protocol that has to run too, or the node would not reach all the marks. */
  readonly helper?: string
  /** Conversations in a round. */
  readonly turns: number
  /** @param number counts the turns of the protocol */
  talk(turn: Turn, node: Target, number: number): Promise<void>
}

/** Prepares a protocol before the node starts. */
export type Prepare = (session: Session, peers: Peers) => Protocol | Promise<Protocol>

/** Messages of each protocol that a failure shows. */
const REMEMBERED = 6
const SHOWN_CHARACTERS = 600

export class Session {
  readonly seed: string
  readonly setup: Setup
  readonly place: Place
  /** The names of the protocols that are fuzzed. */
  readonly protocols: readonly string[]
  round = 0

  /** Messages sent, by protocol. */
  readonly sent = new Map<string, number>()
  /** How often each mark was reached, by protocol. */
  readonly reached = new Map<string, Map<string, number>>()
  readonly #journal = new Map<string, { readonly number: number; readonly message: unknown }[]>()
  readonly #turns = new Map<string, number>()
  /** The pending waits, by the beat at which they end. */
  readonly #waits = new Map<number, AbortController[]>()
  readonly #failure = Promise.withResolvers<never>()
  /** Rejects if a conversation that the node has begun throws. */
  readonly failed = this.#failure.promise
  #beats = 0
  #messages = 0

  constructor(seed: string, setup: Setup, place: Place, protocols: readonly string[]) {
    this.protocols = protocols
    this.seed = seed
    this.setup = setup
    this.place = place
  }

  random(name: string): Prng {
    return createPrng(`${this.seed}/${this.setup.name}/${name}`)
  }

  /**
   * Runs a conversation, and closes what it has opened. Each has its own random numbers, so that
   * their order does not matter.
   */
  async turn(protocol: string, name: string, talk: (turn: Turn) => Promise<void>): Promise<void> {
    const ends: (() => void)[] = []
    const session = this
    try {
      await talk({
        random: this.random(`${protocol}/${name}`),
        place: this.place,
        get round() {
          return session.round
        },
        after: (beats) => this.#after(beats),
        sent: (message) => this.#record(protocol, message),
        reached: (mark) => {
          const marks = this.reached.get(protocol) ?? new Map<string, number>()
          this.reached.set(protocol, marks)
          count(marks, mark)
        },
        atEnd: (close) => ends.push(close),
        pause: (beats = 2) => once(this.#after(beats), 'abort')
      })
    } catch (error) {
      if (!(error instanceof Gone)) throw error
    } finally {
      for (const close of ends) close()
    }
  }

  /** Runs the next conversation that the fuzzer begins in this protocol. */
  begin(protocol: string, talk: (turn: Turn, number: number) => Promise<void>): Promise<void> {
    const number = count(this.#turns, protocol) - 1
    return this.turn(protocol, `${number}`, (turn) => talk(turn, number))
  }

  /** Runs a conversation that the node has begun. */
  answer(protocol: string, talk: (turn: Turn) => Promise<void>): void {
    const number = count(this.#turns, `${protocol} answer`)
    this.turn(protocol, `answer ${number}`, talk).catch(this.#failure.reject)
  }

  /**
   * The node has answered one more health check. Waits are counted in these beats rather than in
   * milliseconds, so they stretch when the machine is busy.
   */
  beat(): void {
    const due = this.#waits.get(++this.#beats) ?? []
    this.#waits.delete(this.#beats)
    for (const wait of due) wait.abort()
  }

  #after(beats: number): AbortSignal {
    const [wait, end] = [new AbortController(), this.#beats + beats]
    this.#waits.set(end, [...(this.#waits.get(end) ?? []), wait])
    return wait.signal
  }

  /** The last messages of each protocol, in the order in which they were sent. */
  lastMessages(): string[] {
    return [...this.#journal]
      .flatMap(([protocol, entries]) => entries.map((entry) => ({ protocol, ...entry })))
      .sort((a, b) => a.number - b.number)
      .map(({ number, protocol, message }) => `${number} ${protocol}: ${shown(message)}`)
  }

  #record(protocol: string, message: unknown): void {
    count(this.sent, protocol)
    const earlier = this.#journal.get(protocol) ?? []
    this.#journal.set(protocol, [
      ...earlier.slice(1 - REMEMBERED),
      { number: ++this.#messages, message }
    ])
  }
}

function count(counts: Map<string, number>, name: string): number {
  const sum = (counts.get(name) ?? 0) + 1
  counts.set(name, sum)
  return sum
}

function shown(message: unknown): string {
  const value = message instanceof Uint8Array ? Buffer.from(message).toString('latin1') : message
  const options = {
    depth: 6,
    breakLength: Number.POSITIVE_INFINITY,
    compact: true,
    maxArrayLength: 8
  }
  return inspect(value, options).slice(0, SHOWN_CHARACTERS)
}

// The two greetings with which a swarm's socket begins, and the proof in each that its sender knows
// the topic's name. dialler.ts sends them, and swarms.ts reads the first on each incoming channel.
//
//     dialler ── { topic, proof, … } ──► acceptor     without a valid proof, the channel is aborted
//                                                     and nothing is answered
//     dialler ◄── { topic, proof, … } ── acceptor     a first socket is refused by an abort too
//
// The name itself is never sent. `Secret` derives unrelated hashes from it: those that are
// announced, and the keys. A proof is an HMAC of the sender's role and of both nodes' ids, which
// the connection has authenticated. So neither its receiver nor anybody else can reuse it, and it
// needs no nonce.
import { createHmac, timingSafeEqual } from 'node:crypto'
import { type After, FRAME, type Wire } from './wire.ts'

export type Role = 'dialler' | 'acceptor'

export interface Greeting {
  /** Differs each time that the node joins. */
  readonly session: number
  /** Orders the greetings of one session. */
  readonly count: number
  readonly topic: string
  readonly proof: string
  /** Whether the sender takes part in the ring of peers that keeps a swarm connected (peers.ts). */
  readonly isOnRing: boolean
  /**
   * Set if the channel is to carry an existing socket (moves.ts). It names that socket by the
   * `count` of the greeting with which the dialler has opened it.
   */
  readonly moves?: number
  /** With `moves`: the socket's channel is silent, so both ends send again what may be lost. */
  readonly resumes?: boolean
  /** Asks for a socket beside the first. */
  readonly isFurther?: boolean
  /** Why an answer refuses a further socket, or a resumption. */
  readonly refusal?: string
  /**
   * Absent if the sender runs a release that knows none of `resumes`, `isFurther` and `refusal`.
   */
  readonly version?: number
}

export const VERSION = 2

/** How long to wait for a greeting: as long as a stream survives a silent peer. */
const GREETING_MS = 20_000

/** The hashes and keys that are derived from a topic's name. */
export class Secret {
  /** What the node announces and searches. */
  readonly topic: string
  /**
   * The info-hash that the node announces in Mainline, and the key of the packets that it sends to
   * the addresses there.
   */
  readonly mainline: { readonly infoHash: Buffer; readonly key: Buffer }
  readonly #key: Buffer

  constructor(name: string | Uint8Array) {
    this.topic = hmac('halley swarm topic', name).toString('hex')
    this.#key = hmac('halley swarm key', name)
    this.mainline = {
      infoHash: hmac('halley swarm info-hash', name).subarray(0, 20),
      key: hmac('halley swarm knocks', name)
    }
  }

  prove(role: Role, from: string, to: string): string {
    return hmac(this.#key, JSON.stringify([role, from, to])).toString('hex')
  }

  isProved({ proof }: Greeting, role: Role, from: string, to: string): boolean {
    const [given, expected] = [Buffer.from(proof), Buffer.from(this.prove(role, from, to))]
    return given.length === expected.length && timingSafeEqual(given, expected)
  }
}

function hmac(key: string | Buffer, text: string | Uint8Array): Buffer {
  return createHmac('sha256', key).update(text).digest()
}

export function sendGreeting(wire: Wire, greeting: Greeting): void {
  wire.send(FRAME.greeting, Buffer.from(JSON.stringify(greeting)))
}

/** Undefined if the peer sends anything else, or nothing in time. */
export async function readGreeting(wire: Wire, after: After): Promise<Greeting | undefined> {
  const cancel = after(GREETING_MS, () => wire.abort())
  const frame = await wire.next()
  cancel()
  if (frame?.type !== FRAME.greeting) return undefined
  try {
    const greeting = JSON.parse(Buffer.concat(frame.pieces).toString())
    return typeof greeting.proof === 'string' ? greeting : undefined
  } catch {
    return undefined
  }
}

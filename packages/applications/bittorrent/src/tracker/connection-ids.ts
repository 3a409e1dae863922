// Makes and checks the connection ids of the UDP tracker (BEP 15). A client first asks for an id,
// and has to send it with each request. That proves that it receives packets at its address.
//
// An id consists of the time when it was made, and a hash of that time, the address and a secret.
// So no list of ids is needed, and the age of an id shows how long the client took. The port is not
// hashed, because a router may give each packet of a client another port. All gateways share and
// store the same secret, so an id outlasts a restart or a failover.
import { hash } from 'node:crypto'
import type { Endpoint } from '@halley/mainline'
import { CONNECTION_MS } from './limits.ts'

const CONNECTION_ID_BYTES = 8

/** Unit of the times in ids. A time has 24 bits, and so repeats after 18 hours. */
const UNIT_MS = 4
const TIME_BYTES = 3
const ROUND = 2 ** 24
/** How far the clock of the gateway that made an id may be ahead. */
const AHEAD_UNITS = 60_000 / UNIT_MS

export class ConnectionIds {
  readonly #secrets: () => readonly string[]

  /** @param secrets the first makes ids, and all are accepted */
  constructor(secrets: () => readonly string[]) {
    this.#secrets = secrets
  }

  /** @param now milliseconds since 1970 @returns 8 bytes */
  make(to: Endpoint, now: number): Buffer {
    const units = Math.floor(now / UNIT_MS)
    const id = Buffer.alloc(CONNECTION_ID_BYTES)
    id.writeUIntBE(units % ROUND, 0, TIME_BYTES)
    id.write(digestOf(this.#secrets()[0] as string, units, to), TIME_BYTES, 'latin1')
    return id
  }

  /**
   * @param id its first 8 bytes count
   * @returns its age in milliseconds; undefined if it was not made for this address, or is too old
   */
  age(id: Buffer, from: Endpoint, now: number): number | undefined {
    // The id has only the low bits of its time. The whole time is the latest possible one that ends
    // in those bits.
    const latest = Math.floor(now / UNIT_MS) + AHEAD_UNITS
    const units = latest - ((latest - id.readUIntBE(0, TIME_BYTES) + ROUND) % ROUND)
    const age = Math.max(0, latest - AHEAD_UNITS - units) * UNIT_MS
    if (age > CONNECTION_MS) return undefined
    for (const secret of this.#secrets()) {
      const digest = digestOf(secret, units, from)
      // The comparison takes the same time wherever the bytes differ.
      let difference = 0
      for (let at = TIME_BYTES; at < CONNECTION_ID_BYTES; at++)
        difference |= id[at]! ^ digest.charCodeAt(at - TIME_BYTES)
      if (difference === 0) return age
    }
    return undefined
  }
}

/**
 * An id has 40 bits of this hash, so a forger needs 10^12 packets for one announcement. It is a
 * string, which is faster to make than a buffer.
 */
function digestOf(secret: string, units: number, { ip }: Endpoint): string {
  return hash('sha256', `${secret} ${units} ${ip}`, 'binary')
}

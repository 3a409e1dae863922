// Makes and checks the connection ids of the UDP tracker (BEP 15). A client first asks for an id, and has to send it with each request.
// That proves that it receives packets at its address.
//
// An id is the time when it was made, and a hash of that time, the address and a secret. So no list of ids is needed, and the age of an id
// shows how long the client took. The port is not hashed, because a router may give each packet of a client another port.
import { hash, timingSafeEqual } from 'node:crypto'
import { type Endpoint, ipBytes } from '../addresses.ts'
import { CONNECTION_MS } from './limits.ts'

export const CONNECTION_ID_BYTES = 8

/** Unit of the times in ids. A time has 16 bits, and so repeats after four minutes, which is twice the lifetime of an id. */
const UNIT_MS = 4
const ROUND = 65_536
const SECRET_BYTES = 16
/** Bytes of the hash in an id. An attacker would have to guess one of 2^48 within two minutes. */
const HASH_BYTES = 6

export class ConnectionIds {
  readonly #secret: Uint8Array
  /** Buffer for the input of the hash: the secret, the time and the address. */
  readonly #buffer = Buffer.alloc(SECRET_BYTES + 6 + 16)

  /** @param secret 16 random bytes */
  constructor(secret: Uint8Array) {
    this.#secret = secret
  }

  /** @returns 8 bytes */
  make(to: Endpoint, now: number): Buffer {
    return this.#id(to, Math.floor(now / UNIT_MS))
  }

  /** @returns the age of the id in milliseconds; undefined if it was not made for this address, or is older than two minutes */
  age(id: Uint8Array, from: Endpoint, now: number): number | undefined {
    const units = Math.floor(now / UNIT_MS)
    const ago = (units - (id[0]! * 256 + id[1]!) + ROUND * ROUND) % ROUND
    if (ago * UNIT_MS > CONNECTION_MS || ago > units) return undefined
    return timingSafeEqual(this.#id(from, units - ago), id) ? ago * UNIT_MS : undefined
  }

  #id({ ip }: Endpoint, units: number): Buffer {
    const room = this.#buffer
    room.set(this.#secret)
    room.writeUIntBE(units, SECRET_BYTES, 6)
    const address = ipBytes(ip)
    room.set(address, SECRET_BYTES + 6)
    const id = Buffer.alloc(CONNECTION_ID_BYTES)
    id.writeUInt16BE(units % ROUND)
    id.set(
      hash('sha256', room.subarray(0, SECRET_BYTES + 6 + address.length), 'buffer').subarray(0, HASH_BYTES),
      2
    )
    return id
  }
}

// Limits connections that have not shown a token yet, at a gateway that requires one: each gets a few seconds and a few kilobytes, for
// the TLS handshake and the headers together.
//
// The token of a get comes after its URL, which may hold a payload of 64 KiB. So strangers share a small reserve for what exceeds their
// allowance. Node.js parses handshakes and headers without telling how much it holds, so the sockets are polled while there are strangers.

import type { Socket } from 'node:net'
import { Quota, type Source } from '@halley/model'
import { GATEWAY_LIMITS } from './limits.ts'

/** The part of a connection that these limits look at. */
export interface Stranger {
  /** The socket below TLS. */
  readonly tcp: Socket
  source: Source
  /** Requests in flight. */
  requests: number
  /** The rest of its request is read and discarded (early-answers.ts). */
  isDraining?: boolean
  /** Tells the client that its time to show a token is over, and closes the connection. Absent: it cannot be told. */
  dismiss?: () => void
}

export class Strangers<Connection extends Stranger> {
  /** For how long each has been polled. A pause of this process does not count against a client whose token has arrived meanwhile. */
  readonly #waitedMs = new Map<Connection, number>()
  readonly #drop: (connection: Connection, why: string) => void
  #polling: NodeJS.Timeout | undefined

  constructor(drop: (connection: Connection, why: string) => void) {
    this.#drop = drop
  }

  add(connection: Connection): void {
    this.#waitedMs.set(connection, 0)
    this.#polling ??= setInterval(() => this.#poll(), GATEWAY_LIMITS.strangerPollMs).unref()
  }

  has(connection: Connection): boolean {
    return this.#waitedMs.has(connection)
  }

  delete(connection: Connection): void {
    if (!this.#waitedMs.delete(connection) || this.#waitedMs.size > 0) return
    clearInterval(this.#polling)
    this.#polling = undefined
  }

  #poll(): void {
    const { strangerMs, strangerPollMs, strangerBytes, strangersReserveBytes, requestMs } = GATEWAY_LIMITS
    const reserve = new Quota(strangersReserveBytes)
    for (const [connection, before] of this.#waitedMs) {
      const waitedMs = before + strangerPollMs
      this.#waitedMs.set(connection, waitedMs)
      const { source, tcp, isDraining, requests, dismiss } = connection
      // The console needs no token, and takes a while on a slow line.
      const isDownloading = requests > 0 && !isDraining
      const excess = isDraining ? 0 : tcp.bytesRead - strangerBytes
      if (waitedMs >= (isDownloading ? requestMs : strangerMs)) {
        if (dismiss !== undefined) dismiss()
        // Browsers open connections in advance, so a silent one is no incident.
        else if (tcp.bytesRead === 0) tcp.destroy()
        else this.#drop(connection, 'it showed no token in time')
      } else if (excess > 0) {
        if (reserve.admits(source)) reserve.add(source, excess)
        else this.#drop(connection, 'it sent too much before its token')
      }
    }
  }
}

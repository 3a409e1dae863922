// Limits unauthenticated connections ("strangers"): those that have not yet presented a token to a
// gateway that requires one. Each gets a few seconds and a few kilobytes for the TLS handshake and
// the headers together.
//
// In a get, the token's header comes after the URL, which may hold a payload of 64 KiB. So
// strangers share a small reserve of bytes beyond their allowance. Node.js does not report reads
// during a TLS handshake, so the sockets of strangers are also polled.
import type { Socket } from 'node:net'
import { Quota, type Source } from '@halley/model'
import { GATEWAY_LIMITS } from '../limits.ts'

/** The part of a connection that these limits look at. */
export interface Stranger {
  /** The TCP socket, even if TLS runs over it. */
  readonly tcp: Socket
  source: Source
  /** Requests in flight. */
  requests: number
  /** True while the rest of its request is being discarded (early-answers.ts). */
  isDraining?: boolean
  /**
   * Tells the client that its time to present a token is up, and closes the connection. Absent if
   * the client cannot be told.
   */
  dismiss?: () => void
}

interface Account {
  /**
   * How long the connection has been without a token. It is counted in polls, so that a pause of
   * this process is not held against a client whose token arrived meanwhile.
   */
  waitedMs: number
  /** Total bytes that the connection may send without using the reserve. */
  readonly allowance: number
  /** Bytes taken from the reserve, which are charged to `source`. */
  reserved: number
  readonly source: Source
}

export class Strangers<Connection extends Stranger> {
  readonly #accounts = new Map<Connection, Account>()
  readonly #reserve = new Quota(GATEWAY_LIMITS.strangersReserveBytes)
  readonly #drop: (connection: Connection, why: string) => void
  #polling: NodeJS.Timeout | undefined

  constructor(drop: (connection: Connection, why: string) => void) {
    this.#drop = drop
  }

  add(connection: Connection): void {
    const allowance = connection.tcp.bytesRead + GATEWAY_LIMITS.strangerBytes
    this.#accounts.set(connection, {
      waitedMs: 0,
      allowance,
      reserved: 0,
      source: connection.source
    })
    this.#polling ??= setInterval(() => this.#poll(), GATEWAY_LIMITS.strangerPollMs).unref()
  }

  /**
   * Measures the connection after each read. Call this after the HTTP server has taken the socket,
   * so that a token is seen first.
   */
  listen(connection: Connection, socket: Socket): void {
    const measure = () =>
      this.has(connection) ? this.#measure(connection) : socket.off('data', measure)
    if (this.has(connection)) socket.on('data', measure)
  }

  has(connection: Connection): boolean {
    return this.#accounts.has(connection)
  }

  delete(connection: Connection): void {
    const account = this.#accounts.get(connection)
    if (account === undefined) return
    this.#accounts.delete(connection)
    this.#reserve.add(account.source, -account.reserved)
    if (this.#accounts.size > 0) return
    clearInterval(this.#polling)
    this.#polling = undefined
  }

  #measure(connection: Connection): void {
    const account = this.#accounts.get(connection) as Account
    const more = connection.tcp.bytesRead - account.allowance - account.reserved
    // A refused body is discarded, so it needs no reserve. A client with a wrong token gets its
    // answer even after the largest valid body.
    if (more <= (connection.isDraining ? GATEWAY_LIMITS.bodyBytes : 0)) return
    if (!connection.isDraining && this.#reserve.admits(account.source)) {
      this.#reserve.add(account.source, more)
      account.reserved += more
    } else this.#drop(connection, 'it sent too much before its token')
  }

  #poll(): void {
    const { strangerMs, strangerPollMs, requestMs } = GATEWAY_LIMITS
    for (const [connection, account] of this.#accounts) {
      const { tcp, isDraining, requests, dismiss } = connection
      // A connection that is receiving an answer gets more time. The console's files need no token,
      // and take a while on a slow link.
      const isDownloading = requests > 0 && !isDraining
      account.waitedMs += strangerPollMs
      if (account.waitedMs < (isDownloading ? requestMs : strangerMs)) this.#measure(connection)
      else if (dismiss !== undefined) dismiss()
      // Browsers open connections in advance, so a silent one is not an incident.
      else if (tcp.bytesRead === 0) tcp.destroy()
      else this.#drop(connection, 'it showed no token in time')
    }
  }
}

// A table of UDP sessions, like a NAT's, for ports.ts and datagrams.ts. A session is the exchange
// of datagrams with one program, and ends when idle.

/** A session's idle timeout. */
const SILENCE_MS = 300_000
const SESSIONS = 1_000
/** Bytes of a datagram, or of a body. */
export const LARGEST = 16_000
/** Bytes of a session's id. On a link, the id comes before the datagram. */
export const ID_BYTES = 12

export interface Session {
  readonly give: (data: Uint8Array) => void
  readonly end: () => void
}

interface Kept extends Session {
  readonly timer: NodeJS.Timeout
  isAnswered?: boolean
}

export class Sessions {
  /** The sessions, with the least recently used first. */
  readonly #all = new Map<string, Kept>()
  #isReported = false

  has(key: string): boolean {
    return this.#all.has(key)
  }

  /** Gives a datagram to a session, which `begin` makes if it is new. */
  give(key: string, data: Uint8Array, begin: () => Session): void {
    if (!this.#all.has(key)) {
      if (this.#all.size >= SESSIONS && !this.#makeRoom()) return
      this.#all.set(key, { ...begin(), timer: setTimeout(() => this.end(key), SILENCE_MS).unref() })
    }
    this.#use(key)?.give(data)
  }

  answered(key: string): void {
    const session = this.#use(key)
    if (session !== undefined) session.isAnswered = true
  }

  end(key: string): void {
    const session = this.#all.get(key)
    this.#all.delete(key)
    clearTimeout(session?.timer)
    session?.end()
  }

  endAll(prefix: string): void {
    for (const key of this.#all.keys()) if (key.startsWith(prefix)) this.end(key)
  }

  #use(key: string): Kept | undefined {
    const session = this.#all.get(key)
    if (this.#all.delete(key)) this.#all.set(key, session!)
    session?.timer.refresh()
    return session
  }

  /**
   * Evicts the least recently used session that was answered, such as a DNS query, and returns
   * whether there was one. Unanswered sessions stay: a datagram in a forwarding loop begins one at
   * each lap, so they fill the table, which ends the loop.
   */
  #makeRoom(): boolean {
    const [key] = this.#all.entries().find(([, { isAnswered }]) => isAnswered) ?? []
    if (key !== undefined) this.end(key)
    else if (!this.#isReported)
      console.error(`datagrams are dropped: ${SESSIONS} sessions wait for an answer`)
    this.#isReported = key === undefined
    return key !== undefined
  }
}

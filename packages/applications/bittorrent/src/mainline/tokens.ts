// Issues and verifies the write tokens of the Mainline DHT (BEP 5). A client gets a token with the
// answer to get_peers, and has to send it with an announcement. That proves that it receives
// packets at its address. A token is a hash of the address and a changing secret, so no list of
// tokens is needed.
import { createHash, timingSafeEqual } from 'node:crypto'
import { TOKEN_SECRET_MS } from './limits.ts'

/**
 * Tokens are short, so that an answer with one peer is not longer than its query. An attacker with
 * a forged address cannot guess one, because the rate limit of announcements also limits the
 * guesses (answers.ts).
 */
const TOKEN_BYTES = 4

export class Tokens {
  readonly #draw: () => Uint8Array
  #secret: Uint8Array
  #previousSecret: Uint8Array
  #rotatedAt: number
  /**
   * Cache of the tokens by address, because hashing is the most expensive part of an answer. It is
   * emptied when the secret changes.
   */
  readonly #cache = new Map<string, Buffer>()

  /** @param draw returns 16 random bytes */
  constructor(now: number, draw: () => Uint8Array) {
    this.#draw = draw
    this.#secret = draw()
    this.#previousSecret = draw()
    this.#rotatedAt = now
  }

  of(ip: string, now: number): Buffer {
    this.#rotateSecret(now)
    const made = this.#cache.get(ip)
    if (made !== undefined) return made
    const token = hash(this.#secret, ip)
    if (this.#cache.size >= MAX_TOKENS) this.#cache.clear()
    this.#cache.set(ip, token)
    return token
  }

  /** Whether the token was made for this address within the last five to ten minutes. */
  holds(token: unknown, ip: string, now: number): boolean {
    if (!(token instanceof Uint8Array) || token.length !== TOKEN_BYTES) return false
    return (
      timingSafeEqual(token, this.of(ip, now)) ||
      timingSafeEqual(token, hash(this.#previousSecret, ip))
    )
  }

  #rotateSecret(now: number): void {
    if (now - this.#rotatedAt < TOKEN_SECRET_MS) return
    // After a long idle time, the previous secret has expired too.
    this.#previousSecret = now - this.#rotatedAt < 2 * TOKEN_SECRET_MS ? this.#secret : this.#draw()
    this.#secret = this.#draw()
    this.#rotatedAt = now
    this.#cache.clear()
  }
}

const MAX_TOKENS = 10_000

function hash(secret: Uint8Array, ip: string): Buffer {
  return createHash('sha256').update(secret).update(ip).digest().subarray(0, TOKEN_BYTES)
}

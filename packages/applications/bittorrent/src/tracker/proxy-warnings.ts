// Warns the operator that a proxy hides the addresses of the tracker's clients (proxies.ts). The
// warning appears in the log and in the node's health.
//
// Any client can pose as a proxy, and so cause a warning. Therefore there is only one warning at a
// time, it quotes no header, and it makes no health check fail. It ends soon after its cause, and
// the log gets a line every five minutes at most.
import { steadyMs } from '@halley/clock'
import { throttled } from '../counts.ts'

export interface Warning {
  readonly kind: string
  readonly message: string
  readonly remedy: string
}

/** A warning ends after this time, unless its cause is repeated. */
const LASTS_MS = 5 * 60_000
/**
 * A warning also ends after this many requests without its cause. A proxy that matters sends more
 * than one request in this many, and a stranger who wants to keep the warning up has to do so too.
 */
const LASTS_REQUESTS = 100

export class ProxyWarnings {
  readonly #now: () => number
  readonly #log: (line: string) => void
  #latest: { readonly warning: Warning; readonly at: number } | undefined
  #servedSince = 0

  constructor(onNotice: (line: string) => void = () => {}, now = steadyMs) {
    this.#now = now
    this.#log = throttled(onNotice, now, LASTS_MS)
  }

  get current(): Warning[] {
    if (this.#latest === undefined || this.#servedSince >= LASTS_REQUESTS) return []
    return this.#now() - this.#latest.at < LASTS_MS ? [this.#latest.warning] : []
  }

  unlisted(ip: string): void {
    this.#warn(
      `the tracker refuses requests that ${ip} has forwarded, because --tracker-proxy does not list it`,
      `If ${ip} is your proxy, add --tracker-proxy ${ip}. Do not list a stranger, who could then announce any address`
    )
  }

  doubtful(ip: string): void {
    this.#warn(
      `the tracker offers a peer at ${ip}, which forwards for another address, but is no --tracker-proxy`,
      `If ${ip} is your proxy or CDN, add --tracker-proxy ${ip}. A client's own proxy needs nothing`
    )
  }

  silent(ip: string): void {
    this.#warn(
      `the tracker refuses requests from the --tracker-proxy ${ip}, because they name no client`,
      'Make the proxy add the address of its client to X-Forwarded-For'
    )
  }

  crowded(ip: string): void {
    this.#warn(
      `the tracker offers many peers at ${ip}, which may be a proxy that hides their addresses`,
      `If ${ip} is a proxy, make it set X-Forwarded-For, and list it with --tracker-proxy`
    )
  }

  /** Counts a request whose client is known. */
  served(): void {
    this.#servedSince++
  }

  #warn(message: string, remedy: string): void {
    this.#latest = { warning: { kind: 'tracker-proxy', message, remedy }, at: this.#now() }
    this.#servedSince = 0
    this.#log(`${message}. ${remedy}`)
  }
}

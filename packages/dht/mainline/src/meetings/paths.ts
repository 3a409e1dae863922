// The UDP paths to the peers of one topic. A path is an address from which a peer has echoed this
// node's cookie (packets.ts), so packets pass in both directions. A path that falls quiet gets
// knocks, small packets that keep the NATs on it open, so that either end can connect at any time.
// rendezvous.ts finds the addresses, and connections.ts uses the paths.
import { createHmac, randomBytes } from 'node:crypto'
import { type Endpoint, showEndpoint } from '../addresses.ts'
import type { Clock } from '../client/clock.ts'
import { COOKIE_BYTES, type Packet, seal, unseal } from './packets.ts'

export interface Path extends Endpoint {
  /** The id of the peer's node. */
  readonly id: string
  /** Whether the peer accepts dials. */
  readonly accepts: boolean
  /** When it began to work, or began again. */
  readonly since: number
  readonly heardAt: number
  /** The peer's last cookie, which packets to it echo. */
  readonly echo: number
  knockedAt: number
  /** The connections that have failed on it. */
  failures: number
}

export interface PathsOptions {
  readonly self: string
  readonly accepts: boolean
  readonly key: Uint8Array
  readonly clock: Clock
  send(packet: Uint8Array, to: Endpoint): void
  /** A path has begun to work. */
  onPath(path: Path): void
  /** Gets `open` and `opened` from a path that works. */
  onStream(packet: Packet, path: Path): void
}

/**
 * A path gets knocks after it has been quiet for this long, because a NAT may drop an idle mapping
 * after half a minute.
 */
const QUIET_MS = 15_000
/** A path that has been quiet for this long no longer counts as working. */
const LOST_MS = 35_000
/**
 * A quiet path is kept while Mainline lists its address, because the peer may be asleep, but no
 * longer than this.
 */
const FORGET_MS = 2 * 60 * 60_000
/** The pause between the knocks on a quiet path: `soon` for its first two minutes. */
const PAUSE_MS = { soon: 5_000, later: 20_000 }
const SOON_MS = 120_000
const PATHS = 256

export class Paths {
  readonly #options: PathsOptions
  /**
   * The key from which cookies are derived. They need no table, so a knock from a forged address
   * takes no memory.
   */
  readonly #secret = randomBytes(32)
  /** By address. The one that was heard last comes last. */
  readonly #paths = new Map<string, Path>()

  constructor(options: PathsOptions) {
    this.#options = options
  }

  /** The paths that work, the most recently heard first. */
  get working(): Path[] {
    const now = this.#options.clock.now()
    return [...this.#paths.values()].filter(({ heardAt }) => now - heardAt < LOST_MS).reverse()
  }

  /** Whether a peer has ever answered there. */
  has(endpoint: Endpoint): boolean {
    return this.#paths.has(showEndpoint(endpoint))
  }

  /** The best path to a peer: the working one with the fewest failures, or else a lost one. */
  to(id: string): Path | undefined {
    const all = [...this.working, ...this.#paths.values()].filter((path) => path.id === id)
    const working = all.filter(({ heardAt }) => this.#options.clock.now() - heardAt < LOST_MS)
    return working.sort((a, b) => a.failures - b.failures)[0] ?? all.at(-1)
  }

  send(
    kind: Packet['kind'],
    to: Endpoint & { readonly echo?: number },
    streams?: Pick<Packet, 'stream' | 'peerStream'>
  ): void {
    const { self: id, accepts, key, send } = this.#options
    const cookies = { cookie: this.#cookieFor(to), echo: to.echo ?? 0 }
    send(seal({ kind, id, accepts, ...cookies, stream: 0, peerStream: 0, ...streams }, key), to)
  }

  /** Returns false if these bytes are no packet of this topic. */
  receive(bytes: Uint8Array, from: Endpoint): boolean {
    const packet = unseal(bytes, this.#options.key)
    if (packet === undefined) return false
    if (packet.id !== this.#options.self) this.#handle(packet, from)
    return true
  }

  #handle(packet: Packet, from: Endpoint): void {
    const { kind, id, accepts, cookie: echo } = packet
    if (kind === 'knock') this.send('answer', { ...from, echo })
    // Any knock is answered, but only a packet that echoes this node's cookie proves a path.
    if (packet.echo !== this.#cookieFor(from)) return
    const [name, now] = [showEndpoint(from), this.#options.clock.now()]
    const before = this.#paths.get(name)
    this.#paths.delete(name)
    if (kind === 'bye') return
    // The path is new unless it has been working, with the same peer at its end.
    const known = before?.id === id && now - before.heardAt < LOST_MS ? before : undefined
    const path = Object.assign(known ?? { ...from, id, since: now, failures: 0 }, {
      accepts,
      echo,
      heardAt: now,
      knockedAt: now
    })
    this.#paths.set(name, path)
    const [oldest = name] = this.#paths.keys()
    if (this.#paths.size > PATHS) this.#paths.delete(oldest)
    // The path now works for this node, but the peer has yet to get an echo of its own cookie. A
    // knock gives it one.
    if (known === undefined && kind === 'answer') this.send('knock', path)
    if (kind === 'open' || kind === 'opened') this.#options.onStream(packet, path)
    if (known === undefined) this.#options.onPath(path)
  }

  /**
   * Knocks on the paths that are quiet, and forgets those that have been quiet for too long.
   * @param isUrgent knocks on all paths at once. This node has a new address, so its NAT is closed
   *   to all peers
   */
  knockAtQuiet(isListed: (path: Path) => boolean, isUrgent = false): void {
    const now = this.#options.clock.now()
    for (const [name, path] of this.#paths) {
      const quietMs = now - path.heardAt
      if (quietMs > (isListed(path) ? FORGET_MS : SOON_MS)) this.#paths.delete(name)
      const pauseMs = PAUSE_MS[quietMs < SOON_MS ? 'soon' : 'later']
      if (!isUrgent && (quietMs < QUIET_MS || now - path.knockedAt < pauseMs)) continue
      path.knockedAt = now
      this.send('knock', path)
    }
  }

  #cookieFor(endpoint: Endpoint): number {
    return createHmac('sha256', this.#secret)
      .update(showEndpoint(endpoint))
      .digest()
      .readUIntBE(0, COOKIE_BYTES)
  }
}

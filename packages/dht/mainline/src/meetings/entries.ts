// The addresses that Mainline lists for a topic, and when to knock at them.
//
// A knock opens this node's NAT to that address for half a minute or more, so two peers meet if
// they knock within that time. An entry may be dead or forged, so its pauses double. They end on
// multiples of the wall clock, so that two peers with old entries for each other still knock
// together.
import { type Endpoint, showEndpoint } from '../addresses.ts'
import type { Clock } from '../client/clock.ts'

interface Entry extends Endpoint {
  since: number
  listedAt: number
  /** By the wall clock. */
  knockedAt: number | undefined
  /** The node that lists it, unless several do. */
  onlyAt: string | undefined
}

const ENTRIES = 256
const UNLISTED_MS = 10 * 60_000
const SHORTEST_PAUSE_MS = 1_000
/** No NAT chooses a lower port, but servers that would answer a forged entry listen there. */
const LOWEST_PORT = 1_024
/**
 * A symmetric NAT shows each node another port. A program that restarts leaves its ports at all of
 * them.
 */
const LONE_PORTS = 3

export class Entries {
  readonly #clock: Clock
  readonly #entries = new Map<string, Entry>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  readonly has = (endpoint: Endpoint): boolean => this.#entries.has(showEndpoint(endpoint))

  listed(peers: readonly Endpoint[], keeper: Endpoint): void {
    const [now, at] = [this.#clock.now(), showEndpoint(keeper)]
    for (const [name, { listedAt }] of this.#entries)
      if (now - listedAt > UNLISTED_MS) this.#entries.delete(name)
    for (const peer of peers) {
      const known = this.#entries.get(showEndpoint(peer))
      if (known !== undefined)
        Object.assign(known, { listedAt: now, onlyAt: known.onlyAt === at ? at : undefined })
      else if (peer.port >= LOWEST_PORT && this.#entries.size < ENTRIES)
        this.#entries.set(showEndpoint(peer), {
          ...peer,
          since: now,
          listedAt: now,
          knockedAt: undefined,
          onlyAt: at
        })
    }
  }

  /** This node has a new address, so its NAT is closed to all. */
  renew(): void {
    for (const entry of this.#entries.values())
      Object.assign(entry, { since: this.#clock.now(), knockedAt: undefined })
  }

  /**
   * Offers the entries that are due, those that have waited longest first.
   * @param knock returns false if it has to wait
   */
  knockAtDue(knock: (entry: Endpoint) => boolean): void {
    const [now, wall] = [this.#clock.now(), this.#clock.wall()]
    const isDue = ({ since, knockedAt }: Entry): boolean => {
      const pauseMs =
        SHORTEST_PAUSE_MS *
        2 ** Math.floor(Math.log2(Math.max(1, (now - since) / SHORTEST_PAUSE_MS)))
      return (
        knockedAt === undefined || Math.floor(wall / pauseMs) !== Math.floor(knockedAt / pauseMs)
      )
    }
    const due = [...this.#entries.values()].filter(isDue)
    due.sort((a, b) => (a.knockedAt ?? 0) - (b.knockedAt ?? 0))
    for (const entry of due) if (knock(entry)) entry.knockedAt = wall
  }

  /** Those that have been listed for so long. */
  olderThan(ms: number): Entry[] {
    return [...this.#entries.values()].filter(({ since }) => this.#clock.now() - since >= ms)
  }
}

/** Whether these entries show a peer behind a symmetric NAT. */
export function showSymmetricNat(entries: readonly Entry[]): boolean {
  const lone = entries.filter(({ onlyAt }) => onlyAt !== undefined)
  const byAddress = Map.groupBy(lone, ({ ip }) => ip)
  return byAddress
    .values()
    .some((ports) => new Set(ports.map(({ onlyAt }) => onlyAt)).size >= LONE_PORTS)
}

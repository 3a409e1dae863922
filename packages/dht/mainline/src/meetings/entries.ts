// The addresses that the Mainline DHT lists for a topic, called entries, and the schedule for
// knocking at them. rendezvous.ts sends the knocks.
//
// A knock is a UDP packet to a possible peer (packets.ts). It opens this node's NAT to that address
// for half a minute or more, so two peers meet if both knock within that time. An entry may be dead
// or forged, so the pause between its knocks doubles as it ages. A pause ends when the wall clock
// reaches a multiple of its length. So two peers that have old entries for each other still knock
// at the same time.
import { type Endpoint, showEndpoint } from '../addresses.ts'
import type { Clock } from '../client/clock.ts'

interface Entry extends Endpoint {
  /** When it was first listed, or when this node's own address last changed. */
  since: number
  /** When it was last listed. */
  listedAt: number
  /** When it was last knocked at, by the wall clock. */
  knockedAt: number | undefined
  /** The one DHT node that has listed it; undefined if several have. */
  onlyAt: string | undefined
}

const ENTRIES = 256
/** An entry is dropped when no node has listed it for this long. */
const UNLISTED_MS = 10 * 60_000
const SHORTEST_PAUSE_MS = 1_000
/**
 * Entries with a lower port are ignored. No NAT chooses such a port, and a forged entry could
 * direct knocks at a server there.
 */
const LOWEST_PORT = 1_024
/**
 * An address shows a symmetric NAT if this many DHT nodes each list a port of it that no other node
 * lists. Such a NAT shows each node another port. A program that restarts also leaves several
 * ports, but all nodes list the same ones.
 */
const LONE_PORTS = 3

export class Entries {
  readonly #clock: Clock
  readonly #entries = new Map<string, Entry>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  readonly has = (endpoint: Endpoint): boolean => this.#entries.has(showEndpoint(endpoint))

  /** Records the peers that one DHT node, a keeper, has listed. */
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

  /**
   * Makes all entries due again. Call it when this node has a new address, because its NAT is then
   * closed to all peers.
   */
  renew(): void {
    for (const entry of this.#entries.values())
      Object.assign(entry, { since: this.#clock.now(), knockedAt: undefined })
  }

  /**
   * Calls `knock` for the entries that are due, beginning with those that have waited longest.
   * @param knock returns false if it has to wait
   */
  knockAtDue(knock: (entry: Endpoint) => boolean): void {
    const [now, wall] = [this.#clock.now(), this.#clock.wall()]
    // The pause is the entry's age, rounded down to 1, 2, 4, … seconds. The entry is due if the
    // wall clock has passed a multiple of that since the last knock.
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

  /** The entries that were first listed at least `ms` ago. */
  olderThan(ms: number): Entry[] {
    return [...this.#entries.values()].filter(({ since }) => this.#clock.now() - since >= ms)
  }
}

/** Whether these entries show a peer behind a symmetric NAT (see LONE_PORTS). */
export function showSymmetricNat(entries: readonly Entry[]): boolean {
  const lone = entries.filter(({ onlyAt }) => onlyAt !== undefined)
  const byAddress = Map.groupBy(lone, ({ ip }) => ip)
  return byAddress
    .values()
    .some((ports) => new Set(ports.map(({ onlyAt }) => onlyAt)).size >= LONE_PORTS)
}

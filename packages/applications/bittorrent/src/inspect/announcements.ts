// Counts the announcements that this gateway has accepted in the last hour, for the operator's view
// (../admin.ts). They are counted by protocol, by IP version and by the client's program, in
// intervals of ten seconds. The counts are kept only in memory.

import { CountMap } from '@halley/basics'
import { steadyMs, wallMs } from '@halley/clock'
import { familyOf } from '@halley/mainline'

const INTERVAL_MS = 10_000
const INTERVALS = 360

const PROTOCOLS = ['http', 'udp', 'websocket', 'dht'] as const
const IP_VERSIONS = { 4: 'IPv4', 6: 'IPv6' } as const

/** For each name, its count in each interval. */
type Series = Readonly<Record<string, readonly number[]>>

export interface AnnouncementsView {
  readonly intervalMs: number
  /** The start of each interval, in milliseconds since 1970. The last one has not ended. */
  readonly at: readonly number[]
  readonly protocols: Series
  readonly ipVersions: Series
  readonly clients: Series
}

export class Announcements {
  readonly #now: () => number
  readonly #startedAt: number
  /**
   * The counts of each interval, by its number. Protocols, IP versions and programs share one map.
   */
  readonly #intervals = new Map<number, CountMap<string>>()
  readonly #clients = new Set<string>()

  /** @param now milliseconds of the monotonic clock */
  constructor(now = steadyMs) {
    this.#now = now
    this.#startedAt = now()
  }

  /** @param client one of a fixed set of names (clients.ts) */
  add(protocol: (typeof PROTOCOLS)[number], ip: string, client = 'unknown'): void {
    const current = this.#current()
    const counts = this.#intervals.get(current) ?? this.#begin(current)
    counts.add(protocol, 1)
    counts.add(IP_VERSIONS[familyOf(ip)], 1)
    counts.add(client, 1)
    this.#clients.add(client)
  }

  view(): AnnouncementsView {
    const current = this.#current()
    const length = Math.min(current + 1, INTERVALS)
    const numbers = Array.from({ length }, (_, at) => current + 1 - length + at)
    const wallStart = wallMs() - (this.#now() - this.#startedAt)
    const seriesOf = (name: string) =>
      [name, numbers.map((number) => this.#intervals.get(number)?.of(name) ?? 0)] as const
    const clients = [...this.#clients]
      .map(seriesOf)
      .filter(([, counts]) => counts.some((count) => count > 0))
    return {
      intervalMs: INTERVAL_MS,
      at: numbers.map((number) => Math.round(wallStart + number * INTERVAL_MS)),
      protocols: Object.fromEntries(PROTOCOLS.map(seriesOf)),
      ipVersions: Object.fromEntries(Object.values(IP_VERSIONS).map(seriesOf)),
      clients: Object.fromEntries(clients.sort(([, a], [, b]) => sumOf(b) - sumOf(a)))
    }
  }

  #current(): number {
    return Math.floor((this.#now() - this.#startedAt) / INTERVAL_MS)
  }

  #begin(current: number): CountMap<string> {
    for (const number of this.#intervals.keys())
      if (number <= current - INTERVALS) this.#intervals.delete(number)
    return this.#intervals.getOrInsert(current, new CountMap())
  }
}

function sumOf(counts: readonly number[]): number {
  return counts.reduce((sum, count) => sum + count, 0)
}

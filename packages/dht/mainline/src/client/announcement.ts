// Keeps an info-hash announced in the Mainline DHT, in one version of IP. ../bittorrent.ts uses it
// for a program's torrents, and ../meetings/rendezvous.ts for a swarm's topic.
//
// The keepers are the nodes nearest to the info-hash, which store its announcements. The work is
// done in rounds: a lookup finds the keepers, and each keeper that lacks the announcement gets it.
// The pause between rounds starts short and doubles, so a lookup that has missed keepers because of
// packet loss is soon corrected.
//
// With `onPeers`, it also watches the info-hash for new peers: during the pauses it polls one
// keeper after the other. Their answers also show when a NAT has changed this node's public
// address.
import { backoffMs } from '@halley/model/retries'
import { showEndpoint } from '../addresses.ts'
import type { Client, Keeper, OnPeers } from './client.ts'
import { type Clock, sleep } from './clock.ts'

export interface AnnouncementOptions {
  readonly client: Client
  readonly clock: Clock
  readonly infoHash: Uint8Array
  /** Default: the port of the client. */
  readonly port?: number
  /**
   * Called with the peers in each answer. If it is given, the keepers are polled between the
   * rounds.
   */
  readonly onPeers?: OnPeers
  /** Called after each round, with the keepers that have the announcement. */
  onRound(keepers: readonly Keeper[]): void
  readonly signal: AbortSignal
}

const POLL_MS = 2_500
const FIRST_PAUSE_MS = 5_000
const LONGEST_PAUSE_MS = { announced: 5 * 60_000, unreachable: 15_000 }
/** Nodes keep an announcement for at least half an hour. */
const RENEW_MS = 15 * 60_000
/** Polls in a row without an answer, after which the keepers may have gone. */
const SILENT_POLLS = 4

export class Announcement {
  readonly #options: AnnouncementOptions
  /** The keepers that the last round found. The next to be polled comes first. */
  #keepers: Keeper[] = []
  /**
   * By a keeper's address: when it got the announcement, and at which address it then saw this
   * node.
   */
  #stored = new Map<string, { readonly at: number; readonly as: string | undefined }>()

  constructor(options: AnnouncementOptions) {
    this.#options = options
  }

  /** Resolves once the signal has aborted. */
  async run(): Promise<void> {
    const { client, infoHash, onPeers = () => {}, onRound, signal } = this.#options
    for (let rounds = 0; !signal.aborted; rounds++) {
      const found = await client.lookUp(infoHash, onPeers, this.#keepers)
      await Promise.all(found.map((keeper) => this.#store(keeper)))
      if (signal.aborted) return
      // Forget the keepers that are no longer among the nearest. The pauses start short again when
      // Mainline has become reachable, and when a pause has ended early.
      const names = new Set(found.map(showEndpoint))
      this.#stored = new Map(this.#stored.entries().filter(([name]) => names.has(name)))
      if (this.#keepers.length === 0 && found.length > 0) rounds = 0
      this.#keepers = found
      onRound(found.filter((keeper) => this.#stored.has(showEndpoint(keeper))))
      const longestMs = LONGEST_PAUSE_MS[this.#stored.size > 0 ? 'announced' : 'unreachable']
      if (!(await this.#pause(backoffMs(rounds, FIRST_PAUSE_MS, longestMs)))) rounds = 0
    }
  }

  /**
   * Waits until the next round, and polls the keepers meanwhile if there is an `onPeers`. Resolves
   * to false if it ends early, because the keepers are silent or this node's address has changed.
   */
  async #pause(ms: number): Promise<boolean> {
    const { client, clock, infoHash, onPeers, signal } = this.#options
    const endsAt = clock.now() + ms
    let silentPolls = 0
    // The polls keep to a fixed schedule, so the wait for a dead keeper does not delay the next
    // one.
    for (
      let at = clock.now() + POLL_MS;
      onPeers && at < endsAt;
      at = Math.max(at + POLL_MS, clock.now())
    ) {
      await sleep(clock, at - clock.now(), signal)
      const before = this.#keepers.shift()
      if (before === undefined) break
      this.#keepers.push(before)
      const keeper = await client.poll(before, infoHash, onPeers)
      silentPolls = keeper === undefined ? silentPolls + 1 : 0
      if (signal.aborted || silentPolls >= SILENT_POLLS) return false
      if (keeper === undefined) continue
      await this.#store(keeper)
      if (seenAs(keeper) === seenAs(before)) continue
      // This node's address has changed. The next round announces it again to each keeper that sees
      // the change, and to those that do not say what address they see.
      for (const [name, { as }] of this.#stored) if (as === undefined) this.#stored.delete(name)
      return false
    }
    await sleep(clock, endsAt - clock.now(), signal)
    return true
  }

  /** Announces to a keeper, unless it has a recent announcement of this node's present address. */
  async #store(keeper: Keeper): Promise<void> {
    const { client, clock, infoHash, port, signal } = this.#options
    const [name, as] = [showEndpoint(keeper), seenAs(keeper)]
    const stored = this.#stored.get(name)
    if (signal.aborted || (stored && stored.as === as && clock.now() < stored.at + RENEW_MS)) return
    if (await client.announce(keeper, infoHash, port))
      this.#stored.set(name, { at: clock.now(), as })
  }
}

/** The address and port at which a keeper sees this node, if it says so. */
export function seenAs({ sees }: Keeper): string | undefined {
  return sees && showEndpoint(sees)
}

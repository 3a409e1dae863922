// Keeps an info-hash announced at its nearest nodes, in one version of IP.
//
// A round is a lookup, and an announcement at each keeper that lacks one. The pause between rounds
// doubles, so a lookup that loss has led astray is soon corrected. In the pauses, a watcher of the
// hash polls the keepers in turn. Their answers also show when a NAT has changed its address.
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
  /** Makes this a watcher, which gets the peers in each answer. */
  readonly onPeers?: OnPeers
  /** Gets the keepers that have the announcement. */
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
  /** The next to be polled comes first. */
  #keepers: Keeper[] = []
  /** By the keeper's address. */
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
      const names = new Set(found.map(showEndpoint))
      this.#stored = new Map(this.#stored.entries().filter(([name]) => names.has(name)))
      if (this.#keepers.length === 0 && found.length > 0) rounds = 0
      this.#keepers = found
      onRound(found.filter((keeper) => this.#stored.has(showEndpoint(keeper))))
      const longestMs = LONGEST_PAUSE_MS[this.#stored.size > 0 ? 'announced' : 'unreachable']
      if (!(await this.#pause(backoffMs(rounds, FIRST_PAUSE_MS, longestMs)))) rounds = 0
    }
  }

  /** Resolves to false as soon as a round is needed. */
  async #pause(ms: number): Promise<boolean> {
    const { client, clock, infoHash, onPeers, signal } = this.#options
    const endsAt = clock.now() + ms
    let silentPolls = 0
    // A dead keeper does not delay the next poll.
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
      // Some keepers do not say what they see.
      for (const [name, { as }] of this.#stored) if (as === undefined) this.#stored.delete(name)
      return false
    }
    await sleep(clock, endsAt - clock.now(), signal)
    return true
  }

  async #store(keeper: Keeper): Promise<void> {
    const { client, clock, infoHash, port, signal } = this.#options
    const [name, as] = [showEndpoint(keeper), seenAs(keeper)]
    const stored = this.#stored.get(name)
    if (signal.aborted || (stored && stored.as === as && clock.now() < stored.at + RENEW_MS)) return
    if (await client.announce(keeper, infoHash, port))
      this.#stored.set(name, { at: clock.now(), as })
  }
}

export function seenAs({ sees }: Keeper): string | undefined {
  return sees && showEndpoint(sees)
}

// Finds the peers of one topic through the Mainline DHT, and punches holes through the NATs between
// them, on one UDP socket. meetings.ts runs one for each topic.
//
// No server introduces the peers. Each announces its socket's public address under the topic's
// info-hash, at the DHT nodes nearest to that hash (the keepers). It polls the keepers for the
// addresses of others (the entries), and sends each entry a small packet, a knock (entries.ts).
// Once two peers have knocked at each other, a path between them works (paths.ts).
import { setMaxListeners } from 'node:events'
import type { TokenBucket } from '@halley/basics'
import { type Endpoint, type Family, familyOf, showEndpoint } from '../addresses.ts'
import { Announcement, seenAs } from '../client/announcement.ts'
import { Client, type Keeper, type OnPeers, type Shared } from '../client/client.ts'
import { sleep } from '../client/clock.ts'
import { MainlineError } from '../errors.ts'
import { Entries, showSymmetricNat } from './entries.ts'
import { Paths, type PathsOptions } from './paths.ts'

export interface RendezvousOptions extends Shared, PathsOptions {
  readonly infoHash: Uint8Array
  /** Limits the knocks at entries, for all topics together. */
  readonly knocks: TokenBucket
  /** `state` has changed. */
  onState(): void
  onWarning(error: Error): void
  readonly signal: AbortSignal
}

const FAMILIES = [4, 6] as const
const TICK_MS = 250
/**
 * How long the first search waits for listed peers to answer. A live peer knocks back after its
 * next poll.
 */
const ANSWER_MS = 6_000
/** An entry that has not answered for this long may cause a warning about a symmetric NAT. */
const HOPELESS_MS = 15_000
/** This machine is behind a symmetric NAT if the keepers see at least this many different ports. */
const REPORTS = 3

export class Rendezvous {
  readonly paths: Paths
  /**
   * The state of the first search. It is `searched` once this node is announced, and a listed peer
   * has answered or has had the time to. It is an error if Mainline is unreachable.
   */
  state: 'searching' | 'searched' | Error = 'searching'
  readonly #options: RendezvousOptions
  readonly #entries: Entries
  readonly #clients = new Map<Family, Client>()
  /** The keepers that have this node's announcement. */
  readonly #keepers = new Map<Family, readonly Keeper[]>()
  /** This node's public address, as most keepers see it. */
  readonly #addresses = new Map<Family, string>()
  #announcedAt: number | undefined
  #isUnreachable = false
  #hasWarnedOfNat = false

  constructor(options: RendezvousOptions) {
    this.#options = options
    this.paths = new Paths(options)
    this.#entries = new Entries(options.clock)
    setMaxListeners(0, options.signal)
    for (const family of FAMILIES) this.#clients.set(family, new Client({ ...options, family }))
  }

  /** Resolves once the signal has aborted. */
  async run(): Promise<void> {
    const { clock, infoHash, signal } = this.#options
    const onPeers: OnPeers = (peers, keeper) => {
      this.#entries.listed(peers, keeper)
      this.#knock()
    }
    const announcements = this.#clients.entries().map(([family, client]) => {
      const onRound = (keepers: readonly Keeper[]): void => this.#onRound(family, keepers)
      return new Announcement({ client, clock, infoHash, onPeers, onRound, signal }).run()
    })
    await Promise.all([...announcements, this.#tick()])
  }

  receive(packet: Uint8Array, from: Endpoint): void {
    if (!this.paths.receive(packet, from))
      this.#clients.get(familyOf(from.ip))?.receive(packet, from)
  }

  async #tick(): Promise<void> {
    const { clock, signal } = this.#options
    while (!signal.aborted) {
      this.#knock()
      this.paths.knockAtQuiet(this.#entries.has)
      this.#review()
      await sleep(clock, TICK_MS, signal)
    }
  }

  #knock(): void {
    const { clock, knocks } = this.#options
    this.#entries.knockAtDue((entry) => {
      if (this.paths.has(entry) || this.#isOwn(entry)) return true
      if (!knocks.take(clock.now())) return false
      this.paths.send('knock', entry)
      return true
    })
  }

  #isOwn(entry: Endpoint): boolean {
    return (
      this.#keepers.get(familyOf(entry.ip))?.some((one) => seenAs(one) === showEndpoint(entry)) ===
      true
    )
  }

  /**
   * Called after each round of announcements. Notices a new public address, and that Mainline is
   * unreachable.
   */
  #onRound(family: Family, keepers: readonly Keeper[]): void {
    const { bootstrap, clock, onWarning } = this.#options
    this.#keepers.set(family, keepers)
    // The address at which a majority of the keepers see this node. If that has changed, all peers
    // are knocked at again.
    const [address] =
      Map.groupBy(keepers, seenAs)
        .entries()
        .find(([, { length }]) => length > keepers.length / 2) ?? []
    if (address !== undefined && address !== this.#addresses.getOrInsert(family, address)) {
      this.#addresses.set(family, address)
      this.#entries.renew()
      this.paths.knockAtQuiet(this.#entries.has, true)
    }
    if (keepers.length > 0) this.#announcedAt ??= clock.now()
    const wasUnreachable = this.#isUnreachable
    this.#isUnreachable = FAMILIES.every((one) => this.#keepers.get(one)?.length === 0)
    if (this.#isUnreachable && !wasUnreachable) {
      const error = bootstrap.unreachable()
      onWarning(error)
      this.#settle(error)
    }
    this.#review()
  }

  /** Ends the first search, and warns of a symmetric NAT, when the time for either has come. */
  #review(): void {
    if (this.#announcedAt === undefined) return
    const isSilent = (entry: Endpoint): boolean => !this.paths.has(entry) && !this.#isOwn(entry)
    if (this.state === 'searching') {
      const isLate = this.#options.clock.now() - this.#announcedAt >= ANSWER_MS
      if (isLate || this.paths.working.length > 0 || !this.#entries.olderThan(0).some(isSilent))
        this.#settle('searched')
    }
    if (!this.#hasWarnedOfNat) this.#warnOfNat()
  }

  /**
   * Warns once if an IPv4 entry has long been silent, and this machine or that peer seems to be
   * behind a symmetric NAT. Entries at this machine's own public address, or at an address with a
   * working path, do not count.
   */
  #warnOfNat(): void {
    const reports = this.#keepers.get(4)?.flatMap(({ sees }) => sees ?? []) ?? []
    const reached = [...reports, ...this.paths.working].map(({ ip }) => ip)
    const silent = this.#entries
      .olderThan(HOPELESS_MS)
      .filter(({ ip }) => familyOf(ip) === 4 && !reached.includes(ip))
    // There is no warning while a path by IPv6 works, because the silent IPv4 entry may be that
    // same peer's.
    if (silent.length === 0 || this.paths.working.some(({ ip }) => familyOf(ip) === 6)) return
    const isSymmetric = new Set(reports.map(({ port }) => port)).size >= REPORTS
    if (!isSymmetric && !showSymmetricNat(silent)) return
    this.#hasWarnedOfNat = true
    const message = `Mainline lists a peer that does not answer, and ${isSymmetric ? 'this machine' : 'that peer'} is behind a symmetric NAT, so probably no direct path exists: run "halley start" on a machine that both can reach, and give both its address as bootstrap, so that it relays`
    this.#options.onWarning(new MainlineError('NO_DIRECT_PATH', message))
  }

  #settle(state: 'searched' | Error): void {
    if (this.state !== 'searching') return
    this.state = state
    this.#options.onState()
  }
}

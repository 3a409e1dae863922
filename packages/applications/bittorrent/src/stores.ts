// Decides where the swarms are kept, and who chooses a client's peers. That depends on the tracker
// object, which may be deployed at any time:
//
//   tracker object   the trackers' swarms   the DHT's swarms   peers are chosen by
//   none             a table (table/)       objects (swarm/)   their store
//   only chooses     the same               the same           it, at this gateway (choice/)
//   keeps peers      its objects (swarm/)   its objects        each swarm's object

import { LruMap } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import { TRACKER_PREFIX } from '@halley/model'
import type { HalleyNode } from 'halley'
import { PEERS_PER_ADDRESS } from './address-limit.ts'
import { chosenSwarms } from './choice/chooser.ts'
import { guardedDht } from './choice/guarded-dht.ts'
import { ObjectChooser, type TrackerCode } from './choice/tracker-object.ts'
import { guardedSwarms, nearSwarms } from './choice/tracker-swarms.ts'
import { type BittorrentCounts, throttled } from './counts.ts'
import { TableSwarms } from './dht-swarms.ts'
import { BittorrentError } from './errors.ts'
import type { Source } from './inspect/source.ts'
import type { Load } from './load/backlog.ts'
import type { Policy } from './policy/policy.ts'
import { SwarmKeeper } from './swarm/keeper.ts'
import { checksumsOf } from './swarm/shortcuts.ts'
import { upgrading } from './swarm/upgrading.ts'
import { WriteBehind } from './swarm/write-behind.ts'
import type { Swarms, TrackerSwarms } from './swarms.ts'
import type { SwarmTable } from './table/swarm-table.ts'
import { ObjectSwarms } from './tracker/object-swarms.ts'

export interface StoresParts {
  readonly node: HalleyNode
  readonly policy: Policy
  /** The trackers' table. */
  readonly table: SwarmTable
  /** Has the DHT's announcements that wait for their objects. */
  readonly dhtTable: SwarmTable
  /** Whether the trackers offer near peers, unless a tracker object chooses. */
  readonly trackerProximity: boolean
  /** swarm.aso.js */
  readonly code: string
  /** The object that this gateway was started with. A deployed one takes its place. */
  readonly given: TrackerCode | undefined
  readonly load: Load
  readonly counts: BittorrentCounts
  /** Milliseconds since 1970. */
  now(): number
  onNotice(warning: string): void
}

/** The stores that serve one tracker object: one row of the table above. */
interface Arrangement {
  readonly trackers: TrackerSwarms
  readonly dht: Swarms
  /** The trackers' swarms, as the DHT serves them. */
  readonly joined: Swarms
  readonly keepers: readonly SwarmKeeper[]
  /** Where the peers of the trackers and of the DHT are. */
  readonly sources: readonly [Source, Source]
  readonly chooser?: ObjectChooser
}

/** Peers of the DHT's objects whose round-trip times are remembered: about 150 bytes each. */
const MAX_TIMES = 200_000

export class Stores {
  readonly #parts: StoresParts
  #object: TrackerCode | undefined
  #arrangement: Arrangement | undefined
  #retiring: Promise<unknown> = Promise.resolve()
  readonly #times = new LruMap<string, number>(MAX_TIMES)

  constructor(parts: StoresParts) {
    this.#parts = parts
  }

  get trackers(): TrackerSwarms {
    return this.#current().trackers
  }

  get dht(): Swarms {
    return this.#current()[this.#parts.policy.settings.joinDht ? 'joined' : 'dht']
  }

  get keepers(): readonly SwarmKeeper[] {
    return this.#current().keepers
  }

  /** The stores whose peers clients are offered. */
  get sources(): readonly Source[] {
    return this.#current().sources.slice(0, this.#parts.policy.settings.joinDht ? 1 : 2)
  }

  /**
   * Removes the peers of refused torrents from the tables.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  async endRefused(): Promise<void> {
    const { policy, table, dhtTable } = this.#parts
    for (const keeper of this.#arrangement?.keepers ?? [])
      keeper.dropRefused((hash) => policy.admits(hash))
    await Promise.all([table.endRefused(policy), dhtTable.endRefused(policy)])
  }

  /** Resolves when all requests to objects have ended. */
  async stop(): Promise<void> {
    this.#retire()
    await this.#retiring
  }

  /** The arrangement for the present tracker object. It is rebuilt when that object has changed. */
  #current(): Arrangement {
    const { policy, given, onNotice } = this.#parts
    const object = policy.object ?? given
    if (this.#arrangement !== undefined && object === this.#object) return this.#arrangement
    if (given !== undefined && given.code !== object?.code)
      onNotice(
        'a deployed tracker object runs in place of --tracker-object; "halley tracker deploy --remove" ends that'
      )
    this.#retire()
    this.#object = object
    this.#arrangement = this.#arrange(object)
    return this.#arrangement
  }

  /** Lets the present arrangement finish its requests in the background. */
  #retire(): void {
    const { keepers = [], chooser } = this.#arrangement ?? {}
    const settled = [...keepers, chooser].map((part) => part?.settle())
    this.#retiring = Promise.all([this.#retiring, ...settled]).catch(this.#parts.counts.fault)
  }

  #arrange(object: TrackerCode | undefined): Arrangement {
    if (object === undefined) return this.#builtIn(undefined)
    if (object.keepsPeers) return this.#inObjects(object)
    const chooser = new ObjectChooser(object, {
      load: this.#parts.load,
      now: this.#parts.now,
      onFailure: this.#reporter('failed'),
      onLog: this.#reporter('logged'),
      onReset: this.#reporter('has lost a state that outgrew its limits'),
      onLockout: this.#reporter('keeps a swarm empty')
    })
    return { ...this.#builtIn(chooser), chooser }
  }

  /** The arrangement without a tracker object, or with one that only chooses. */
  #builtIn(chooser: ObjectChooser | undefined): Arrangement {
    const { node, code, counts, load, table, dhtTable, trackerProximity, onNotice } = this.#parts
    const keeper = new SwarmKeeper(node, {
      code,
      counts,
      load,
      peersPerAddress: PEERS_PER_ADDRESS,
      cachesAll: chooser !== undefined,
      checksumOf: checksumsOf(node)
    })
    const report = throttled((why: string) =>
      onNotice(`a deferred announcement has not reached its object: ${why}`)
    )
    const onFailure = (error: unknown) =>
      error instanceof BittorrentError ? report(error.message) : counts.fault(error)
    const writeBehind = new WriteBehind({
      keeper,
      table: dhtTable,
      now: steadyMs,
      onFailure
    })
    const unguarded = trackerProximity ? nearSwarms(table, load) : table
    const chosen = (store: Swarms, times?: LruMap<string, number>) =>
      chooser === undefined ? store : guardedDht(chosenSwarms(store, chooser, times), chooser)
    return {
      trackers: chooser === undefined ? unguarded : guardedSwarms(table, chooser),
      dht: chosen(writeBehind, this.#times),
      joined: chosen(new TableSwarms(table)),
      keepers: [keeper],
      sources: [
        { name: 'tracker', table },
        { name: 'dht', table: dhtTable, keeper }
      ]
    }
  }

  /** The arrangement for a tracker object that keeps its peers. */
  #inObjects(object: TrackerCode): Arrangement {
    const { node, given, counts, load, table } = this.#parts
    const report = this.#reporter('failed')
    const onError = ({ code, message, details }: BittorrentError) => {
      // Reports a fault of the object or an exceeded budget. REFUSED is no fault, but the object's
      // own decision.
      if (
        code === 'SWARM_REFUSED' ? details.cause !== 'REFUSED' : details.cause === 'BUDGET_EXCEEDED'
      )
        report(message)
    }
    // Only a deployed object replaces the code of existing swarms (swarm/upgrading.ts). Gateways
    // may be started with different files, and would keep replacing each other's code.
    const store =
      object === given ? node : upgrading(node, object.code, this.#reporter('was not deployed'))
    const options = { code: object.code, declared: object, counts, load, onError }
    const dht = new SwarmKeeper(store, options)
    const joined = new SwarmKeeper(store, { ...options, prefix: `${TRACKER_PREFIX}swarm/` })
    // With `perClient`, an answer has peers of one IP version only. The object would otherwise run
    // several times for one client.
    const trackers = new ObjectSwarms(joined, !object.perClient)
    // Browsers stay in the table.
    const sources = [
      { name: 'tracker', table, keeper: joined },
      { name: 'dht', keeper: dht }
    ] as const
    return { trackers, dht, joined, keepers: [dht, joined], sources }
  }

  #reporter(verb: string): (line: string) => void {
    return throttled((line) => this.#parts.onNotice(`the tracker object ${verb}: ${line}`))
  }
}

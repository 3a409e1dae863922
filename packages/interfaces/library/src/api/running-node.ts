// The object that `createNode` returns. It implements the library's public interface (HalleyNode, api.ts) by delegating to the parts that
// assemble-node.ts has built: the client for requests, and the driver, network and storage for status and operators' commands.

import type { Remote, RemoteQueries } from '@halley/aso/remote'
import type { Run, Workflow } from '@halley/aso/run'
import type {
  Activity,
  Arrivals,
  CallOptions,
  Classes,
  NodeRooms,
  QueryOptions,
  Releases,
  RunOptions
} from '@halley/classes'
import { objectOf, queriesOf, workflowOf } from '@halley/classes'
import { steadyMs, wallMs } from '@halley/clock'
import type {
  Change,
  Client,
  Counters,
  DeleteOptions,
  DeployOptions,
  GetOptions,
  GetResult,
  Inspection,
  Logged,
  Logs,
  ObjectSource,
  OwnedEntries,
  PutOptions,
  SetOptions,
  SignIn,
  Timing,
  WatchOptions,
  WriteResult
} from '@halley/local-client'
import {
  checked,
  checkedAsync,
  discoverAllNodes,
  type ExportedVersion,
  type ExportPage,
  exportPage,
  HalleyError,
  NO_PROVIDER,
  pageQuery
} from '@halley/local-client'
import {
  type Coordinate,
  decodeValue,
  type ObjectLimits,
  parseKey,
  type Quorum,
  REPLICAS,
  type Value
} from '@halley/model'
import { optionWarnings } from '@halley/model/spelling'
import type { Network, NodeLibp2p } from '@halley/network'
import type { Input, Node } from '@halley/request-path'
import type { Storage } from '@halley/storage'
import type { Audience } from '../auth/audience.ts'
import { importAlwaysWritable } from '../backup/import.ts'
import { steadyNow } from '../driver/clock.ts'
import { ringView } from '../driver/cluster/ring.ts'
import type { OperatorRequests, RepairReport } from '../driver/operator-requests.ts'
import type { Health } from '../health/health.ts'
import { programsView, versionOf } from '../health/versions.ts'
import type {
  Compacted,
  HalleyNode,
  HealthView,
  HintsView,
  ImportOptions,
  OrderedObjects,
  PeerView,
  Readiness,
  RingView,
  Status,
  StopOptions
} from './api.ts'
import { type KeysOptions, type KeysPage, listKeys } from './keys.ts'

export interface Parts {
  readonly client: Client
  readonly ordered: OrderedObjects
  readonly owned: OwnedEntries
  readonly classes: Classes
  readonly rooms: Pick<NodeRooms, 'room' | 'size'>
  readonly activity: Activity
  readonly releases: Releases
  readonly signIn: SignIn | undefined
  readonly arrivals: Arrivals
  /** The names of this cluster that users put into signed requests (the claim `aud`). */
  readonly audience: Audience
  readonly network: Network & { readonly libp2p: NodeLibp2p }
  /** The cores, which make all decisions and do no I/O. */
  readonly node: Node
  readonly storage: Storage
  readonly counters: Counters
  readonly requests: OperatorRequests
  readonly logs: Logs
  readonly health: Health
  /** Gives the cores an input, through the driver. */
  readonly feed: (input: Input) => void
  readonly quorum: Quorum
  readonly limits: ObjectLimits
  readonly deployedLimits?: ObjectLimits | undefined
  readonly close: (leave?: boolean) => Promise<void>
}

function stopWarnings(options: StopOptions): string[] {
  const warnings = optionWarnings('stop', options, { leave: true })
  if (typeof (options.leave ?? false) !== 'boolean')
    warnings.push('the option "leave" of stop takes true or false')
  return warnings
}

export class RunningNode implements HalleyNode {
  readonly id: string
  readonly libp2p: NodeLibp2p
  readonly ordered: OrderedObjects
  readonly owned: OwnedEntries
  readonly classes: Classes
  readonly room: HalleyNode['room']
  readonly activity: Activity
  readonly releases: Releases
  readonly #parts: Parts
  readonly #startedAt = steadyMs()
  #stopping: Promise<void> | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.id = parts.network.self
    this.libp2p = parts.network.libp2p
    this.ordered = parts.ordered
    this.owned = parts.owned
    this.classes = parts.classes
    this.room = parts.rooms.room
    this.activity = parts.activity
    this.releases = parts.releases
  }

  object<T>(name: string, id: string, options?: CallOptions): Remote<T> {
    return objectOf(this.classes, name, id, options)
  }

  queries<Class>(name: string, options?: QueryOptions): RemoteQueries<Class> {
    return queriesOf(this.classes, name, options)
  }

  workflow<W extends Workflow>(name: string, id: string, options?: RunOptions): Run<W> {
    return workflowOf(this.classes, name, id, options)
  }

  async identify(jwt: string): ReturnType<HalleyNode['identify']> {
    const { user, claims } = (await (this.#parts.signIn ?? NO_PROVIDER).verify(jwt)).login
    return claims === undefined ? { user } : { user, claims: decodeValue(claims) }
  }

  addresses(): string[] {
    return this.#parts.network.addresses()
  }

  put(key: string, options: PutOptions): Promise<WriteResult> {
    return this.#parts.client.put(key, options)
  }

  set(key: string, value: Value, options?: SetOptions): Promise<WriteResult> {
    return this.#parts.client.set(key, value, options)
  }

  deploy(key: string, options: DeployOptions): Promise<WriteResult> {
    return this.#parts.client.deploy(key, options)
  }

  get(key: string, options?: GetOptions): Promise<GetResult> {
    return this.#parts.client.get(key, options)
  }

  watch(key: string, options?: WatchOptions): AsyncGenerator<Change, void, void> {
    return this.#parts.client.watch(key, options)
  }

  delete(key: string, options?: DeleteOptions): Promise<WriteResult & { found: boolean }> {
    return this.#parts.client.delete(key, options)
  }

  inspect(key: string): Promise<Inspection> {
    return this.#parts.client.inspect(key)
  }

  source(key: string): Promise<readonly ObjectSource[]> {
    return this.#parts.client.source(key)
  }

  logs(key: string, after?: number): Logged {
    return checked(() => this.#parts.logs.read(parseKey(key), after))
  }

  keys(options: KeysOptions = {}): Promise<KeysPage> {
    return checkedAsync(() => listKeys(this.#parts.storage, options, wallMs()))
  }

  lookup(key: string): Promise<string[]> {
    const { node, network } = this.#parts
    return checkedAsync(async () => [
      ...(node.membership?.ring.list(parseKey(key)) ?? (await network.closest(parseKey(key), REPLICAS)))
    ])
  }

  peers(): PeerView[] {
    const { network, node } = this.#parts
    return network.peers().map((peer) => {
      const estimatedRttMs = node.peers.coordinates.estimate(peer.id)
      return {
        ...peer,
        ...(estimatedRttMs === undefined ? {} : { estimatedRttMs }),
        ...versionOf(node.peers.versions.of(peer.id))
      }
    })
  }

  coordinates(): Coordinate | undefined {
    return this.#parts.node.peers.coordinates.own
  }

  status(): Status {
    const { network, storage, node, counters, quorum, limits, deployedLimits, health } = this.#parts
    // Anti-entropy: the comparisons in flight, and the copies of which this node is no longer a home, and which it has yet to hand over.
    const { inFlight, leftovers } = node.copies.comparisons
    const coordinates = this.coordinates()
    const disk = health.disk.space
    const cluster = network.cluster?.()
    const role = node.standing?.role ?? 'home'
    const audience = this.#parts.audience.names
    const reach = network.reach?.()
    // The core says how far the other nodes are ahead of this one; the status says how far this node is ahead of them.
    const clockAheadMs = -node.clockAhead(steadyNow(), wallMs())
    return {
      id: this.id,
      addresses: network.addresses(),
      placement: node.membership === undefined ? 'xor' : 'ring',
      ...(role === 'home' ? {} : { role }),
      ...(cluster === undefined ? {} : { cluster }),
      ...(audience.length === 0 ? {} : { audience }),
      ...(reach === undefined ? {} : { reach }),
      quorum,
      limits,
      ...(deployedLimits && { deployedLimits }),
      programs: programsView(node.peers.versions),
      peers: network.peers().filter(({ connected }) => connected).length,
      ...(coordinates === undefined ? {} : { coordinates }),
      ...(clockAheadMs === 0 ? {} : { clockAheadMs }),
      warnings: health.warnings,
      ...(health.copies === undefined ? {} : { copies: health.copies }),
      ...(disk === undefined ? {} : { disk }),
      records: storage.count('record'),
      uptimeMs: Math.round(steadyMs() - this.#startedAt),
      load: {
        ...node.load,
        background: inFlight,
        leftovers,
        watchers: node.watchers,
        roomConnections: this.#parts.rooms.size
      },
      ...health.usageOf(node),
      outbox: node.backlog,
      counters: { ...counters.all(), ...node.counts }
    }
  }

  health(): Promise<HealthView> {
    return this.#parts.health.view()
  }

  readiness({ ordered = false } = {}): Readiness {
    return this.#parts.health.readiness(ordered)
  }

  drain(ms?: number): Promise<void> {
    return this.#parts.health.drain(ms)
  }

  timings(): readonly Timing[] {
    return this.#parts.counters.timings.all()
  }

  ring(): RingView | undefined {
    const { node, quorum } = this.#parts
    return ringView(node, this.id, quorum.n)
  }

  hints(): HintsView {
    return this.#parts.node.copies.hints
  }

  async leave(member: string = this.id): Promise<void> {
    const { node, requests, feed } = this.#parts
    if (node.membership === undefined)
      throw new HalleyError(
        'RING_ABSENT',
        'this node places keys in the overlay, not in a ring; it leaves for good with --leave-on-stop, or stop({ leave: true })'
      )
    await requests.leave(member, feed)
  }

  repair(key?: string): Promise<RepairReport> {
    const { requests, feed } = this.#parts
    return checkedAsync(() => requests.repair(key === undefined ? undefined : parseKey(key), feed))
  }

  export(next?: string): Promise<ExportPage> {
    const { requests, network, feed } = this.#parts
    return checkedAsync(async () => {
      if (next === undefined) await discoverAllNodes(network)
      // A ring also has members that this node has not met since its start.
      const members = this.ring()?.members.filter(({ status, self }) => status === 'joined' && !self) ?? []
      const homes = network.peers().filter(({ visitor }) => !visitor)
      const query = pageQuery(next, [...new Set([...homes, ...members].map(({ id }) => id))])
      return exportPage(await requests.collect(query, feed), next, wallMs(), query.nodes.length)
    })
  }

  async exportOne(key: string): Promise<ExportPage> {
    const { requests, feed } = this.#parts
    const { replicas } = await this.inspect(key)
    const holders = replicas.filter(({ versions = [] }) => versions.length > 0).map(({ node }) => node)
    // An empty page: no objects, no unreadable keys, and no nodes that failed to answer.
    if (holders.length === 0) return { objects: [], unread: [], silent: [] }
    return checkedAsync(async () => {
      // `ns` selects objects by their number of copies, which is needless with `only`.
      const page = await requests.collect({ nodes: holders, ns: [], only: parseKey(key) }, feed)
      return exportPage(page, undefined, wallMs())
    })
  }

  copy(): Generator<Uint8Array, void> {
    return this.#parts.storage.copy()
  }

  async compact(): Promise<Compacted> {
    const { storage, health } = this.#parts
    const before = health.disk.space?.databaseBytes ?? 0
    await checkedAsync(() => storage.compact())
    const databaseBytes = health.disk.space?.databaseBytes ?? 0
    return { databaseBytes, freedBytes: Math.max(0, before - databaseBytes) }
  }

  import(key: string, versions: readonly ExportedVersion[], options?: ImportOptions): Promise<WriteResult> {
    const { arrivals, client } = this.#parts
    return importAlwaysWritable(
      { client, admit: arrivals.admit, importing: arrivals.importing },
      key,
      versions,
      options
    )
  }

  get departed(): Promise<void> {
    return this.#parts.requests.gone
  }

  stop(options?: StopOptions): Promise<void> {
    const { node, close, health } = this.#parts
    for (const message of stopWarnings(options ?? {}))
      health.log({ level: 'warn', event: 'option-mistaken', message })
    const leavesRing = options?.leave === true && node.membership !== undefined
    this.#stopping ??= leavesRing ? this.leave().finally(close) : close(options?.leave)
    return this.#stopping
  }
}

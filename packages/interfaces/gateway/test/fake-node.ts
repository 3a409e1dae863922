// A HalleyNode without a network: it answers what the test tells it to, and remembers what it was
// asked.

import { DECODER } from '@halley/model'
import { asConflict } from '@halley/model/conflict'
import {
  type Change,
  type CopiesView,
  type DeleteOptions,
  type DeployOptions,
  type ExportedVersion,
  type ExportPage,
  type GetOptions,
  type GetResult,
  HalleyError,
  type HalleyNode,
  type HealthView,
  type HintsView,
  type Inspection,
  type KeysOptions,
  type KeysPage,
  type Logged,
  type ObjectSource,
  type PutOptions,
  type Readiness,
  type RepairReport,
  type RingView,
  type SetOptions,
  type Value,
  type WatchOptions,
  type WriteResult
} from 'halley'
import { TIMING_BOUNDS } from 'halley/internal'

const USAGE = { instructions: 31, steps: 7, memory: 1_000 }

/** A get of conflicting versions. */
export function conflictOf(siblings: NonNullable<GetResult['siblings']>): GetResult {
  const { value: _, version: __, ...rest } = GOT
  return asConflict({ ...rest, siblings }, () => new Error('the value of a conflict was read'))
}

export const WRITTEN: WriteResult = {
  versions: ['a1b2c3d4:1'],
  context: 'ctx.0',
  usage: USAGE,
  coordinator: 'nodeA'
}

export const GOT: GetResult = {
  found: true,
  value: 'hello',
  version: 'a1b2c3d4:1',
  context: 'ctx.1',
  usage: USAGE,
  coordinator: 'nodeA'
}

export const ABSENT: GetResult = {
  found: false,
  context: 'ctx.2',
  usage: USAGE,
  coordinator: 'nodeA'
}

export const INSPECTED: Inspection = {
  coordinator: 'nodeA',
  context: 'ctx.3',
  versions: [
    {
      dot: { actor: 'a1b2c3d4e5f60718', counter: 1 },
      kind: 'value',
      codeHash: 'ff',
      handlers: ['onGet'],
      stateBytes: 12,
      writtenAt: 1
    }
  ],
  replicas: [
    { node: 'nodeA', role: 'home', versions: [{ actor: 'a1b2c3d4e5f60718', counter: 1 }] },
    { node: 'nodeB', role: 'home' }
  ],
  quorum: { n: 3, r: 2, w: 2 },
  spent: {
    cpuMicros: { spent: 70, allowed: 500_000, penalty: 2, waitMs: 0 },
    bytes: { spent: 9, allowed: 10, penalty: 1, waitMs: 40 },
    ownerCpuMicros: { spent: 8, allowed: 9, penalty: 1, waitMs: 0 },
    ownerBytes: { spent: 0, allowed: 9, penalty: 1, waitMs: 0 },
    operations: { left: 3, allowed: 20 },
    ownerOperations: { left: 9, allowed: 2_000 },
    storage: { objectBytes: 300, ownerBytes: 4_000, allowed: 10_000 }
  }
}

/** Two commits within 1 ms, and one that took longer than 10 s. */
const BUCKETS = TIMING_BOUNDS.map((bound): number => (bound === 0.001 ? 2 : 0)).concat(1)

const COUNTED: CopiesView = { objects: 1_000, short: [12, 3], unknown: 0 }

const HEALTHY: HealthView = {
  summary: 'all is well',
  copies: COUNTED,
  beforeStop: [],
  warnings: [],
  problems: []
}

export const NO_HINTS: HintsView = {
  copies: 0,
  homes: 0,
  allowed: { copies: 100, copiesOfOneHome: 25 },
  kept: []
}

export type Asked =
  | { op: 'put'; key: string; options: PutOptions }
  | { op: 'set'; key: string; value: Value; options: SetOptions }
  | { op: 'deploy'; key: string; options: DeployOptions }
  | { op: 'get'; key: string; options: GetOptions | undefined }
  | { op: 'watch'; key: string; options: WatchOptions }
  | { op: 'delete'; key: string; options: DeleteOptions | undefined }
  | { op: 'inspect'; key: string }
  | { op: 'source'; key: string }
  | { op: 'logs'; key: string; after: number | undefined }
  | { op: 'lookup'; key: string }
  | { op: 'keys'; options: KeysOptions | undefined }
  | { op: 'leave'; member: string | undefined }
  | { op: 'repair'; key: string | undefined }
  | {
      op: 'import'
      key: string
      versions: readonly ExportedVersion[]
      options: { readonly ifAbsent?: boolean } | undefined
    }

/**
 * A test chooses the answers by replacing the members whose names end in "ing", such as `getting`.
 * Each may throw, or take its time.
 */
export class FakeNode implements HalleyNode {
  declare readonly topics: HalleyNode['topics']
  #ordered: (FakeNode & HalleyNode['ordered']) | undefined

  /** A second fake, in a cluster without groups. */
  get ordered(): FakeNode & HalleyNode['ordered'] {
    this.#ordered ??= Object.assign(new FakeNode(), {
      groups: async () => [],
      rows: async () => ({ rows: [], count: 0, bytes: 0, revision: 2 }),
      failed: {
        list: async () => ({ sends: [] }),
        resend: async () => ({ resent: 0, needForce: 0, skipped: 0 }),
        discard: async () => 0
      },
      cancel: async () => 0,
      cut: async () => ({ id: '0'.repeat(16), isIntact: true }),
      traffic: async () => ({}),
      importSends: async () => {},
      recover: async () => ({ founded: true, groups: [] })
    })
    return this.#ordered
  }

  get libp2p(): never {
    throw new Error('the gateway does not use libp2p')
  }

  /** Owned keys are tested with real nodes. */
  readonly owned: HalleyNode['owned'] = {
    read: async () => [],
    write: async () => [],
    watch: (key, { signal } = {}) => this.watch(key, signal && { signal })
  }

  /** Classes are tested with real nodes. */
  readonly classes: HalleyNode['classes'] = {
    deploy: noClass,
    tryUpgrade: noClass,
    runs: noClass,
    countFailedCleanups: noClass,
    countRuns: noClass,
    rollback: noClass,
    pause: noClass,
    resume: noClass,
    hold: noClass,
    remove: noClass,
    status: noClass,
    instances: noClass,
    call: noClass,
    fetch: noClass,
    watch: noClass,
    query: noClass,
    count: noClass,
    countEntries: noClass,
    indexes: noClass,
    watchIndex: noClass,
    join: noClass,
    connections: noClass,
    callQuery: noClass,
    watchQuery: noClass,
    list: async () => []
  }
  readonly workflow: HalleyNode['workflow'] = () => {
    throw new Error('a fake node has no workflows')
  }

  readonly room: HalleyNode['room'] = noClass
  readonly queries: HalleyNode['queries'] = noClass
  readonly activity: HalleyNode['activity'] = {
    logs: noClass,
    summary: noClass,
    disks: async () => ({ disks: [], silent: [] })
  }

  readonly identify: HalleyNode['identify'] = noClass
  readonly releases: HalleyNode['releases'] = {
    list: async () => [],
    add: noRelease,
    rollback: noRelease,
    missing: noRelease,
    upload: noRelease,
    files: noRelease,
    read: noRelease
  }
  readonly object: HalleyNode['object'] = () => {
    throw new Error('a fake node has no classes')
  }

  readonly id = 'nodeA'
  readonly asked: Asked[] = []
  /** The options that identify each request in the logs. They are left out of `asked`. */
  readonly names: Pick<GetOptions, 'requestId' | 'traced'>[] = []
  putting: () => Promise<WriteResult> = async () => WRITTEN
  getting: () => Promise<GetResult> = async () => GOT
  deleting: () => Promise<WriteResult & { found: boolean }> = async () => ({
    ...WRITTEN,
    found: true
  })
  logging: (after: number) => Logged = () => ({ lines: [], lost: false })
  sourcing: () => Promise<readonly ObjectSource[]> = async () => []
  inspecting: () => Promise<Inspection> = async () => INSPECTED
  looking: () => Promise<string[]> = async () => ['nodeA', 'nodeB']

  get last(): Asked | undefined {
    return this.asked.at(-1)
  }

  addresses() {
    return ['/ip4/127.0.0.1/tcp/4001/p2p/nodeA']
  }

  put(key: string, { signal: _, ...options }: PutOptions) {
    this.asked.push({ op: 'put', key, options: this.#unnamed(options) })
    return this.putting()
  }

  set(key: string, value: Value, { signal: _, ...options }: SetOptions = {}) {
    this.asked.push({ op: 'set', key, value, options: this.#unnamed(options) })
    return this.putting()
  }

  deploy(key: string, { signal: _, ...options }: DeployOptions) {
    this.asked.push({ op: 'deploy', key, options: this.#unnamed(options) })
    return this.putting()
  }

  get(key: string, options?: GetOptions) {
    this.asked.push({ op: 'get', key, options: options && this.#unnamed(withoutDecoder(options)) })
    return this.getting()
  }

  watching: (signal?: AbortSignal) => AsyncGenerator<Change, void, void> = async function* () {
    yield GOT
  }

  watch(key: string, { signal, ...options }: WatchOptions = {}) {
    this.asked.push({ op: 'watch', key, options: withoutDecoder(options) })
    return this.watching(signal)
  }

  delete(key: string, { signal: _, ...options }: DeleteOptions = {}) {
    this.asked.push({ op: 'delete', key, options: this.#unnamed(options) })
    return this.deleting()
  }

  #unnamed<T extends GetOptions | PutOptions | DeployOptions>({
    requestId,
    traced,
    ...options
  }: T): Omit<T, 'requestId' | 'traced'> {
    this.names.push({ ...(requestId && { requestId }), ...(traced && { traced }) })
    return options
  }

  inspect(key: string) {
    this.asked.push({ op: 'inspect', key })
    return this.inspecting()
  }

  source(key: string) {
    this.asked.push({ op: 'source', key })
    return this.sourcing()
  }

  logs(key: string, after?: number) {
    this.asked.push({ op: 'logs', key, after })
    return this.logging(after ?? 0)
  }

  listing: (options?: KeysOptions) => Promise<KeysPage> = async () => ({ keys: [], unread: [] })

  keys(options?: KeysOptions) {
    this.asked.push({ op: 'keys', options })
    return this.listing(options)
  }

  lookup(key: string) {
    this.asked.push({ op: 'lookup', key })
    return this.looking()
  }

  exporting: (next?: string) => Promise<ExportPage> = async () => ({
    objects: [],
    unread: [],
    silent: []
  })

  export(next?: string) {
    return this.exporting(next)
  }

  async exportOne() {
    const { next: _, ...page } = await this.exporting()
    return page
  }

  *copy() {
    yield Buffer.from('copy')
  }

  readonly setAside = {
    export: async () => ({ objects: [], unread: [], silent: [] }),
    drop: async () => ({ dropped: 0 })
  }

  async compact() {
    return { databaseBytes: 5_000_000, freedBytes: 12_345_678 }
  }

  import(
    key: string,
    versions: readonly ExportedVersion[],
    options?: { readonly ifAbsent?: boolean; readonly dryRun?: boolean }
  ) {
    if (!options?.dryRun) this.asked.push({ op: 'import', key, versions, options })
    return this.putting()
  }

  peers() {
    return [{ id: 'nodeB', addresses: [], connected: true, rttMs: 0.3, estimatedRttMs: 0.25 }]
  }

  coordinates() {
    return { vector: [12.5, -3, 0], height: 7, error: 0.125 }
  }

  status() {
    return {
      id: this.id,
      addresses: this.addresses(),
      placement: 'xor' as const,
      quorum: { n: 3, r: 2, w: 2 },
      programs: {
        ...{ version: '1.2.0', forms: 2, readByAll: 1 },
        others: [{ version: '1.1.0', forms: 1, nodes: 1 }]
      },
      peers: 1,
      coordinates: this.coordinates(),
      warnings: [],
      problems: [],
      copies: COUNTED,
      disk: { databaseBytes: 70_000, freeBytes: 1_000_000 },
      records: 2,
      uptimeMs: 1_500,
      load: { turns: 4 },
      budgets: {
        objectsOverBudget: 2,
        ownersOverBudget: 1,
        shareUsed: 0.25,
        storedBytes: 5_000,
        storageUsed: 0.5,
        ownersFull: 3
      },
      counters: { puts: 5, malformedMessages: 6 }
    }
  }

  hinting: () => HintsView = () => NO_HINTS

  hints() {
    return this.hinting()
  }

  checking: () => Promise<HealthView> = async () => HEALTHY

  health() {
    return this.checking()
  }

  timings() {
    return [{ part: 'disk' as const, operation: 'commit', buckets: BUCKETS, seconds: 0.25 }]
  }

  preparing: () => Readiness = () => ({ ready: true, reasons: [] })

  readiness() {
    return this.preparing()
  }

  async drain() {}

  ringing: () => RingView | undefined = () => undefined
  leaving: (member?: string) => Promise<void> = async () => {}
  readonly departed = new Promise<void>(() => {})

  ring() {
    return this.ringing()
  }

  leave(member?: string) {
    this.asked.push({ op: 'leave', member })
    return this.leaving(member)
  }

  repairing: () => Promise<RepairReport> = async () => ({ homes: 3, repaired: 1, failed: 0 })

  repair(key?: string) {
    this.asked.push({ op: 'repair', key })
    return this.repairing()
  }

  async stop() {}
}

function noClass(name: string): never {
  throw new HalleyError('CLASS_UNKNOWN', `there is no class ${name}`)
}

function noRelease(): never {
  throw new HalleyError('RELEASE_UNKNOWN', 'a fake node has no releases')
}

/** The fake's results are values already, so it has no use for a decoder. */
function withoutDecoder<T extends object>(options: T): T {
  const { [DECODER]: _, ...others } = options as { readonly [DECODER]?: unknown }
  return others as T
}

// Nodes with real cores, driver and client over the in-memory network and storage, in one
// process.
import { after, before, type TestContext } from 'node:test'
import { wallMs } from '@halley/clock'
import { Client, Counters, Logs, Operators } from '@halley/local-client'
import { formatPeerVersion } from '@halley/membership'
import { actorOfStart, DEFAULT_QUORUM, FRAME_BYTES } from '@halley/model'
import { NODE_DEFAULTS, Node, type NodeOptions } from '@halley/node/cores'
import { createSandbox, type Sandbox } from '@halley/sandbox'
import {
  createMemoryDisk,
  createMemoryStorage,
  type MemoryDisk,
  type MemoryStorage
} from '@halley/storage'
import { createMemoryNetwork, type MemoryHub } from '../../packages/dht/network/test/memory.ts'
import { isSigned } from '../../packages/node/node/src/auth/signatures.ts'
import { GetCache } from '../../packages/node/node/src/driver/caches/get-cache.ts'
import { diskSources } from '../../packages/node/node/src/driver/disk/sources.ts'
import { Driver } from '../../packages/node/node/src/driver/driver.ts'
import { OperatorRequests } from '../../packages/node/node/src/driver/operator-requests.ts'
import type { UntimedEvent } from '../../packages/node/node/src/health/event-monitor.ts'
import { OWN_VERSION } from '../../packages/node/node/src/health/versions.ts'

/** Timeouts that a busy machine does not reach. A test that waits for one sets it. */
const PATIENT = {
  replicaTimeoutMs: 15_000,
  coordinatorTimeoutMs: 90_000,
  requestTimeoutMs: 120_000,
  chainMs: 50_000
}

export interface Member {
  readonly id: string
  readonly client: Client
  readonly counters: Counters
  readonly driver: Driver
  readonly storage: MemoryStorage
  readonly node: Node
  /** What its log says. */
  readonly logged: readonly UntimedEvent[]
  /** Tells the node its neighbours, which starts the repair of copies. */
  meetNeighbours(): void
}

export interface Cluster extends AsyncDisposable {
  readonly hub: MemoryHub
  /** How often the overlay was asked for the nodes of a key. */
  readonly lookups: number
  member(at: number): Member
  /** Acts like SIGKILL: the node falls silent at once, and its disk keeps only what was synced. */
  kill(at: number): void
  restart(at: number): void
  stop(): Promise<void>
}

/** The options of all nodes, or of each. */
type Tuning = Partial<NodeOptions> | ((at: number) => Partial<NodeOptions>)

/**
 * Returns a function that starts a cluster of three, which ends with its test. Call this once at
 * the top of a file: it registers the hooks of a sandbox that all the file's clusters share.
 */
export function clusters(): (t: TestContext, tuning: Tuning) => Cluster {
  let sandbox: Sandbox
  before(async () => {
    sandbox = await createSandbox({ workers: 1 })
  })
  after(() => sandbox.close())
  return (t, tuning) => {
    const cluster = createCluster(3, sandbox, tuning)
    t.after(() => cluster.stop())
    return cluster
  }
}

export function createCluster(
  size: number,
  sandbox: Sandbox,
  tuning: Tuning = {},
  operators = new Operators([], [])
): Cluster {
  const hub = createMemoryNetwork()
  const disks: MemoryDisk[] = Array.from({ length: size }, () => createMemoryDisk())
  let boots = 0
  let lookups = 0
  const start = (at: number): Member => {
    const id = `node-${at}`
    const storage = createMemoryStorage({ disk: disks[at] as MemoryDisk })
    const node = new Node({
      self: id,
      actor: actorOfStart(storage.actor, boots),
      boot: 4_096 * ++boots,
      secret: id,
      sources: diskSources(storage),
      options: {
        ...NODE_DEFAULTS,
        ...PATIENT,
        ...(typeof tuning === 'function' ? tuning(at) : tuning)
      },
      verifier: { isSigned, isOwnCluster: () => false }
    })
    const counters = new Counters()
    const logged: UntimedEvent[] = []
    const driver: Driver = new Driver({
      node,
      storage,
      sandbox,
      counters,
      requests: new OperatorRequests((input) => driver.feed(input)),
      address: '127.0.0.1',
      operators,
      logs: new Logs(wallMs),
      getCache: new GetCache(),
      log: (event) => logged.push(event)
    })
    const network = hub.createNode({
      id,
      events: driver.events,
      agent: formatPeerVersion(OWN_VERSION),
      maxFrameBytes: FRAME_BYTES,
      maxQueuedBytes: 8 * FRAME_BYTES
    })
    const closest = network.closest.bind(network)
    network.closest = (key, count) => {
      lookups++
      return closest(key, count)
    }
    driver.start(network)
    const client = new Client(driver, id, DEFAULT_QUORUM, counters)
    const meetNeighbours = () =>
      driver.feed({ type: 'placement.neighbours', neighbours: network.neighbours() })
    return { meetNeighbours, id, client, counters, driver, storage, node, logged }
  }
  const members = disks.map((_, at) => start(at))
  const stop = async () => {
    for (const { driver } of members) await driver.stop()
  }
  return {
    hub,
    get lookups() {
      return lookups
    },
    member: (at) => members[at] as Member,
    kill: (at) => {
      hub.kill(`node-${at}`)
      void members[at]?.driver.stop()
      members[at]?.storage.crash()
    },
    restart: (at) => {
      members[at] = start(at)
    },
    stop,
    [Symbol.asyncDispose]: stop
  }
}

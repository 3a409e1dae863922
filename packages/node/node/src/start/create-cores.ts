// The second step of a start: creates the cores, and the driver that carries out their effects.
//
//   trust      whether this is a private cluster or an open network, and which peers may export
//              objects (options.ts)
//   audience   the name of this cluster in the requests that users sign (../auth/audience.ts)
import { randomBytes, randomInt } from 'node:crypto'
import { defined } from '@halley/basics'
import { ClassActivity, type NodeClasses } from '@halley/classes'
import { guarded, wallMs } from '@halley/clock'
import { Logs, Operators } from '@halley/local-client'
import {
  actorOfStart,
  deployedSandboxLimits,
  mayExport,
  sandboxLimits,
  sha256
} from '@halley/model'
import type { Sandbox } from '@halley/sandbox'
import { isSigned } from '../auth/signatures.ts'
import { type Input, Node, type NodeOptions } from '../cores/index.ts'
import { GetCache } from '../driver/caches/get-cache.ts'
import type { Copy } from '../driver/caches/recent-copies.ts'
import { epochOf, readUptime } from '../driver/disk/disk.ts'
import { orderDisk } from '../driver/disk/order-disk.ts'
import { diskSources } from '../driver/disk/sources.ts'
import { Driver } from '../driver/driver.ts'
import { randomDrops } from '../driver/handlers/cached.ts'
import { withWarnings } from '../driver/handlers/large-states.ts'
import { publishRun } from '../driver/handlers/method-runs.ts'
import { SandboxOnDemand } from '../driver/handlers/sandbox-on-demand.ts'
import { OperatorRequests } from '../driver/operator-requests.ts'
import type { Destinations } from '../driver/webhooks/destinations.ts'
import type { Poster } from '../driver/webhooks/poster.ts'
import type { Closers, Opened } from './open-node.ts'
import { type CreateNodeOptions, trustOf } from './options.ts'

export type Cores = Awaited<ReturnType<typeof createCores>>

export async function createCores(opened: Opened, classes: () => NodeClasses, closers: Closers) {
  const { options, settings, destinations, audience, identity, counters, health } = opened
  const { storage, versionsFile, addressBook, electorate } = opened
  const onStalled = (isPresent: boolean): void =>
    feed({ type: 'node.symptom', symptom: 'sandbox', isPresent })
  const sandbox = new SandboxOnDemand(
    (report) => startSandbox(options, settings, report),
    onStalled
  )
  closers.push(() => sandbox.close())

  const poster = await posterOf(destinations)
  closers.push(() => poster?.close())

  const boot = firstMessageId()
  // All parts share this object, because `connect` changes it if the node meets an open network.
  const trust = { ...settings, ...trustOf(options, [...addressBook.nodes.values()].flat()) }
  const verifier = { isSigned, isOwnCluster: (name: string) => audience.includes(name) }
  // A visiting node loads Raft when it needs it (../driver/order-on-demand.ts).
  const raft = settings.isVisitor ? undefined : await import('@halley/order/core')
  const node = new Node({
    Order: raft?.Order,
    self: identity.id,
    // Two nodes that were started from the same backup must not mistake each other's versions for
    // their own.
    actor: actorOfStart(sha256(`${storage.actor} ${identity.id}`).slice(0, 16), boot),
    boot,
    secret: randomBytes(32).toString('hex'),
    epoch: epochOf(storage),
    uptime: readUptime(storage),
    isVolatile: options.data === undefined,
    versions: versionsFile.initial,
    options: trust,
    disk: orderDisk(storage),
    sources: diskSources(storage),
    loadAtOnce: (key, isBulk): Copy | undefined => driver.loadAtOnce(key, isBulk),
    electorate: () => electorate.current,
    withSilent: (key, list): readonly string[] | undefined => driver.withSilent(key, list),
    classOf: (key) => classes().catalog.classOf(key),
    classGuard: (...asked) => classes().guard(...asked),
    indexes: () => classes().indexes.wanted,
    verifier
  })
  const feed = (input: Input): void => driver.feed(input)
  const requests = new OperatorRequests(feed, () => driver.order)
  const address = addressOf(options.listen?.[0])
  const operators = new Operators(options.operatorKeys ?? [], options.revokedKeys ?? [])
  const onObjectLog = options.onObjectLog && guarded(options.onObjectLog)
  const logs = new Logs(wallMs, onObjectLog)
  const getCache = new GetCache(() => counters.add('rememberedInvocations'))
  const activity: ClassActivity = new ClassActivity({
    self: identity.id,
    logs,
    catalog: () => classes().catalog,
    others: () => driver.others(),
    freeBytes: () => health.disk.space?.freeBytes,
    mayRead: (peer) => mayExport(trust, peer),
    send: (peer, message) => driver.tell(peer, message)
  })
  const driver: Driver = new Driver({
    node,
    activity,
    storage,
    sandbox,
    counters,
    requests,
    address,
    operators,
    logs,
    getCache,
    audience: () => audience.names,
    dropsCache: options.development === true ? randomDrops() : undefined,
    poster,
    refusals: health.refusals,
    whyAlone: () => health.whyAlone,
    log: health.log,
    onRun: options.development === true ? withWarnings(publishRun, onObjectLog) : publishRun,
    classes
  })
  closers.push(() => driver.stop())
  opened.diskWatchdog.onChange = (pace) => {
    feed({ type: 'node.symptom', symptom: 'disk', isPresent: pace === 'hung' })
    feed({ type: 'node.symptom', symptom: 'slow-disk', isPresent: pace === 'slow' })
  }
  return {
    node,
    driver,
    feed,
    sandbox,
    classes,
    requests,
    logs,
    activity,
    address,
    trust,
    verifier
  }
}

async function posterOf(destinations: Destinations): Promise<Poster | undefined> {
  if (destinations.size === 0) return undefined
  // Loaded on demand, so that other nodes never load TLS.
  const { Poster } = await import('../driver/webhooks/poster.ts')
  return new Poster(destinations)
}

async function startSandbox(
  { workers }: CreateNodeOptions,
  { limits, deployedLimits = limits }: NodeOptions,
  onStalled: (isStalled: boolean) => void
): Promise<Sandbox> {
  // Loaded on demand, so that a node that runs no handlers never loads the sandbox.
  const { createSandbox } = await import('@halley/sandbox')
  return createSandbox({
    attempts: true,
    onStalled,
    limits: sandboxLimits(limits),
    deployedLimits: deployedSandboxLimits(deployedLimits),
    ...defined({ workers })
  })
}

// The first message id of this run. Two runs draw the same number with a chance of 1 in 2^40; then
// one late answer may be mistaken for another request's.
function firstMessageId(): number {
  // The factor spreads these numbers over all ids below 2^52.
  return randomInt(2 ** 40) * 2 ** 12
}

// The address that handlers get as that of their node: the one that the node listens on.
function addressOf(multiaddr: string | undefined): string {
  return /^\/ip[46]\/([^/]+)/.exec(multiaddr ?? '')?.[1] ?? '127.0.0.1'
}

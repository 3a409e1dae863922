// Assembles a node: storage (open-node.ts), cores, clients and network. Stopping the node closes
// them in reverse order.
//
//   trust        whether this is a private cluster or an open network, and which peers may export
//                objects (options.ts)
//   audience     the name of this cluster in the requests that users sign (../auth/audience.ts)
//   standing     this node's role in the overlay: on probation, a home, leaving or visiting.
//                Undefined in a ring
//   electorate   the nodes whose majority has to agree before the Raft groups are created

import { randomBytes, randomInt } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { ClassActivity, type ClassParts, NodeClasses, releasesOf } from '@halley/classes'
import { guarded, onDemand, steadyMs, wallMs } from '@halley/clock'
import { type Input, Node, type NodeOptions, Proofs } from '@halley/cores'
import { Client, Logs, Operators, publicError } from '@halley/local-client'
import {
  actorOfStart,
  classLimitsOf,
  defined,
  deployedSandboxLimits,
  FORGET_MS,
  FRAME_BYTES,
  forgetAfter,
  formatPeerVersion,
  type Key,
  lowerLimits,
  MEETING_MS,
  mayExport,
  orderedKey,
  sandboxLimits,
  sha256,
  showDuration
} from '@halley/model'
import { createLibp2pNetwork, type Libp2pNetworkOptions, type Network } from '@halley/network'
import { lacksDescriptors } from '@halley/network/machine'
import type { Sandbox } from '@halley/sandbox'
import type { HalleyNode } from '../api/api.ts'
import { orderedApi } from '../api/ordered.ts'
import { ownedEntries } from '../api/owned.ts'
import { runningNode } from '../api/running-node.ts'
import { isSigned } from '../auth/signatures.ts'
import type { AskLeader } from '../backup/ask.ts'
import { GetCache } from '../driver/caches/get-cache.ts'
import type { Copy } from '../driver/caches/recent-copies.ts'
import { steadyNow } from '../driver/clock.ts'
import { clusterOptions, creationFactsOf, networkOpened } from '../driver/cluster/cluster.ts'
import {
  everyChange,
  handoverError,
  handoverFailed,
  onProbation,
  PROBATION_ENDED,
  watchNeighbours
} from '../driver/cluster/overlay.ts'
import { ringStart, waitForRingPeer } from '../driver/cluster/ring.ts'
import { epochOf, hasVersion, readUptime } from '../driver/disk/disk.ts'
import { NewcomerNote } from '../driver/disk/newcomer.ts'
import { orderDisk } from '../driver/disk/order-disk.ts'
import { asideRecords } from '../driver/disk/set-aside.ts'
import { diskSources } from '../driver/disk/sources.ts'
import { Driver } from '../driver/driver.ts'
import { randomDrops } from '../driver/handlers/cached.ts'
import { evaluate } from '../driver/handlers/evaluate.ts'
import { withWarnings } from '../driver/handlers/large-states.ts'
import { publishPrice, publishRun } from '../driver/handlers/method-runs.ts'
import { SandboxOnDemand } from '../driver/handlers/sandbox-on-demand.ts'
import { OperatorRequests } from '../driver/operator-requests.ts'
import { closedPaths, type Destinations } from '../driver/webhooks/destinations.ts'
import type { Poster } from '../driver/webhooks/poster.ts'
import { Copies } from '../health/copies.ts'
import { handlerLog } from '../health/peer-faults.ts'
import { OWN_VERSION } from '../health/versions.ts'
import { portsInRing } from '../old-data/ring-ports.ts'
import { JoiningTopics } from '../topics/joining.ts'
import { contentRouter, refuseLostPuts, signingAs } from '../topics/libp2p.ts'
import { classPartsOf } from './class-parts.ts'
import { checkOptions } from './mistakes.ts'
import { type Closers, type Opened, openNode } from './open-node.ts'
import { type CreateNodeOptions, isConfined, trustOf, withAddressLists } from './options.ts'

/** @throws HalleyError, as createNode says */
export async function assembleNode(options: CreateNodeOptions): Promise<HalleyNode> {
  checkOptions(options)
  const closers: Closers = []
  try {
    return await assemble(withAddressLists(options), closers)
  } catch (error) {
    await closeAll(closers)
    throw publicError(error)
  }
}

async function assemble(options: CreateNodeOptions, closers: Closers): Promise<HalleyNode> {
  const opened = await openNode(options, closers)
  const { settings, identity, counters, health, heldCount } = opened
  // The cores and the classes need each other, but only once the node runs.
  const cores = await createCores(opened, () => classes, closers)
  const { node, driver, requests } = cores
  const { standing } = node
  // A peer may announce classes, and so start a sweep, before the start is complete.
  const assembled = Promise.withResolvers<HalleyNode>()
  const stopping = new AbortController()
  // Each background task of classes may listen while it sleeps.
  setMaxListeners(0, stopping.signal)
  const clients = createClients(opened, cores, assembled.promise, stopping.signal)
  const classes: NodeClasses = new NodeClasses(clients.classParts)
  health.classes = classes
  const stopClasses = (): void => stopping.abort()
  closers.push(stopClasses)
  const router = options.contentRouting && {
    halleyTopics: () => contentRouter(() => assembled.promise.then(() => topics))
  }
  const services = router ? { ...options.services, ...router } : (options.services ?? {})
  const { network, neighbours } = await connect(
    { ...opened, options: { ...options, services } },
    cores,
    closers
  )
  refuseLostPuts(network.libp2p)
  const topics: JoiningTopics = new JoiningTopics(
    {
      ...signingAs(identity),
      client: clients.client,
      addresses: () => network.addresses(),
      awaitsAddress: () => network.awaitsAddress === true,
      isLocalOnly: () => network.isLocalOnly === true,
      coordinates: () => node.peers.coordinates.own,
      now: () => wallMs() + node.topicClockAhead(steadyNow(), wallMs()),
      sleep: clients.classParts.sleep,
      warn: (message, error) =>
        health.log({ level: 'warn', event: 'announce-failed', message, cause: error.message })
    },
    async (topics) => {
      const { realSwarms } = await import('../topics/swarm/real.ts')
      return realSwarms(topics, network, options, ({ message: cause }) =>
        health.log({
          level: 'warn',
          event: 'swarm-failed',
          message: 'a step of topics.join has failed',
          cause
        })
      )
    }
  )
  const copies = new Copies(requests, health.refusals)
  const { quorum, strict: isStrict } = settings
  const stores = (key: string) => hasVersion(opened.storage, key as Key)
  const { addressBook } = opened
  const isOpen = () => admitsStrangers(network)
  const watch = (onActivity: () => void) => (driver.onActivity = onActivity)
  const monitored = {
    node,
    network,
    isOpen,
    counters,
    quorum,
    isStrict,
    copies,
    requests,
    stores,
    hasSetAside: () => asideRecords(opened.storage).keys('', 1).length > 0,
    addressBook
  }
  closers.push(health.begin({ ...monitored, watch, lacksDescriptors, load: driver.load }))
  let isLeaving = false
  const running = runningNode({
    ...opened,
    ...cores,
    ...clients,
    network,
    classes,
    topics,
    owned: ownedEntries(driver, clients.client, identity.id, counters),
    releases: releasesOf(clients.classParts, classes),
    close: (leave = options.leaveOnStop === true) => {
      isLeaving = leave
      return closeAll(closers)
    }
  })
  assembled.resolve(running)
  classes.start()
  // `stopClasses` is listed a second time, so that the classes stop before the network. Otherwise
  // they would report its stop as a failure.
  closers.push(stopClasses)
  closers.push(async () => {
    neighbours?.check()
    // A home with a data folder is expected back, unless it has only just joined. So it hands over
    // only if it leaves for good: moving its copies would cost more than its absence.
    const isEphemeral =
      options.data === undefined || (heldCount === 0 && standing?.isNew(identity.id))
    let left =
      standing !== undefined && (isLeaving || isEphemeral) ? await requests.handOver(isLeaving) : 0
    // A handover has included the groups, and has had its time.
    if (standing?.role !== 'leaving') left = await requests.excuse()
    if (left > 0) health.log(handoverFailed(left))
    if (left > 0 && isLeaving) throw handoverError(left)
  })
  closers.push(() => topics.stop())
  return running
}

/** Whether any node beyond this machine may join. */
function admitsStrangers(network: Network): boolean {
  const cluster = network.cluster?.()
  return (
    cluster !== undefined && cluster.secret !== 'required' && !network.addresses().every(isConfined)
  )
}

type Cores = Awaited<ReturnType<typeof createCores>>

/** The cores, and the driver that carries out their effects. */
async function createCores(opened: Opened, classes: () => NodeClasses, closers: Closers) {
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
  const raft = settings.isVisitor ? undefined : await import('@halley/cores/raft')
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

/** The clients for both kinds of object, and what classes need of the node. */
function createClients(
  { settings, destinations, identity, counters, health, provider, storage }: Opened,
  { node, driver, sandbox, classes, requests, logs, activity, address, trust, verifier }: Cores,
  assembled: Promise<HalleyNode>,
  stopping: AbortSignal
) {
  const deployedLimits = () => (trust.isPrivate ? settings.deployedLimits : undefined)
  const limitsOf = (key: Key, isDeployed = false) => {
    const [limits, version] = [deployedLimits(), classes().catalog.classOf(key)]
    if (version === undefined) return isDeployed ? limits : undefined
    return limits && lowerLimits(limits, classLimitsOf(classes().sources.peek(version.hash) ?? ''))
  }
  const clientWith = (mark?: (key: Key) => Key): Client =>
    new Client(
      driver,
      identity.id,
      settings.quorum,
      counters,
      settings.limits,
      mark,
      provider,
      limitsOf,
      (key) => classes().catalog.checkHold(key)
    )
  const client = clientWith()
  const ask: AskLeader = (question) => requests.ask(question)
  const { api: ordered, ...scans } = orderedApi({
    clientWith,
    survey: (...request) => requests.survey(...request),
    ask,
    logs,
    importCatalog: (...entry) => classes().arrivals.importCatalog(...entry),
    admit: (...entry) => classes().arrivals.admit(...entry),
    importing: (...step) => classes().arrivals.importing(...step),
    raising: { wall: wallMs },
    recovered: () => classes().arrivals.recovered(),
    missingHomes: () => node.missingHomes?.count ?? 0,
    standing: { self: identity.id, trust },
    groups: () => node.groups
  })
  const proofs = new Proofs(trust, driver.now, verifier)
  const classParts: ClassParts = {
    ...classPartsOf(
      storage,
      health.log,
      async (cursor) => (await assembled).export(cursor),
      stopping
    ),
    ...scans,
    wall: () => node.peers.clocks.majorityTime(steadyNow(), wallMs()),
    eventRules: settings,
    closedPaths: (name) => closedPaths(destinations, name),
    askIndex: (question) => ask({ kind: 'index', question }),
    self: identity.id,
    clients: { plain: client, ordered: clientWith(orderedKey) },
    evaluate: (invocation) => evaluate(sandbox, invocation, { id: identity.id, address }),
    queries: {
      run: (asked) =>
        evaluate(sandbox, asked, { id: identity.id, address, logs, resumesInline: true }),
      prove: (request, caller) => proofs.prove(request, caller),
      signIn: provider,
      onPrice: publishPrice,
      secret: randomBytes(32).toString('hex')
    },
    get isPrivate() {
      return !trust.isOpenNetwork
    },
    get open() {
      return trust.isOpenNetwork ? trust : undefined
    },
    rooms: {
      ask: (group, query) => ask({ ...query, group }),
      groups: () => node.groups,
      signIn: provider,
      random: randomBytes,
      count: (name) => counters.add(name)
    },
    tally: activity.tally,
    others: () => driver.others(),
    announce: () => driver.announce()
  }
  return { client, ordered, deployedLimits, classParts }
}

/** Joins the network, and starts the driver. */
async function connect(
  opened: Opened,
  { node, driver, feed, sandbox, classes, trust }: Cores,
  closers: Closers
) {
  const { options, settings, audience, identity, health } = opened
  const { storedRing, addressBook, countHeld } = opened
  const isJoining = (options.bootstrap ?? []).length > 0
  const lastPorts = addressBook.ports ?? portsInRing(identity.id, storedRing)
  const started = Promise.withResolvers<void>()
  const cluster = await clusterOptions({
    ...opened,
    self: identity.id,
    isOpen: trust.isOpenNetwork,
    onKept: (kept) => {
      audience.kept = kept
      feed({ type: 'order.creationFacts', ...creationFactsOf(kept, identity.id, isJoining) })
    },
    onExposed: (peer) => {
      if (trust.isOpenNetwork) return
      Object.assign(trust, { isOpenNetwork: true, isPrivate: false })
      health.log(networkOpened(peer))
      feed({ type: 'cluster.opened' })
      // Some parts follow the neighbours only on an open network.
      neighbours?.repeat()
    },
    holdsOrderedData: () => node.holdsOrderedData,
    feed,
    started: started.promise
  })
  const { standing } = node
  let neighbours: ReturnType<typeof watchNeighbours> | undefined
  const newcomer = standing && new NewcomerNote(opened.storage, countHeld() === 0)
  const role = {
    stores: !settings.isVisitor,
    // Only the answer to its first greeting may show that the network is open. A private cluster
    // lets no newcomer wait.
    isNewcomer: () => newcomer?.isSet === true && !settings.isClosed,
    isEstablished: () => standing?.isEstablished === true,
    isLate: () => standing?.isLate === true
  }
  const onRole = (id: string, stores: boolean): void => {
    if (id === identity.id && standing?.role !== 'leaving')
      health.log(stores ? PROBATION_ENDED : onProbation(showDuration(settings.probationMs)))
    feed({ type: 'placement.role', node: id, stores })
    neighbours?.check()
  }
  // Neighbours are checked at each connection, because a restarted node answers "not found" only
  // when its former neighbours are back.
  const onConnected = (peer: string, agent: string): void => {
    driver.events.onConnected(peer, agent)
    neighbours?.check()
  }
  const events = {
    ...driver.events,
    onConnected,
    onRole,
    onHandlerFailed: handlerLog(health.log, steadyMs)
  }
  const forgetAfterMs = settings.isClosed ? forgetAfter(settings.standInAfterMs) : FORGET_MS
  const network = await joinNetwork(opened, { cluster, role, events, lastPorts, forgetAfterMs })
  closers.push(() => network.stop())
  closers.push(keepAddressBook(opened, network, { node, driver }))
  driver.start(
    network,
    ...(settings.placement === 'ring' ? [ringStart(storedRing, options, network)] : [])
  )
  started.resolve()
  // After a restart of all nodes, the sandbox then loads during the elections instead of after
  // them.
  if (classes().catalog.records.size > 0) sandbox.warmUp()
  if (standing !== undefined)
    neighbours = watchNeighbours(network, (input) => {
      feed(input)
      if (standing.role === 'home' && input.neighbours.length > 1) newcomer?.clear()
    })
  closers.push(() => neighbours?.stop())
  const isRefusedByCluster = network.cluster?.().misfit !== undefined
  if (storedRing === undefined && isJoining && !isRefusedByCluster) await waitForRingPeer(node)
  return { network, neighbours }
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

async function joinNetwork(
  { options, addressBook, identity }: Opened,
  {
    events,
    ...parts
  }: Pick<Libp2pNetworkOptions, 'cluster' | 'role' | 'events' | 'lastPorts' | 'forgetAfterMs'>
): ReturnType<typeof createLibp2pNetwork> {
  const { listen, announce = [], bootstrap = [], mdns, upnp, transports, services } = options
  return createLibp2pNetwork({
    ...parts,
    privateKey: identity.privateKey,
    listen: listen ?? [`/ip4/${mdns ? '0.0.0.0' : '127.0.0.1'}/tcp/0`],
    announce,
    agent: formatPeerVersion(OWN_VERSION),
    bootstrap,
    met: addressBook.nodes,
    mdns: mdns ?? false,
    upnp: upnp ?? false,
    transports: [transports ?? []].flat(),
    services: services ?? {},
    ...defined({ relayConnections: options.relay, relayBytesPerSecond: options.relayBytes }),
    maxFrameBytes: FRAME_BYTES,
    maxQueuedBytes: 8 * FRAME_BYTES,
    events: {
      ...events,
      onListening: (ports) => {
        void addressBook.writePorts(ports)
        // If the node is killed before it has met others, it still knows its bootstrap nodes at the
        // next start. They are stored only now that the network has accepted their addresses, so no
        // invalid one is kept.
        void addressBook.add(bootstrap)
      }
    }
  })
}

/** The changes of the address book within this time are written together. */
const ADDRESS_BOOK_MS = 500

/**
 * Keeps the address book, the electorate and the members' versions up to date. Returns a function
 * that stops this, after a last update.
 */
function keepAddressBook(
  { addressBook, electorate, versionsFile }: Opened,
  network: Network,
  { node, driver }: Pick<Cores, 'node' | 'driver'>
): () => Promise<void> {
  let isSettled = false
  const write = async (): Promise<void> => {
    const peers = network.peers().filter(({ visitor }) => !visitor)
    // The electorate matters only until the groups are created, and only outside a ring.
    const hasVote = node.groups === undefined && node.membership === undefined
    await Promise.all([addressBook.write(peers), hasVote && electorate.update(peers, isSettled)])
  }
  const writeVersions = (): Promise<void> => versionsFile.update(node.peers.versions.stored)
  void Promise.all([write(), writeVersions()])
  const settling = setTimeout(() => {
    isSettled = true
    void write()
  }, MEETING_MS).unref()
  const versions = onDemand(ADDRESS_BOOK_MS, () => void writeVersions())
  driver.onIterationEnded = () =>
    versionsFile.lacks(node.peers.versions.stored) && versions.request()
  const ends = [
    () => clearTimeout(settling),
    everyChange(network, ADDRESS_BOOK_MS, () => void write()),
    versions.stop
  ]
  return async () => {
    for (const end of ends) end()
    await Promise.all([write(), writeVersions()])
  }
}

/** Closes everything, and then throws the first error, if there was one. */
async function closeAll(closers: Closers): Promise<void> {
  const errors: unknown[] = []
  for (let close = closers.pop(); close !== undefined; close = closers.pop()) {
    try {
      await close()
    } catch (error) {
      errors.push(error)
    }
  }
  if (errors.length > 0) throw publicError(errors[0])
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

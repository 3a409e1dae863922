// Starts a node (`@halley/node`), and adds the parts of the public API: clients, classes and
// topics. Stopping the node closes everything in reverse order.

import { randomBytes } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import type { AskLeader } from '@halley/backups'
import { type ClassParts, NodeClasses, releasesOf } from '@halley/classes'
import { wallMs } from '@halley/clock'
import { Client, publicError } from '@halley/local-client'
import { classLimitsOf, type Key, lowerLimits, orderedKey } from '@halley/model'
import type { Network } from '@halley/network'
import { lacksDescriptors } from '@halley/network/machine'
import {
  type Closers,
  type Cores,
  type CreateNodeOptions,
  checkOptions,
  closedPaths,
  connect,
  createCores,
  handoverError,
  handoverFailed,
  isConfined,
  type Opened,
  openNode,
  publishPrice,
  steadyNow,
  withAddressLists
} from '@halley/node'
import { Proofs } from '@halley/node/cores'
import { asideRecords, hasVersion } from '@halley/node/disk'
import { evaluate } from '@halley/node/handlers'
import { Copies } from '@halley/node/health'
import { JoiningTopics } from '@halley/topics'
import { contentRouter, refuseLostPuts, signingAs } from '@halley/topics/libp2p'
import type { HalleyNode } from '../api/api.ts'
import { orderedApi } from '../api/ordered.ts'
import { ownedEntries } from '../api/owned.ts'
import { runningNode } from '../api/running-node.ts'
import { classPartsOf } from './class-parts.ts'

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
      const { realSwarms } = await import('@halley/topics/real-swarms')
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
    // A node hands its data over if it leaves for good, or is not expected back: it has no data
    // folder, or has only just joined. Any other node keeps its copies, because moving them would
    // cost more than its absence.
    const isEphemeral =
      options.data === undefined || (heldCount === 0 && standing?.isNew(identity.id))
    let left =
      standing !== undefined && (isLeaving || isEphemeral) ? await requests.handOver(isLeaving) : 0
    // Wait until no Raft group needs this node for its majority. After a handover that is skipped,
    // because the handover has included the groups, and has waited for them.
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

/** The clients for both kinds of object, and what classes need of the node. */
function createClients(
  { settings, destinations, identity, counters, health, provider, storage }: Opened,
  { node, driver, sandbox, classes, requests, logs, activity, address, trust, verifier }: Cores,
  assembled: Promise<HalleyNode>,
  stopping: AbortSignal
) {
  const deployedLimits = () => (trust.isPrivate ? settings.deployedLimits : undefined)
  // The limits of deployed code for a key, lowered by those that its class declares. Undefined if
  // the node's ordinary limits apply.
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

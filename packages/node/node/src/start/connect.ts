// The third step of a start: joins the network, and starts the driver.
//
//   standing     this node's role in the overlay: on probation, a home, leaving or visiting.
//                Undefined in a ring
//   electorate   the nodes whose majority has to agree before the Raft groups are created
import { defined } from '@halley/basics'
import { onDemand, steadyMs } from '@halley/clock'
import { formatPeerVersion } from '@halley/membership'
import { FORGET_MS, FRAME_BYTES, forgetAfter, MEETING_MS, showDuration } from '@halley/model'
import { createLibp2pNetwork, type Libp2pNetworkOptions, type Network } from '@halley/network'
import { clusterOptions, creationFactsOf, networkOpened } from '../driver/cluster/cluster.ts'
import {
  everyChange,
  onProbation,
  PROBATION_ENDED,
  watchNeighbours
} from '../driver/cluster/overlay.ts'
import { ringStart, waitForRingPeer } from '../driver/cluster/ring.ts'
import { NewcomerNote } from '../driver/disk/newcomer.ts'
import { handlerLog } from '../health/peer-faults.ts'
import { OWN_VERSION } from '../health/versions.ts'
import { portsInRing } from '../old-data/ring-ports.ts'
import type { Cores } from './create-cores.ts'
import type { Closers, Opened } from './open-node.ts'

export async function connect(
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
    // A node without a required secret calls itself a newcomer even if its cluster seems private,
    // because only the answer to its first greeting may show that the network is open. That does no
    // harm, since a private cluster has no probation.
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

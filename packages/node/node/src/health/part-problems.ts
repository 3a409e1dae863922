// The findings (findings.ts) that parts of the node keep track of themselves: the network, the
// disk, the identity provider and the classes. health.ts asks the parts again for each report, so
// nothing is kept here.

import { MAX_NAMED, someOf } from '@halley/basics'
import { bareKey } from '@halley/model'
import type { Network } from '@halley/network'
import { type QuorumView, whyAlone } from './diagnosis.ts'
import type { Finding } from './findings.ts'
import { takenPortFinding } from './udp-port.ts'

type Connections = Pick<
  Network,
  'cluster' | 'refusedPeers' | 'bootstrapDials' | 'closedUdpPort' | 'takenUdpPorts'
>

export const STOPPING: Finding = {
  kind: 'stopping',
  level: 'info',
  message: 'this node is about to stop',
  remedy: 'Send requests to another node',
  beforeStop: 'this node is about to stop',
  unready: 'the node is about to stop'
}

const UNCONFIRMED =
  'this node has set aside old copies that no other home confirms: their objects were deleted while it was away, and perhaps created again, or these are the last copies'

const SAVE_OR_DROP =
  'Save them with "halley export FILE --set-aside" at this node, and restore those that you want with "halley import FILE --if-absent [KEY…]". Then drop them with "halley repair --drop-set-aside"'

export const SET_ASIDE: Finding = {
  kind: 'objects-set-aside',
  message: UNCONFIRMED,
  remedy: SAVE_OR_DROP,
  warning: `${UNCONFIRMED}. ${SAVE_OR_DROP}`
}

/** The remedies for the parts that report plain sentences, by kind. */
const REMEDIES = {
  'object-lost': 'Write the damaged objects again, or restore them from a backup',
  'jwt-keys-unavailable': 'Check --jwt-keys and the identity provider',
  'folder-set-aside': 'Restore or delete the folders that were set aside',
  'class-migrating': 'Wait for the migrations, and deploy fixed code if they fail'
}

/** A finding for each sentence that a part reports. */
export function warningFindings(
  kind: keyof typeof REMEDIES,
  warnings: string | readonly string[] = []
): Finding[] {
  return [warnings]
    .flat()
    .map((warning) => ({ kind, message: warning, remedy: REMEDIES[kind], warning }))
}

/** @param lost the keys whose only copy the disk has damaged */
export function lossFindings(lost: ReadonlySet<string>): Finding[] {
  if (lost.size === 0) return []
  const keys = [...lost].map((key) => JSON.stringify(bareKey(key)))
  return warningFindings(
    'object-lost',
    `since the start, the disk has damaged the only copy of ${someOf(keys)}`
  )
}

export function portFindings({ closedUdpPort, takenUdpPorts = [] }: Connections): Finding[] {
  if (takenUdpPorts.length > 0) return takenUdpPorts.map(takenPortFinding)
  if (closedUdpPort === undefined) return []
  const message = `no lookup arrives at UDP port ${closedUdpPort}, so other nodes have to connect for theirs`
  const remedy = `Open UDP port ${closedUdpPort}`
  return [{ kind: 'udp-port-closed', message, remedy, warning: `${message}: open that port` }]
}

/**
 * A finding for each peer that this node has refused. If it is this node that does not fit into the
 * cluster (`misfit`), one of the findings makes it unready.
 */
export function mismatchFindings(network: Connections): Finding[] {
  const misfit = network.cluster?.().misfit
  const unready = `the node does not fit into its cluster: ${misfit}`
  const refused = network.refusedPeers?.().slice(0, MAX_NAMED) ?? []
  const findings = refused.map(
    ({ peer, clash, reason, remedy }): Finding => ({
      kind: 'node-refused',
      nodes: [peer],
      message: reason,
      remedy,
      warning: clash === 'cluster' ? `${reason}. ${remedy}` : reason,
      unready: reason === misfit ? unready : undefined
    })
  )
  if (misfit === undefined || findings.some((finding) => finding.unready !== undefined))
    return findings
  const remedy = 'Start this node with the same settings as the others'
  return [...findings, { kind: 'node-misfit', message: unready, remedy, unready }]
}

/**
 * Why this node has no peers, if it has none and should.
 * @param remembered the nodes in the address book
 */
export function isolationFinding(
  network: Connections,
  view: QuorumView,
  remembered: readonly string[]
): Finding | undefined {
  const bootstrap = network.bootstrapDials ?? new Map()
  // A refusal is a problem of its own, so only the warning includes it.
  const message = whyAlone(view, { refusal: undefined, bootstrap, remembered })
  if (message === undefined) return undefined
  const refusal = network.cluster?.().misfit ?? mismatchFindings(network)[0]?.warning
  const common = {
    message,
    remedy: 'Check the other nodes, the network and --bootstrap',
    warning: whyAlone(view, { refusal, bootstrap, remembered })
  }
  if (bootstrap.size > 0) return { ...common, kind: 'bootstrap-failed' }
  const nodes = view.peers.length > 0 ? view.peers.map(({ id }) => id) : remembered
  if (nodes.length === 0) return { ...common, kind: 'peers-unknown', isShortage: true }
  return { ...common, kind: 'peers-unreachable', nodes, repeats: ['node-down'] }
}

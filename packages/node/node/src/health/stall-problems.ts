// The findings about stalls, for lasting-problems.ts. A node stalls if it still answers, but its
// disk hangs or is slow, or its sandbox is silent (dht/request-path/src/stalls.ts). Nodes tell
// their peers, so these report the stall too. Any storing peer can claim a stall, so a claim never
// has a worse effect on the report than that peer's absence would.
import { someOf } from '@halley/basics'
import {
  countUp,
  type QuorumView,
  quorumShortageWithoutOne,
  RAISE_DESCRIPTORS,
  RELIEVE_DISK,
  REPAIR_DISK
} from './diagnosis.ts'
import type { Finding } from './findings.ts'
import type { Snapshot } from './snapshot.ts'

export function hungDisks(snapshot: Snapshot): Finding | undefined {
  const nodes = snapshot.symptoms?.disk ?? []
  if (nodes.length === 0) return undefined
  const message = `the disk of ${namesOf(snapshot, nodes)} hangs`
  const others = without(snapshot, nodes)
  const failsWrites = countUp(others) < snapshot.quorum.w
  const isAffected = failsWrites || includesSelf(snapshot, nodes)
  // In a ring, no other node takes over the copies of a member.
  const isNeeded = snapshot.isRing || quorumShortageWithoutOne(others) !== undefined
  return {
    kind: 'disk-hangs',
    level: isAffected ? 'error' : 'warn',
    nodes,
    message,
    remedy: REPAIR_DISK,
    beforeStop: isAffected || isNeeded ? message : undefined,
    failing: failsWrites ? message : undefined,
    // A lone node, or a cluster whose disks all hang, keeps serving as well as it can.
    unready: isAffected && countUp(others) > 0 ? message : undefined
  }
}

export function silentSandboxes(snapshot: Snapshot): Finding | undefined {
  const nodes = snapshot.symptoms?.sandbox ?? []
  if (nodes.length === 0) return undefined
  const message = `the sandbox of ${namesOf(snapshot, nodes)} does not answer`
  const isOwn = includesSelf(snapshot, nodes)
  const isEverywhere = countUp(without(snapshot, nodes)) === 0
  return {
    kind: 'sandbox-silent',
    level: isOwn || isEverywhere ? 'error' : 'warn',
    nodes,
    message,
    remedy:
      isOwn && snapshot.lacksDescriptors
        ? RAISE_DESCRIPTORS
        : 'Check that the node has the file descriptors, the memory and the threads for its workers. If it does not recover by itself, restart it',
    failing: isEverywhere ? message : undefined,
    unready: isOwn && !isEverywhere ? message : undefined
  }
}

export function slowDisks(snapshot: Snapshot): Finding | undefined {
  const nodes = snapshot.symptoms?.['slow-disk'] ?? []
  if (nodes.length === 0) return undefined
  return {
    kind: 'disk-slow',
    nodes,
    message: `the disk of ${namesOf(snapshot, nodes)} is slow, which delays writes`,
    remedy: RELIEVE_DISK
  }
}

function namesOf({ self }: Snapshot, nodes: readonly string[]): string {
  return someOf(nodes.map((node) => (node === self ? 'this node' : node)))
}

function includesSelf({ self }: Snapshot, nodes: readonly string[]): boolean {
  return nodes.some((node) => node === self)
}

/** The cluster as it would be if these nodes stored nothing. */
function without(snapshot: Snapshot, nodes: readonly string[]): QuorumView {
  const peers = snapshot.peers.filter(({ id }) => !nodes.includes(id))
  return {
    peers,
    quorum: snapshot.quorum,
    isVisitor: snapshot.isVisitor || includesSelf(snapshot, nodes)
  }
}

// The problems of nodes that answer, but cannot do their work or are slow at it (dht/request-path/src/stalls.ts). Their peers report them too.
import { someOf } from '@halley/model'
import { countUp, REPAIR_DISK } from './diagnosis.ts'
import type { Finding } from './findings.ts'
import type { Snapshot } from './snapshot.ts'

export function hungDisks(snapshot: Snapshot): Finding | undefined {
  const nodes = snapshot.symptoms?.disk ?? []
  if (nodes.length === 0) return undefined
  const message = `the disk of ${namesOf(snapshot, nodes)} hangs`
  const lacksQuorum = countWithout(snapshot, nodes) < snapshot.quorum.w
  return {
    kind: 'disk-hangs',
    level: 'error',
    nodes,
    message,
    remedy: REPAIR_DISK,
    beforeStop: message,
    failing: lacksQuorum ? message : undefined,
    unready: isBetterAvoided(snapshot, nodes) ? message : undefined
  }
}

export function silentSandboxes(snapshot: Snapshot): Finding | undefined {
  const nodes = snapshot.symptoms?.sandbox ?? []
  if (nodes.length === 0) return undefined
  const message = `the sandbox of ${namesOf(snapshot, nodes)} does not answer`
  return {
    kind: 'sandbox-silent',
    level: 'error',
    nodes,
    message,
    remedy:
      'Check that the node has the memory and the threads for its workers. If it does not recover by itself, restart it',
    failing: countWithout(snapshot, nodes) === 0 ? message : undefined,
    unready: isBetterAvoided(snapshot, nodes) ? message : undefined
  }
}

export function slowDisks(snapshot: Snapshot): Finding | undefined {
  const nodes = snapshot.symptoms?.['slow-disk'] ?? []
  if (nodes.length === 0) return undefined
  return {
    kind: 'disk-slow',
    nodes,
    message: `the disk of ${namesOf(snapshot, nodes)} is slow, which delays writes`,
    remedy: 'Look for other load on that disk, or move the data folder to a faster one'
  }
}

function namesOf({ self }: Snapshot, nodes: readonly string[]): string {
  return someOf(nodes.map((node) => (node === self ? 'this node' : node)))
}

/** How many other storing nodes than these are up. */
function countWithout({ self = '', peers, quorum, isVisitor }: Snapshot, nodes: readonly string[]): number {
  const others = peers.filter(({ id }) => !nodes.includes(id))
  return countUp({ peers: others, quorum, isVisitor: isVisitor || nodes.includes(self) })
}

/** If no node is better off, a load balancer would take them all out of rotation, and so end the reads that still work. */
function isBetterAvoided(snapshot: Snapshot, nodes: readonly string[]): boolean {
  return nodes.some((node) => node === snapshot.self) && countWithout(snapshot, nodes) > 0
}

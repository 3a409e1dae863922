// Helpers that answer an operator's questions about a snapshot of the node: whether enough nodes
// are up for a quorum, why the node is alone, and what to do about missing nodes or copies. They
// return numbers and sentences. The files that make findings (findings.ts lists them) and the log
// (event-monitor.ts) share them, so that they give the same advice.
import { MAX_NAMED, someOf } from '@halley/basics'
import { isFullyReplicated } from './copies.ts'
import { MAX_PEERS } from './groups-monitor.ts'
import type { Snapshot } from './snapshot.ts'

export type QuorumView = Pick<Snapshot, 'peers' | 'quorum' | 'isVisitor'>

export const MAKE_ROOM = 'Make room on the nodes that refuse writes, or check their disks'
export const REPAIR_DISK =
  'Check the disk that hangs, or its network volume: the node then returns by itself'
export const RELIEVE_DISK =
  'Look for other load on the slow disk, or move the data folder to a faster one'
export const SET_CLOCK = 'Set the clock. Until then, other nodes handle lifetimes and timers'
export const RAISE_DESCRIPTORS =
  'Raise the limit of file descriptors (ulimit -n), or close connections'

/** How many nodes that store are up, this one included. */
export function countUp({ peers, isVisitor }: QuorumView): number {
  return (isVisitor ? 0 : 1) + peers.filter(({ up }) => up).length
}

/** The ids of the peers that are known to be down. */
export function downOf({ peers }: QuorumView): string[] {
  return peers.flatMap(({ id, up }) => (up === false ? id : []))
}

/** A message if too few nodes are up for a quorum. */
export function quorumShortage(view: QuorumView): string | undefined {
  const need = Math.max(view.quorum.r, view.quorum.w)
  const up = countUp(view)
  if (up >= need) return undefined
  return `reads and writes need ${need} nodes, and ${up} ${up === 1 ? 'is' : 'are'} up`
}

/** A message if the loss of this node would leave too few for a quorum. */
export function quorumShortageWithoutOne(view: QuorumView): string | undefined {
  const need = Math.max(view.quorum.r, view.quorum.w)
  if (view.isVisitor || countUp(view) > need) return undefined
  return need === 1
    ? 'this is the only node that is up'
    : `reads and writes need ${need} nodes, and no more are up`
}

/**
 * Why requests for always-writable objects fail, if they do.
 * @param refusing how many nodes refuse writes, this one included
 */
export function whyRequestsFail(snapshot: Snapshot, refusing: number): string | undefined {
  const { n, r, w } = snapshot.quorum
  const shortage = quorumShortage(snapshot)
  if (shortage !== undefined) return shortage
  if (countUp(snapshot) - refusing < w) return `too few nodes have room for writes, which need ${w}`
  // Only homes can confirm that a key is absent, and only they count in a strict quorum. In a large
  // network, nodes that are down rarely share a key.
  const down = downOf(snapshot)
  const tolerated = n - (snapshot.isStrict ? Math.max(r, w) : r)
  if (down.length <= tolerated || snapshot.peers.length > MAX_PEERS) return undefined
  return `some keys may have too few homes without ${someOf(down)}`
}

/** What to do about nodes that are down. @param them how the sentence refers to these nodes */
export function adviceOnDown(snapshot: Snapshot, them: string): string {
  const { isRing, quorum } = snapshot
  const start = `Start ${them} again`
  const leave = 'run "halley leave" with the id of a node that will never return'
  if (quorumShortage(snapshot) !== undefined)
    return `${start}: requests fail until enough nodes are up`
  if (countUp(snapshot) < quorum.n)
    return `${start}, or add a node${isRing ? ` and ${leave}` : ''}: none is left to take the missing copies`
  if (isRing) return `${start}, or ${leave}`
  // The nodes that are down may have half or more of an object's N copies.
  if (2 * downOf(snapshot).length >= quorum.n)
    return `${start}: some objects may have too few of their copies on the other nodes`
  return `${start}, or do nothing: other nodes take the missing copies`
}

/** Whether other nodes have taken the place of those that are down. */
function areReplaced(snapshot: Snapshot): boolean {
  const { copies, isRing, quorum } = snapshot
  if (isRing || copies === undefined || !isFullyReplicated(copies)) return false
  // A count cannot see an object whose copies are all on nodes that are down.
  if (downOf(snapshot).length >= quorum.n) return false
  return countUp(snapshot) >= quorum.n && whyRequestsFail(snapshot, 0) === undefined
}

/**
 * What to do if disks hang or are slow, and no other node is down. A node with a slow disk seems
 * down whenever a write to it times out.
 */
export function adviceOnDisks(snapshot: Snapshot): string | undefined {
  const slow = snapshot.symptoms?.['slow-disk'] ?? []
  if (downOf(snapshot).some((node) => !slow.includes(node))) return undefined
  if (snapshot.symptoms?.disk !== undefined) return REPAIR_DISK
  return slow.length > 0 ? RELIEVE_DISK : undefined
}

/** What to do about missing nodes or copies. Undefined if none are missing. */
export function remedyOf(snapshot: Snapshot): string | undefined {
  const { quorum, copies } = snapshot
  const onDisks = adviceOnDisks(snapshot)
  const down = downOf(snapshot).length
  const up = countUp(snapshot)
  if (down > 0) {
    if (onDisks !== undefined) return onDisks
    const them = down === 1 ? 'the missing node' : 'the missing nodes'
    if (areReplaced(snapshot))
      return `Start ${them} again, or do nothing: the other nodes have all copies`
    return adviceOnDown(snapshot, them)
  }
  if (up < quorum.n)
    return `Start more nodes: each object should be on ${quorum.n}, and ${up} ${up === 1 ? 'is' : 'are'} up`
  if (snapshot.disk !== undefined || copies?.refusing !== undefined) return MAKE_ROOM
  if (onDisks !== undefined) return onDisks
  if (copies === undefined || copies.short.length === 0) return undefined
  return 'Wait: the nodes are making new copies by themselves'
}

export interface Isolation {
  /** Why a node of the cluster has refused this one, or the other way round. */
  readonly refusal: string | undefined
  /** The result of the last dial of each bootstrap address. */
  readonly bootstrap: ReadonlyMap<string, string>
  /**
   * The nodes in the address book. After a restart they are not among the peers until they answer.
   */
  readonly remembered?: readonly string[]
}

/** Why a node without connections has none. Undefined if it is meant to run on its own. */
export function whyAlone(
  view: QuorumView,
  { refusal, bootstrap, remembered = [] }: Isolation
): string | undefined {
  const dials = [...bootstrap]
    .slice(0, MAX_NAMED)
    .map(([address, outcome]) => `${address} (${outcome})`)
  const alone = 'this node is alone, because'
  if (dials.length > 0)
    return `${alone} it cannot join through its bootstrap address ${dials.join(' or ')}${refusal === undefined ? '' : `: ${refusal}`}`
  if (view.peers.length > 0)
    return `${alone} it cannot reach ${someOf(view.peers.map(({ id }) => id))}`
  if (quorumShortage(view) === undefined) return undefined
  if (remembered.length > 0) return `${alone} it cannot reach ${someOf(remembered)}`
  return `${alone} it has no bootstrap address, and knows no other node`
}

/** `12D3KooWA is`, `12D3KooWA, 12D3KooWB are`, `12D3KooWA, 12D3KooWB, 12D3KooWC and 14 more are` */
export function nodesAre(ids: readonly string[]): string {
  return `${someOf(ids)} ${ids.length === 1 ? 'is' : 'are'}`
}

// Generates ("draws") the random faults of a simulated run with ordered objects. Nothing limits how
// many strike at once, so in some runs a Raft group permanently loses its majority.
// An "aim" is a fault that waits for a moment in Raft (`on`), such as an election, and then strikes
// with its `blow` (aims.ts).
import type { Millis, Prng } from '@halley/basics'
import type { NodeId } from '@halley/model'
import type { Aim, FaultStep } from '../plan/plan.ts'

export interface FaultOptions {
  readonly nodes: readonly NodeId[]
  readonly founders: number
  /** About how long the clients are busy. */
  readonly spanMs: Millis
  readonly isRing: boolean
  /** No faults: nodes only join. */
  readonly fair: boolean
}

/** A fault without its time. */
type Untimed<Step = FaultStep> = Step extends unknown ? Omit<Step, 'atMs'> : never

export function drawFaults(prng: Prng, wishes: FaultOptions): FaultStep[] {
  const { nodes, founders, spanMs, fair } = wishes
  const joins = nodes
    .slice(founders)
    .map(
      (node): FaultStep => ({ atMs: prng.below(spanMs), do: 'join', node, via: nodes[0] as NodeId })
    )
  // Each world has only some kinds of fault, so that each kind is frequent somewhere.
  const kinds = KINDS.filter(() => prng.chance(0.3))
  const faults = Array.from({ length: fair ? 0 : 1 + prng.below(8) }, (): FaultStep => {
    // One fault in ten strikes within the first 300 ms, while the first request creates the groups.
    const atMs = prng.below(prng.chance(0.1) ? 300 : spanMs)
    const forMs = 1 + prng.below(prng.pick([300, 3_000, 6_000]))
    const draw = kinds.length === 0 || prng.chance(0.25) ? drawAim : prng.pick(kinds)
    return { atMs, ...draw({ prng, node: prng.pick(nodes), forMs, ...wishes }) }
  })
  const elections = fair ? [] : drawElectionAims(prng.fork('elections'), spanMs)
  return [...joins, ...faults, ...elections].sort((a, b) => a.atMs - b.atMs)
}

/**
 * Targeted faults (aims.ts) around elections: two candidates in one term, and a crash just after a
 * vote.
 */
function drawElectionAims(prng: Prng, spanMs: Millis): Aim[] {
  const aim = { do: 'aim', atMs: prng.below(spanMs), afterMs: 0, forMs: 3_000, times: 1 } as const
  const aims: Aim[] = [
    { ...aim, on: 'heartbeat', blow: 'tie' },
    { ...aim, on: 'vote', blow: 'crash-alone' }
  ]
  return aims.filter(() => prng.chance(0.15))
}

/** One long fault of one node or one link, after the groups have formed. */
export function drawSingleFault(prng: Prng, nodes: readonly NodeId[]): FaultStep {
  const node = prng.pick(nodes)
  const other = prng.pick(nodes.filter((one) => one !== node))
  const time = { atMs: 5_000 + prng.below(2_000), forMs: 12_000 }
  return prng.pick<FaultStep>([
    { ...time, do: prng.pick(['crash', 'stall', 'full-disk'] as const), node },
    { ...time, do: 'partition', from: [node] },
    { ...time, do: 'cut', from: [node], to: prng.pick([[other], nodes]) },
    { ...time, do: 'cut', from: nodes, to: [node] },
    { ...time, do: 'flap', from: node, to: other, downMs: prng.pick([2_000, 12_000]), upMs: 500 }
  ])
}

/**
 * A node restarts on an earlier snapshot of its disk without noticing, and so stays a member of its
 * groups. A second node has missed the same writes. The others may restart too, so that no leader
 * remembers who had what. All nodes can reach each other by then, because otherwise no protocol
 * could tell this from a crash.
 */
export function drawRollback(prng: Prng, nodes: readonly NodeId[]): FaultStep[] {
  const node = prng.pick(nodes)
  const lagging = prng.pick(nodes.filter((one) => one !== node))
  const [atMs, forMs] = [5_000 + prng.below(1_000), 500 + prng.below(3_000)]
  const restarted = nodes.filter((one) => one !== node && prng.chance(0.6))
  return [
    { atMs, do: 'restore', node, forMs, unnoticed: true },
    { atMs, do: 'crash', node: lagging, forMs },
    ...restarted.map(
      (one): FaultStep => ({ atMs: atMs + forMs - 1, do: 'crash', node: one, forMs: 1 })
    )
  ]
}

/** A node leaves the ring while another one, which may be its only successor, is paused. */
export function drawLeave(prng: Prng, nodes: readonly NodeId[]): FaultStep[] {
  const node = prng.pick(nodes)
  const atMs = 5_000 + prng.below(1_000)
  const paused = prng.pick(nodes.filter((one) => one !== node))
  return [
    { atMs, do: 'stall', node: paused, forMs: 1_000 + prng.below(6_000) },
    { atMs: atMs + prng.below(500), do: 'leave', node }
  ]
}

type Kind = (
  drawn: FaultOptions & { readonly prng: Prng; readonly node: NodeId; readonly forMs: Millis }
) => Untimed

const KINDS: readonly Kind[] = [
  ({ node, forMs }) => ({ do: 'crash', node, forMs }),
  ({ node, forMs }) => ({ do: 'stall', node, forMs }),
  ({ node, forMs }) => ({ do: 'sleep', node, forMs }),
  ({ prng, nodes, forMs }) => ({ do: 'partition', from: someOf(prng, nodes), forMs }),
  ({ prng, nodes, forMs }) => ({
    do: 'cut',
    from: someOf(prng, nodes),
    to: someOf(prng, nodes),
    forMs
  }),
  ({ prng, nodes, node, forMs }) => ({
    do: 'flap',
    from: node,
    to: prng.pick(nodes),
    downMs: 100 + prng.below(4_000),
    upMs: 50 + prng.below(1_000),
    forMs
  }),
  ({ prng, nodes, node }) => ({ do: 'break', from: node, to: prng.pick(nodes) }),
  ({ prng, node, forMs }) => ({ do: 'slow-links', node, factor: 5 + prng.below(100), forMs }),
  ({ prng, node }) => ({
    do: 'clock',
    node,
    byMs: prng.pick([-1, 1]) * prng.below(prng.pick([5_000, 100_000, 86_400_000]))
  }),
  ({ prng, node, forMs }) => ({ do: 'slow-disk', node, addMs: prng.below(2_000), forMs }),
  ({ prng, node, forMs }) => ({
    do: prng.pick(['full-disk', 'broken-disk'] as const),
    node,
    forMs
  }),
  ({ node, forMs }) => ({ do: 'restore', node, forMs }),
  ({ node }) => ({ do: 'wipe', node }),
  ({ prng, node }) => ({ do: 'damage', node, which: prng.below(1_000) }),
  // At least two nodes stay, because a node that has had peers does not form a group by itself.
  ({ prng, nodes, node, isRing, forMs }) =>
    nodes.indexOf(node) >= nodes.length - 2
      ? { do: 'crash', node, forMs }
      : { do: isRing ? prng.pick(['die', 'leave', 'leave', 'remove'] as const) : 'die', node },
  ({ prng, node, forMs }) =>
    prng.chance(0.3) ? { do: 'recover', node } : { do: 'stall', node, forMs }
]

/**
 * The triggers of aims, and below their blows. An entry that is listed twice is twice as likely.
 */
const MOMENTS = [
  'heartbeat',
  'entry',
  'election',
  'election',
  'change',
  'change',
  'snapshot'
] as const
const BLOWS = ['crash', 'stall', 'isolate', 'isolate', 'mute', 'split', 'wipe', 'restore'] as const

const drawAim: Kind = ({ prng, forMs }): Untimed<Aim> => {
  const on = prng.pick(MOMENTS)
  const blow = prng.pick(BLOWS)
  return {
    do: 'aim',
    on,
    blow: on === 'change' && prng.chance(0.5) ? 'split' : blow,
    afterMs: prng.below(prng.pick([1, 10, 60])),
    forMs: prng.chance(0.7) ? 1_500 + prng.below(3_500) : forMs,
    times: on === 'election' && blow !== 'wipe' && blow !== 'restore' ? 1 + prng.below(4) : 1
  }
}

/** At least one of the nodes. */
function someOf(prng: Prng, nodes: readonly NodeId[]): NodeId[] {
  const sure = prng.pick(nodes)
  return nodes.filter((node) => node === sure || prng.chance(0.25))
}

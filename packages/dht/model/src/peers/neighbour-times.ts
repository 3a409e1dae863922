// The durations in the rules by which a node of the overlay judges its neighbours: which nodes
// store, whose answers count, and when a key counts as unused. They stand together because they
// depend on each other. Each comment says how, and ../../test/neighbour-times.test.ts asserts it.
// Most rules use one of four scales:
//
//   ARRIVAL_MS      5 s      nodes that start together have all met
//   MEETING_MS      1 min    a node has met every neighbour that is up, and forgotten the others
//   TRANSITION_MS   10 min   copies and groups have followed a change of homes
//   OUTAGE_MS       1 day    an operator has brought stopped machines back
//
// Two files explain most of the rules, and their terms:
//
//   membership/src/overlay/standing.ts   a new node is on probation, and stores nothing, until it
//                                        becomes a home. A leaving home hands its copies over
//   replication/src/repair/outages.ts    a "view" is a saved list of former homes. A key is "in
//                                        doubt" while all its homes in a view are missing, and
//                                        nodes send such doubts to new homes
//
// Timeouts of single messages, and the lifetimes of caches, stay with their code.

/**
 * Wall clocks that differ by less than this agree. A rule that compares the timestamps of two nodes
 * allows this margin.
 */
export const CLOCK_SKEW_MS = 60_000

// ── a node joins ──

/**
 * Homes that a node meets within this time of each other count as having started together. A node
 * waits this long before it sends or judges doubts.
 */
export const ARRIVAL_MS = 5_000

/**
 * A node that has started waits this long for its neighbours. At least FORGET_MS, so that it waits
 * while others still count a silent node as a home.
 */
export const MEETING_MS = 60_000

/**
 * For this long after the homes of a key have changed, the former state still counts. It exceeds
 * MEETING_MS and a handover together, even by a skewed clock.
 *
 * - A newcomer is on probation, and then a new home, whose predecessors keep their copies. Only
 *   these two follow `tuning.probationMs`.
 * - A former home may still deliver changes of a guarded object, and a former member may speak for
 *   its group.
 * - A restarted node waits for W missing neighbours, and a node that has yet to catch up misses
 *   every home that goes.
 * - Any node may be the creator of new groups.
 */
export const TRANSITION_MS = 600_000

/**
 * A network is established once N homes have been there for this fraction of the probation. More
 * than MEETING_MS, so that founders need no probation.
 */
export const ESTABLISHED_AFTER = 1 / 5

/**
 * A home that has been there for this multiple of the probation is expected back if it falls
 * silent. By then it is no longer new.
 */
export const FIXTURE_AFTER = 6

/**
 * How long a shortage of homes has to last before it ends a probation. A node that has been on
 * probation longer reacts sooner. So the others usually see it become a home, and keep waiting.
 */
export const SHORTAGE_MS = { least: 2_000, most: 12_000 } as const

/**
 * How often a visiting node looks for new homes. `short` applies during a shortage, and is less
 * than SHORTAGE_MS, so that it looks before it steps in.
 */
export const EXPLORE_MS = { short: 1_000, usual: 30_000 } as const

// ── a node leaves ──

/**
 * The longest handover of a node that stops, unless its operator has asked for it. A home that
 * returns after an outage gets as long.
 */
export const HANDOVER_AT_MOST_MS = 60_000

/**
 * A handover is checked at the interval `every`. It is given up when nothing has moved for
 * `stalled`, or for `lonely` with fewer than N other homes.
 */
export const HANDOVER_MS = {
  every: 100,
  lonely: 4_000,
  stalled: 10_000,
  most: HANDOVER_AT_MOST_MS
} as const

/**
 * Replaces SHORTAGE_MS while a leaving home waits for its successor. An outvoted successor takes up
 * to twice as long, which fits into `lonely`.
 */
export const SUCCESSION_MS = { least: 200, most: 1_500 } as const

/**
 * A leaving node stays this long after a successor has become a home, so that successors find each
 * other through it. Less than `lonely`.
 */
export const INTRODUCTION_MS = 2_000

// ── a node falls silent ──

/**
 * The next node stands in for a home that has been down this long. Longer than a restart, and less
 * than FORGET_MS, so that it has the copies by then.
 */
export const STAND_IN_MS = 10_000

/**
 * The overlay forgets a node whose dials have failed for this long. From then on, only a doubt
 * keeps its keys from seeming free.
 */
export const FORGET_MS = 60_000

/**
 * Replaces FORGET_MS in a cluster with a secret. A forgotten home is replaced at once, so a longer
 * wait for a stand-in has to put that off too.
 */
export function forgetAfter(standInAfterMs: number): number {
  const extraMs = Math.max(0, standInAfterMs - STAND_IN_MS)
  return Math.min(FORGET_MS + extraMs, OUTAGE_MS)
}

/**
 * The views of former homes (replication/src/repair/outages.ts). Changes within `together` share a
 * view, which is checked at the longer interval `every`. Advice about a view may have travelled for
 * `transit`, so it arrives within ARRIVAL_MS, before a mistaken doubt is passed on.
 */
export const VIEW_MS = { together: 250, every: 1_000, transit: 1_000 } as const

/**
 * A stranger's doubt is judged again for this long, as more neighbours say that they are new. That
 * takes at least two rounds of ARRIVAL_MS.
 */
export const CLAIM_MS = 30_000

/**
 * After this time, missing nodes count as lost: their keys are free (`tuning.outageMs`), and a
 * stranger may recover their groups. It exceeds TRANSITION_MS, because it also ends the wait after
 * a restart.
 */
export const OUTAGE_MS = 24 * 3_600_000

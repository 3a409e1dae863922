// The stages of the simulated month, and the fault that happens in each. A stage lasts two days,
// and is named by the day on which it begins.
//
//   day   0   2   4   6   8   10  12  14  16  18  20  22  24  26  28
//             └───── faults ───┘  └───┘   └─── faults ─┘      └───┘
//                                 measured                    measured
//
// The first stage's keys are purged on day 9, and from then on the cluster should be steady. What
// grows without bound doubles between the measurements.
import type { TestNetwork, TestNode } from '../../../packages/measuring/testing/src/index.ts'

export const MINUTE = 60_000
export const HOUR = 60 * MINUTE
export const DAY = 24 * HOUR

export const STAGE = 2 * DAY

export const STAGE_DAYS = Array.from({ length: 15 }, (_, stage) => 2 * stage)

/** The stages of the two measurements. */
export const MEASURED_DAYS = { early: [12, 14], late: [26, 28] }

export const NODES = 5

/**
 * The nodes whose memory is measured. They run all month, so that no restart hides the growth of
 * their memory.
 */
export const VETERANS = ['n0', 'n1'] as const

export interface Fault {
  readonly name: string
  /** Is called at the beginning of the stage's first shift. */
  readonly begin: (network: TestNetwork) => unknown
  /** Is called some minutes later, or in the next stage if the fault `isLong`. */
  readonly end?: (network: TestNetwork) => void
  readonly isLong?: true
  /**
   * For how long after the fault's beginning repair may move copies. It is measured on the
   * monotonic clock, which skipped time does not advance.
   */
  readonly settlingMs?: number
}

const nodeOf = (network: TestNetwork, at: number) => network.nodes[at] as TestNode

function restart(at: number): Fault {
  return {
    name: `n${at} restarts`,
    begin: (network) => nodeOf(network, at).stop(),
    end: (network) => nodeOf(network, at).restart()
  }
}

function crash(at: number): Fault {
  return { ...restart(at), name: `n${at} crashes`, begin: (network) => nodeOf(network, at).crash() }
}

function partition(...side: number[]): Fault {
  return {
    name: `${side.map((at) => `n${at}`).join(' and ')} cut off`,
    begin: (network) => network.partition(side.map((at) => nodeOf(network, at))),
    end: (network) => network.heal()
  }
}

/** The faults, by the day on which they begin. */
export const FAULTS: ReadonlyMap<number, Fault> = new Map([
  [2, partition(0, 3)],
  [4, { ...crash(3), name: 'n3 is down for two days', isLong: true }],
  // On an open network, ten minutes of probation come before ten minutes of transition.
  [8, { name: 'n5 joins', begin: (network) => network.join(), settlingMs: 20 * MINUTE }],
  [10, { name: 'n4 leaves', begin: (network) => nodeOf(network, 4).stop({ leave: true }) }],
  [16, restart(2)],
  [18, crash(5)],
  [22, partition(1)]
])

// All counters of a node, for metrics and status: those of its state machines (the cores), and
// those of the driver, which does the I/O.

import { DRIVER_COUNTS } from '@halley/local-client'
import { NODE_COUNTS } from '../cores/index.ts'

/** All counters in display order, each with its help text. */
export const COUNTERS = { ...DRIVER_COUNTS, ...NODE_COUNTS } as const

export type CounterName = keyof typeof COUNTERS

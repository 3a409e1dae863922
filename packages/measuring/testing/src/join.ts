// The options of a node that joins a test network later. It may have its own quorum, limits, clock
// and link, as a stranger's node on an open network does.

import { defined } from '@halley/basics'
import { type OptionNames, unknownOption } from '@halley/basics/spelling'
import { checkDuration, type ObjectLimits, parseQuorum, type Quorum } from '@halley/model'
import type { Limits } from '@halley/sandbox'
import type { TestNode } from './node.ts'

export interface JoinOptions {
  /**
   * The node that it dials first. During a partition, it is on that node's side. Default: the first
   * node that is reachable.
   */
  readonly bootstrap?: {
    /** The id of the node. */
    readonly id: string
  }
  /**
   * Whether the node takes part without storing, as with `halley start --visitor`. Default: false.
   */
  readonly visitor?: boolean
  /** The node's own number of copies. Default: the network's. */
  readonly n?: number
  /** The node's own R. Default: the network's, or `n` if that is less. */
  readonly r?: number
  /** The node's own W. Default: the network's, or `n` if that is less. */
  readonly w?: number
  /** The node's own limits, where they differ from the network's. */
  readonly limits?: Partial<Limits & ObjectLimits>
  /** Bytes that it stores at most, as `tuning.storageBytes`. Default: as much as the others. */
  readonly storageBytes?: number
  /** Milliseconds by which its clock is fast, or slow if negative. Default: 0. */
  readonly clockAheadMs?: number
  /** Milliseconds that its link adds to each message. Default: 0. */
  readonly delayMs?: number
  /**
   * The node's IP address. Give several nodes the same address to put them on one machine. Default:
   * one of its own.
   */
  readonly address?: string
  /** Whether other nodes cannot connect to it. Default: false. */
  readonly behindNat?: boolean
}

/** Within this time, a newcomer has met its neighbours. */
export const JOIN_MS = 1_000

const OPTION_NAMES: OptionNames<JoinOptions> = {
  ...{
    bootstrap: true,
    visitor: true,
    n: true,
    r: true,
    w: true,
    limits: true,
    storageBytes: true
  },
  ...{ clockAheadMs: true, delayMs: true, address: true, behindNat: true }
}

/**
 * Checks the options, and translates them for the simulation. The caller applies `limits`, because
 * they need a sandbox of their own.
 */
export function newcomerOf(
  wanted: JoinOptions,
  nodes: readonly TestNode[],
  quorum: Quorum,
  placement: string
) {
  const fault = unknownOption('join', wanted, OPTION_NAMES)
  if (fault !== undefined) throw new RangeError(fault)
  const {
    bootstrap,
    visitor = false,
    storageBytes,
    clockAheadMs = 0,
    delayMs = 0,
    address
  } = wanted
  const via = nodes.find(({ id, isReachable }) =>
    bootstrap === undefined ? isReachable : id === bootstrap.id
  )
  if (via === undefined)
    throw new RangeError('the network has no node through which this one could join')
  if (visitor && placement === 'ring') throw new RangeError('a ring has no visitors')
  if (!Number.isSafeInteger(clockAheadMs))
    throw new RangeError(`clockAheadMs is ${clockAheadMs}; whole milliseconds are allowed`)
  if (storageBytes !== undefined && !(storageBytes > 0))
    throw new RangeError(`storageBytes is ${storageBytes}; a positive number is allowed`)
  return {
    via: via.id,
    aheadMs: clockAheadMs,
    delayMs: delayMs === 0 ? 0 : checkDuration(delayMs),
    behindNat: wanted.behindNat === true,
    ...defined({ address }),
    options: {
      quorum: parseQuorum(wanted, quorum),
      isVisitor: visitor,
      ...defined({ storageBytes })
    }
  }
}

// Helpers for a node that places keys in the overlay. They tell the cores who the node's neighbours
// are, and word the log's lines about probation and about handing over copies.
// packages/dht/membership/src/overlay/standing.ts makes the decisions.
import { onDemand } from '@halley/clock'
import { HalleyError } from '@halley/local-client'
import type { Network } from '@halley/network'
import type { Input } from '../../cores/index.ts'
import type { UntimedEvent } from '../../health/event-monitor.ts'

/** The changes of the neighbours within this time are reported together. */
const BATCH_MS = 1_000

/**
 * Calls `act` within `ms` milliseconds after the network's peers have changed. Returns a function
 * that stops this.
 */
export function everyChange(network: Network, ms: number, act: () => void): () => void {
  let seen = network.revision
  const check = onDemand(ms, () => {
    // Keep polling if the network reports no changes, or has neighbours that it has yet to reach.
    if (network.watch === undefined || network.unmet) check.request()
    if (seen !== undefined && seen === network.revision) return
    seen = network.revision
    act()
  })
  network.watch?.(check.request)
  check.request()
  return check.stop
}

/**
 * Tells the cores the node's neighbours now, and whenever they change. The neighbours determine for
 * which keys the node is a home. Of the returned functions, `check` looks for a change at once
 * instead of with the next batch, and `repeat` tells the cores even if nothing has changed.
 */
export function watchNeighbours(
  network: Network,
  feed: (input: Input & { type: 'placement.neighbours' }) => void
) {
  /** What the cores were last told, as text for comparing. */
  let reported: string | undefined
  const check = (): void => {
    const [neighbours, unmet] = [network.neighbours(), network.unmet ?? 0]
    const names = neighbours
      .map(({ id, machine, isOnlySighted }) => `${id} ${machine} ${isOnlySighted}`)
      .sort()
    const found = [...names, unmet].join(' ')
    if (found === reported) return
    reported = found
    feed({ type: 'placement.neighbours', neighbours, unmet })
  }
  const repeat = (): void => {
    reported = undefined
    check()
  }
  check()
  return { check, repeat, stop: everyChange(network, BATCH_MS, check) }
}

export function onProbation(probation: string): UntimedEvent {
  return {
    level: 'info',
    event: 'probation-begun',
    message: `this node is new in an established network: it serves requests, and begins to store in ${probation}`
  }
}

export const PROBATION_ENDED: UntimedEvent = {
  level: 'info',
  event: 'probation-ended',
  message: 'this node stores its share of the objects from now on'
}

/** The error of a `stop` that was to leave for good. */
export function handoverError(left: number): HalleyError {
  const message = `the node has stopped, but no other has taken ${left} of its copies and memberships of groups`
  return new HalleyError('HANDOVER_INCOMPLETE', message, { left })
}

export function handoverFailed(left: number): UntimedEvent {
  return {
    level: 'warn',
    event: 'handover-incomplete',
    message: `this node stops, although no other has taken ${left} of its copies and memberships of groups`,
    remedy:
      'See "halley health" at another node. Stop nodes one at a time, while the others are up',
    details: { left }
  }
}

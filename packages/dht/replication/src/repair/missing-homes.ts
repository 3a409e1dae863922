// Builds and parses the failure with which a node answers a read of a key whose homes are all
// missing: which homes it waits for, until when, and what ends the wait. outages.ts decides which
// keys those are. The coordinator of a read may never have met those homes, so the facts travel in
// the replica's answer.

import { type Millis, someOf } from '@halley/basics'
import { type Failure, type NodeId, REPLICAS, showDuration, TTL_MS } from '@halley/model'

export interface MissingHomes {
  readonly count: number
  /** The ids that are known. A stored outage may have none. */
  readonly nodes: readonly NodeId[]
  /** When the wait runs out, by the wall clock. */
  readonly until: Millis
}

/** A node's answer to a read of a key in doubt, of which it has no copy. */
export const HOMES_MISSING: Failure = {
  code: 'READ_QUORUM_UNMET',
  message:
    'no node that answered knows the object, but nodes that may hold it have stopped and are not back yet. Start one of them, or run "halley recover" if they are gone for good'
}

/** The most ids that fit into one detail of a failure. */
const IDS = 64

/**
 * The wait as text for an operator. It names as many nodes as a key can have homes, because the
 * operator has to find each of them.
 */
export function describeWait({ count, nodes, until }: MissingHomes, wall: Millis): string {
  const names = nodes.length === 0 ? '' : ` (${someOf(nodes, count, REPLICAS)})`
  const [homes, back] =
    count === 1 ? ['1 missing node', 'it returns'] : [`${count} missing nodes`, 'they return']
  return `${homes}${names}. The wait ends when ${back}, when you run "halley recover", or in ${showDuration(until - wall)}`
}

export function homesMissing(missing: MissingHomes, wall: Millis): Failure {
  const { count, nodes, until } = missing
  return {
    code: HOMES_MISSING.code,
    message: `no node that answered knows the object, but it may be at ${describeWait(missing, wall)}`,
    details: { missing: count, nodes: writeIds(nodes), waitMs: Math.round(until - wall) }
  }
}

/** Reads the details of `homesMissing`. Undefined if they are absent or malformed. */
export function readMissingHomes(
  details: Failure['details'],
  wall: Millis
): MissingHomes | undefined {
  const [count, waitMs] = [Number(details?.missing), Number(details?.waitMs)]
  if (!Number.isSafeInteger(count) || count < 1 || !(waitMs >= 0)) return undefined
  const nodes = readIds(details?.nodes).filter((id) => id !== undefined)
  return { count, nodes: nodes.slice(0, count), until: wall + Math.min(waitMs, TTL_MS) }
}

export function writeIds(ids: readonly (NodeId | undefined)[]): string {
  return ids.slice(0, IDS).join(' ')
}

/**
 * Parses what `writeIds` has written. A peer's text ends up in logs and terminals, so anything that
 * does not look like an id counts as unknown.
 */
export function readIds(text: string | number = ''): (NodeId | undefined)[] {
  return String(text)
    .split(' ', IDS)
    .map((id) => (/^[\w-]{1,60}$/.test(id) ? id : undefined))
}

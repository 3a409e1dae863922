// Times and deadlines. The node's state machines (the cores) never read a clock, so that the
// simulator can replay them. The current time is an argument of each step, from two clocks:
//
//   now    the monotonic clock, which never jumps. It is used for intervals: timeouts, retries,
//          leases and rates.
//   wall   the wall clock, in milliseconds since 1970. It jumps when somebody sets it, and after
//          the machine has slept. It is used for points in time: versions, lifetimes and the timers
//          of objects.

/** A point in time or a duration, in milliseconds. */
export type Millis = number

/**
 * A peer's wall clock showed `wall` at some moment between two readings of this node's monotonic
 * clock.
 */
export interface ClockSample {
  readonly wall: Millis
  readonly askedAt: Millis
  readonly heardAt: Millis
}

/** The wall clocks of the cluster, as one node knows them. */
export interface ClusterClocks {
  /** This node's wall clock, right or wrong. */
  own(): Millis
  /** The latest sample of each peer, also of those that are down. */
  readonly samples: ReadonlyMap<string, ClockSample>
  /** Asks a peer for its clock, unless it was asked within `maxAgeMs`. */
  measure(peer: string, maxAgeMs: Millis): void
}

/** When a core wants to run its next step, and why. */
export interface Deadline {
  readonly at: Millis
  readonly reason: string
}

/** The earliest of several deadlines; undefined if there is none. */
export function earliest(...deadlines: readonly (Deadline | undefined)[]): Deadline | undefined {
  let first: Deadline | undefined
  for (const deadline of deadlines) first = earlier(first, deadline)
  return first
}

/**
 * The earliest deadline of these parts of a core. This runs in each iteration of the event loop, so
 * unlike `earliest` it needs no array of deadlines.
 */
export function earliestOf(
  parts: readonly { deadline(): Deadline | undefined }[]
): Deadline | undefined {
  let first: Deadline | undefined
  for (let at = 0; at < parts.length; at++) first = earlier(first, parts[at]?.deadline())
  return first
}

function earlier(a: Deadline | undefined, b: Deadline | undefined): Deadline | undefined {
  return a === undefined || (b !== undefined && b.at < a.at) ? b : a
}

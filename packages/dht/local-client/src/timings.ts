// Latency histograms for the parts of a request at this node: commits to the disk, answers of other
// nodes, runs of handlers. They tell which part makes a node slow.
//
// The Prometheus client library takes half a microsecond for each value, which is too much for
// parts that take a few microseconds. This code takes a tenth.

/** Upper bounds of the buckets, in seconds: from a cached get to the request timeout of a node. */
export const TIMING_BOUNDS: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10
]

export function bucketOf(ms: number): number {
  const seconds = ms / 1_000
  let at = 0
  while (seconds > (TIMING_BOUNDS[at] ?? Number.POSITIVE_INFINITY)) at++
  return at
}

export interface Timing {
  /** What was timed: this node's disk, a request to another node, or a handler. */
  readonly part: 'disk' | 'peer' | 'handler'
  /** `commit`; what the other node was asked for; or the event of the object. */
  readonly operation: string
  /** How many values are in each bucket, and above the last one. */
  readonly buckets: readonly number[]
  /** The sum of all values. */
  readonly seconds: number
}

interface Histogram extends Timing {
  readonly buckets: number[]
  seconds: number
}

export class Timings {
  readonly #histograms: Histogram[] = []

  /** Records `times` operations, each of which took `ms`. */
  add(part: Timing['part'], operation: string, ms: number, times = 1): void {
    let histogram = this.#histograms.find((one) => one.operation === operation && one.part === part)
    if (histogram === undefined) {
      histogram = {
        part,
        operation,
        buckets: new Array(TIMING_BOUNDS.length + 1).fill(0),
        seconds: 0
      }
      this.#histograms.push(histogram)
    }
    histogram.buckets[bucketOf(ms)]! += times
    histogram.seconds += times * (ms / 1_000)
  }

  all(): readonly Timing[] {
    return [...this.#histograms]
  }
}

// The lab's interface to a real node, which Halley (halley.ts) and plain kad-dht (kad-dht.ts) both
// implement.
import type { Value } from '@halley/model'

/** The result of one RPC of a lookup. Steps are listed in the order of their replies. */
export interface Step {
  readonly node: string
  /** The number of hops to this node, including itself. */
  readonly depth: number
  /** The round-trip time, or undefined if the node did not answer. */
  readonly ms?: number
}

export interface Outcome {
  readonly ms: number
  /** Undefined if the implementation does not report them. */
  readonly steps?: readonly Step[]
  /** Why it failed. */
  readonly error?: string
  readonly message?: string
  /** For a get that collects rows: the answer of each version. */
  readonly answers?: readonly Value[]
  /** For a get or put: the coordinator, and the context for a later put. */
  readonly coordinator?: string
  readonly context?: string
  /** For a kad-dht put: the nodes that stored the object. */
  readonly holders?: readonly string[]
  /** For a get: the number of siblings, and the numbers and node ids in the handler's reply. */
  readonly versions?: number
  readonly numbers?: readonly number[]
  readonly named?: readonly string[]
}

export type Request =
  /**
   * Looks up the nodes nearest to a key. It ends when one of `until` has answered; if `until` is
   * empty, it runs to completion.
   */
  | { readonly kind: 'lookup'; readonly key: Uint8Array; readonly until: readonly string[] }
  | {
      readonly kind: 'get'
      readonly key: string
      readonly payload?: string | undefined
      readonly isCollecting?: boolean
      /** For a kad-dht get: whether the lookup ends at the first node that has the object. */
      readonly isForOne?: boolean
    }
  | {
      readonly kind: 'put'
      readonly key: string
      readonly bytes: number
      readonly context?: string | undefined
    }

export interface RealNode {
  readonly addresses: readonly string[]
  /** The number of RPCs that it has served. Undefined if the implementation does not report it. */
  readonly served?: number | undefined
  /** Instructions that handlers have executed on it. */
  readonly instructions?: number | undefined
  ask(request: Request, timeoutMs: number): Promise<Outcome>
  /** Looks up its own neighbourhood again, to learn of nodes that joined later. */
  refreshTable(): Promise<void>
  /** The ids of the nodes that it knows. */
  contacts(): readonly string[]
  /** Hands its copies over to the other members. Only a member of a ring does that. */
  handOver?(): Promise<void>
  stop(): Promise<void>
}

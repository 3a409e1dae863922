// The messages between the console's page and its two web workers. One runs a single event of an
// object (a trial, worker/trials.ts); the other runs the simulated network of the Play section
// (worker/world.ts).
import type { ObjectLimits } from '@halley/model'

export interface TrialRequest {
  readonly id: number
  readonly code: string
  /** One of EVENTS, or `load`, which runs no handler. */
  readonly event: string
  /** The node's limits. If absent, the defaults apply. */
  readonly limits?: ObjectLimits | undefined
  /** The limits of deployed code, which apply instead if the node has them. */
  readonly deployedLimits?: ObjectLimits | undefined
  /** The other properties of a trial, each as JSON. */
  readonly values: Readonly<Record<string, string>>
}

export interface TrialAnswer {
  readonly id: number
  /** The outcome as `halley try --json` prints it. */
  readonly outcome?: object
  readonly error?: {
    readonly code: string
    readonly message: string
    readonly line?: number
    readonly column?: number
  }
  /** How much of each limit was used, the largest share first. */
  readonly shares?: readonly {
    readonly limit: string
    readonly used: number
    readonly allowed: number
  }[]
  /** For `load`. */
  readonly warnings?: readonly { readonly message: string; readonly line?: number }[]
}

/** A command to the simulated network of the Play section. */
export interface PlayRequest {
  readonly id: number
  readonly do: 'begin' | 'put' | 'get' | 'split' | 'heal' | 'kill' | 'restart' | 'pass'
  /** For `begin`: the object. */
  readonly code?: string
  /** For `begin`: whether the object is ordered. */
  readonly ordered?: boolean
  /** For a put, a get, `kill` and `restart`. */
  readonly node?: string
  /** For a put: JSON. */
  readonly value?: string
  /** The user of the requests, and that user's claims as JSON. */
  readonly user?: string
  readonly claims?: string
  /** For `pass`: how much time. */
  readonly ms?: number
}

/** The network after a step. */
export interface World {
  /** Simulated time since its beginning. */
  readonly ms: number
  readonly isSplit: boolean
  readonly isOrdered: boolean
  readonly nodes: readonly {
    readonly id: string
    readonly isUp: boolean
    /** On the smaller side of the split network. */
    readonly isCutOff: boolean
    readonly versions: readonly { readonly version: string; readonly state: unknown }[]
    /**
     * The node is a leader, and has logged a change that no majority has. `versions` is then its
     * copy without that change.
     */
    readonly hasUncommitted: boolean
  }[]
}

export interface PlayAnswer {
  readonly id: number
  readonly world: World
  /** The response that the client got, as JSON. */
  readonly result?: unknown
  /** With a `method` in `details`, a handler has chosen the code. */
  readonly error?: { readonly code: string; readonly message: string; readonly details?: object }
  /** Further answers follow. */
  readonly more?: true
}

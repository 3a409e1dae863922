// What the sandbox adapter (evaluate.ts) gets from the node on which it runs handlers.
import type { Logs, Operators } from '@halley/local-client'
import type { Coordinate } from '@halley/model'
import type { GetCache } from '../caches/get-cache.ts'
import type { NodeAddresses } from './calls.ts'
import type { HeldLog } from './held-log.ts'

/** What handlers may know about the node that runs them. */
export interface NodeFacts {
  readonly id: string
  readonly address: string
  /** The node's network coordinate, if it is known. */
  readonly coordinates?: Coordinate | undefined
  /** The operators whose signed code may address other keys. Default: none. */
  readonly operators?: Operators | undefined
  /** Returns the IP addresses of other nodes. Absent if they are unknown. */
  readonly nodeAddresses?: (() => NodeAddresses) | undefined
  /** Stores what handlers log. If absent, nothing is stored. */
  readonly logs?: Logs | undefined
  /** The cache of gets. If absent, every handler runs. */
  readonly getCache?: GetCache | undefined
  /** Says whether to drop a cache of `comet.cached` now. Default: never. */
  readonly dropsCache?: (() => boolean) | undefined
  /**
   * Whether a suspended handler may resume in this thread instead of a worker (`Batch`, in the
   * sandbox). Default: only for ordered objects.
   */
  readonly resumesInline?: boolean | undefined
}

/**
 * The facts for translating an outcome. In a batch, the log may be one that holds its lines back
 * (held-log.ts).
 */
export type OutcomeFacts = Omit<NodeFacts, 'logs'> & { readonly logs?: Logs | HeldLog | undefined }

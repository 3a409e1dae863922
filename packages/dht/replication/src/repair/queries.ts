// The three questions that repair asks other nodes about their copies. replica/serving.ts answers
// them. Each `done` gets undefined if the node refuses the question, or does not answer in time.

import type { Millis } from '@halley/basics'
import {
  type Bits64,
  type CausalHistory,
  type Key,
  LISTED_KEYS,
  type Message,
  type NodeId,
  unpackBits64
} from '@halley/model'
import type { ListedKey, Listing, Page } from '../effects.ts'
import type { BackgroundParts, Parts } from '../parts.ts'
import { packSums, type Sum, unpackSums } from '../replica/hash-tree.ts'

/**
 * Compares the hash trees (replica/hash-tree.ts). `done` gets the node's sums of the parts of each
 * region, or none for a region that is equal. It also learns whether the node has found that it
 * lacks many copies, and will fetch them itself.
 */
export function compareSums(
  { trees, rpcs, rpcDeadline }: Parts,
  node: NodeId,
  { n, regions }: Pick<Listing, 'n' | 'regions'>,
  done: (parts: Sum[][] | undefined, fetches?: boolean) => void
): void {
  const sums = packSums(regions.map((region) => trees.tree(n).sum(region)))
  rpcs.query(node, rpcDeadline(), { type: 'compare', n, regions, sums }, (answer) =>
    answer?.type === 'sums' ? done(answer.parts.map(unpackSums), answer.fetches) : done(undefined)
  )
}

/** Lists one page of the keys at a node, which may be this one. */
export function listKeys(
  { self, listings, rpcs, rpcDeadline }: BackgroundParts,
  node: NodeId,
  { n, regions, after }: Pick<Listing, 'n' | 'regions'> & { readonly after?: Key | undefined },
  done: (page: Page | undefined) => void,
  background = true
): void {
  const listing = { n, regions, ...(after === undefined ? {} : { after }) }
  if (node === self) return listings.ask({ ...listing, max: LISTED_KEYS }, done)
  rpcs.query(
    node,
    rpcDeadline(),
    { type: 'list', ...listing },
    (answer) => done(pageIn(answer)),
    background
  )
}

function pageIn(answer: Message | undefined): Page | undefined {
  if (answer?.type !== 'listing') return undefined
  const digests = unpackBits64(answer.digests)
  const keys = answer.keys.map((key, at) => {
    const bytes = answer.sizes?.[at]
    return {
      key,
      digest: digests[at] as Bits64,
      held: bytes === undefined ? undefined : [{ bytes }]
    }
  })
  const last = answer.keys.at(-1)
  if (!answer.more) return { keys }
  return last === undefined ? undefined : { keys, more: last }
}

/** The size of a listed copy. Infinity if it is unknown. */
export function bytesOf({ held = [] }: ListedKey): number {
  return held.length === 0
    ? Number.POSITIVE_INFINITY
    : held.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** The versions of a key that a node knows. */
export interface Known extends CausalHistory {
  /** Whether the node counts itself among the key's homes, and does not doubt its copy. */
  readonly isHome: boolean
  /** Since when the node has been present without a long absence, and has missed no copies. */
  readonly since: Millis
}

export function askVersions(
  { rpcs, rpcDeadline }: Parts,
  node: NodeId,
  { n, key }: { readonly n: number; readonly key: Key },
  done: (known: Known | undefined) => void
): void {
  rpcs.query(node, rpcDeadline(), { type: 'versions', n, key }, (answer) => {
    if (answer?.type !== 'known') return done(undefined)
    const { context, dots, home, since } = answer
    done({ context, siblings: dots.map((dot) => ({ dot })), isHome: home, since })
  })
}

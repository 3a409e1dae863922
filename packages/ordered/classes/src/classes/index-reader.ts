// The part of `node.classes` that reads indexes (docs/build/indexes.md). indexes.ts implements it.
import type {
  IndexCount,
  IndexPage,
  IndexQuery,
  IndexRange,
  IndexStatus
} from '@halley/class-model'

/** Reads the indexes of classes, without running their code. */
export interface IndexReader {
  /**
   * Sees every change that was answered before it began. It fails if a group does not answer, or
   * while the index is first built.
   */
  query(className: string, index: string, query?: IndexQuery): Promise<IndexPage>
  /** Fails with INDEX_BUILDING if the count is provisional. */
  count(className: string, index: string, range?: IndexRange): Promise<number>
  /** The count, and how many instances the index cannot hold. */
  countEntries(className: string, index: string, range?: IndexRange): Promise<IndexCount>
  /** The indexes of a class, with the progress of their builds. */
  indexes(className: string): Promise<IndexStatus[]>
  /**
   * Calls `changed` whenever the index may have changed since this call, a few times a second at
   * most. Returns a function that stops it. All watchers of an index at a node share one long poll
   * for each leading node.
   */
  watchIndex(className: string, index: string, changed: () => void): () => void
}

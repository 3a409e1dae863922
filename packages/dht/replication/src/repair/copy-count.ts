// The result of a count of copies (count-copies.ts), which the next count also takes as its input.
import type { Key, NodeId, Region } from '@halley/model'
import type { Sum } from '../replica/hash-tree.ts'

export interface CopyCount {
  /** The number of objects, including those deleted in the last few days. */
  readonly objects: number
  /** How many objects are short of one copy, how many of two, and so on. */
  readonly short: readonly number[]
  /** The share of the keys whose homes could not be compared, from 0 to 1. */
  readonly unknown: number
  /** The cells in which copies are missing, for the next count. */
  readonly cells: ReadonlyMap<number, ShortCell>
  /** The homes that are up and lack copies. */
  readonly lacking: ReadonlySet<NodeId>
  /** Whether some missing copies have no home that is up. No repair can restore these. */
  readonly lacksHomes: boolean
}

/** A cell, which is one of 4,096 equal parts of the key space, for the objects with N = `n`. */
export interface Cell {
  readonly region: Region
  readonly n: number
  readonly homes: readonly NodeId[]
  /** The number of copies at its fullest home. */
  readonly objects: number
}

/** The keys of a cell whose copies differ, with the digest at each home that has a copy. */
export type Differing = ReadonlyMap<Key, ReadonlyMap<NodeId, string>>

/** A cell in which copies are missing. */
export interface ShortCell extends Cell {
  /** The sum of each home, unless it is down or silent. */
  readonly sums: readonly (Sum | undefined)[]
  /**
   * How many copies each of the N homes lacks. If there are fewer than N nodes, the absent homes
   * lack all.
   */
  readonly gaps: readonly number[]
  /** Absent unless the cell has been listed. */
  readonly differing?: Differing | undefined
}

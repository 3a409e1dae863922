// For the count of missing copies (count-copies.ts): distinguishes stale copies from those that
// only lag behind a busy object. A cell is a small part of the key space, and its sum is a hash of
// the copies in it.
//
// An object that changes many times a second differs between its homes at every moment, so the sums
// of its cell never agree. The sums cannot show whether the cell also has a stale copy, but a
// listing of its keys can. A write carries the whole record, so a copy that has changed between two
// listings is at most that interval behind. A key is "stuck" if its copies differ in both listings,
// and one of them has not changed.
import {
  COMPARED_REGIONS,
  type Key,
  LISTED_KEYS,
  type NodeId,
  positionOf,
  type Region,
  regionBits,
  regionOf
} from '@halley/model'
import type { BackgroundParts } from '../parts.ts'
import type { Cell, Differing } from './copy-count.ts'
import { listKeys } from './queries.ts'

/**
 * A count lists cells with at most this many objects in all, so that it stays cheap during a large
 * repair.
 */
const MAX_OBJECTS = 50_000

/**
 * Lists the keys of the cells at all their homes.
 * @param done gets the differing keys of each cell that all its homes have listed
 */
export function listBusyCells(
  init: BackgroundParts,
  cells: readonly Cell[],
  done: (listed: ReadonlyMap<Cell, Differing>) => void
): void {
  if (cells.length === 0 || objectsIn(cells) > MAX_OBJECTS) return done(new Map())
  // The digest of each copy, by cell, key and home.
  const copies = new Map(cells.map((cell) => [cell, new Map<Key, Map<NodeId, string>>()]))
  // Each home gets one listing for each N, which covers all its cells with that N.
  const shares = cells.flatMap((cell) => cell.homes.map((home) => ({ home, cell })))
  const groups = Map.groupBy(shares, ({ home, cell }) => `${cell.n} ${home}`)
  let pending = groups.size
  for (const group of groups.values()) {
    const { home } = group[0] as (typeof group)[number]
    const wanted = group.map(({ cell }) => cell).sort((a, b) => a.region - b.region)
    listAt(init, home, wanted, (found) => {
      for (const cell of wanted) {
        const keys = found.get(cell.region)
        // A home leaves out what this node may not list, so an empty cell proves nothing.
        if (keys === undefined) copies.delete(cell)
        const ofCell = copies.get(cell)
        for (const [key, digest] of keys ?? [])
          ofCell?.set(key, (ofCell.get(key) ?? new Map()).set(home, digest))
      }
      if (--pending === 0)
        done(new Map([...copies].map(([cell, keys]) => [cell, differing(cell, keys)])))
    })
  }
}

/** How many keys are stuck (see the top), given two listings of one cell. */
export function countStuck(homes: readonly NodeId[], earlier: Differing, later: Differing): number {
  return [...later].filter(([key, now]) => {
    const then = earlier.get(key)
    return then !== undefined && homes.some((home) => then.get(home) === now.get(home))
  }).length
}

/** The keys that some home lacks, or whose digests are not all equal. */
function differing({ homes }: Cell, keys: Differing): Differing {
  return new Map(
    [...keys].filter(
      ([, digests]) => digests.size < homes.length || new Set(digests.values()).size > 1
    )
  )
}

function objectsIn(cells: readonly Cell[]): number {
  return cells.reduce((sum, { objects }) => sum + objects, 0)
}

/**
 * Lists cells of one N at a home, a page at a time.
 * @param done gets the digests by cell and key, and nothing if the listing fails
 */
function listAt(
  init: BackgroundParts,
  home: NodeId,
  cells: readonly Cell[],
  done: (found: ReadonlyMap<Region, ReadonlyMap<Key, string>>) => void
): void {
  const { n, region } = cells[0] as Cell
  const bits = regionBits(region)
  const found = new Map<Region, Map<Key, string>>()
  // A faulty home could offer further pages for ever, so it gets twice the pages that the expected
  // keys and regions need.
  let pagesLeft =
    2 * (Math.ceil(objectsIn(cells) / LISTED_KEYS) + Math.ceil(cells.length / COMPARED_REGIONS))
  const listFrom = (at: number, after?: Key): void => {
    const regions = cells.slice(at, at + COMPARED_REGIONS).map((cell) => cell.region)
    if (regions.length === 0) return done(found)
    listKeys(init, home, { n, regions, after }, (page) => {
      if (page === undefined || pagesLeft-- === 0) return done(new Map())
      for (const { key, digest } of page.keys) {
        const cell = regionOf(positionOf(key).high >>> (32 - bits), bits)
        found.set(cell, (found.get(cell) ?? new Map()).set(key, `${digest.high} ${digest.low}`))
      }
      listFrom(page.more === undefined ? at + COMPARED_REGIONS : at, page.more)
    })
  }
  listFrom(0)
}

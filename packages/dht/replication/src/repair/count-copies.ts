// Counts the copies that are missing, for operators. Anti-entropy repairs such copies one by one,
// but does not know how many there are.
//
// The key space is divided into 4,096 cells. For each cell, the hash tree of each replica (home)
// has a sum: the number of copies there, and a hash of them (replica/hash-tree.ts). The home with
// the highest count is assumed to have all objects of the cell, and each other home is missing the
// difference. A home that is down lacks everything. If two homes have equal counts but different
// hashes, at least one copy is out of date, and counts as missing.
//
//   cell 0x6a3    A: 12 copies    B: 12 copies    C: 9 copies    ──► 3 objects lack one copy
//
// That cell's `gaps` are [0, 0, 3], one for each home. The result's `short` is [3]: how many
// objects lack one copy, how many two, and so on.
//
// Writes in flight look like missing copies as well. So the caller passes on the count of a moment
// ago, and only what is still missing is counted. If the lacking homes of a cell have been written
// meanwhile, its keys are compared one by one, which takes one more count (busy-cells.ts).
import {
  COMPARED_REGIONS,
  type NodeId,
  type Range,
  type Ranges,
  type Region,
  regionOf
} from '@halley/model'
import type { BackgroundParts } from '../parts.ts'
import { type Sum, sameSum } from '../replica/hash-tree.ts'
import { countStuck, listBusyCells } from './busy-cells.ts'
import type { Cell, CopyCount, ShortCell } from './copy-count.ts'
import { compareSums } from './queries.ts'

/**
 * The prefix of a cell, in bits. The ring has as many partitions, unless an operator chose another
 * number.
 */
const CELL_BITS = 12

/**
 * Other nodes are asked about regions of 16 cells, because the answer has the sums of a region's 16
 * parts.
 */
const QUERY_BITS = 8
const CELLS_OF_REGION = 2 ** (CELL_BITS - QUERY_BITS)

/** A key range with its homes, for the objects with N = `n`. */
interface RangeForN extends Range {
  readonly n: number
}

/** The sums of one node's cells for one N, in each region that differs from this node's. */
type Sums = ReadonlyMap<Region, readonly Sum[]>
const NO_DIFFERENCES: Sums = new Map()

/** Counts the missing copies, by asking the other homes for their sums.
 * @param before the cells of the last count */
export function countCopies(
  init: BackgroundParts,
  ranges: Ranges | undefined,
  before: CopyCount['cells'] | undefined,
  done: (count: CopyCount) => void
): void {
  const { self, trees, n, isDown } = init
  if (!trees.ready || ranges === undefined)
    return done({ objects: 0, unknown: 1, ...tallyMissing([]) })
  const parts = [...new Set([n, ...trees.nValues])].flatMap((size) => rangesForN(ranges, size))
  const down = new Set([...new Set(parts.flatMap(({ homes }) => homes))].filter(isDown))
  // What each other home is asked about, for each N. The keys of `asked` and `answers` are made by
  // `nameOf`.
  const shares = parts.flatMap((part) => part.homes.map((home) => ({ home, part })))
  const asked = Map.groupBy(
    shares.filter(({ home }) => home !== self && !down.has(home)),
    ({ home, part }) => nameOf(home, part.n)
  )
  const answers = new Map<string, Sums>()
  let pending = asked.size
  const finish = (): void => {
    const { found, ...totals } = compareCells(init, parts, answers, down)
    const busy = found.filter((cell) => hasMovedOn(cell, before?.get(cellId(cell))))
    listBusyCells(init, busy, (listed) => {
      const cells = found.map((cell) =>
        listed.has(cell) ? { ...cell, differing: listed.get(cell) } : cell
      )
      done({ ...totals, ...tallyMissing(before === undefined ? cells : stillShort(cells, before)) })
    })
  }
  if (pending === 0) finish()
  for (const [name, group] of asked) {
    const { home, part } = group[0] as (typeof group)[number]
    const regions = new Set(group.flatMap((share) => regionsIn(share.part, QUERY_BITS)))
    sumsAt(init, home, part.n, [...regions], (sums) => {
      if (sums !== undefined) answers.set(name, sums)
      if (--pending === 0) finish()
    })
  }
}

/** Ranges that are smaller than a cell are left out: they are few, and their share is unknown. */
function rangesForN(ranges: Ranges, n: number): RangeForN[] {
  return (ranges.everywhere?.(n) ?? ranges.of(n)).flatMap((range) =>
    range.bits > CELL_BITS ? [] : [{ ...range, n }]
  )
}

/**
 * The regions with prefixes of `bits` bits that the range consists of, or the one that it lies in.
 */
function regionsIn({ prefix, bits: own }: Range, bits: number): Region[] {
  if (own > bits) return [regionOf(prefix >>> (own - bits), bits)]
  const size = 2 ** (bits - own)
  return Array.from({ length: size }, (_, at) => regionOf(prefix * size + at, bits))
}

/**
 * Asks a node for its sums in all cells of these regions, some regions at a time. Undefined if it
 * does not answer.
 */
function sumsAt(
  init: BackgroundParts,
  node: NodeId,
  n: number,
  regions: readonly Region[],
  done: (sums: Sums | undefined) => void
): void {
  const sums = new Map<Region, readonly Sum[]>()
  const askFrom = (at: number): void => {
    const batch = regions.slice(at, at + COMPARED_REGIONS)
    if (batch.length === 0) return done(sums)
    compareSums(init, node, { n, regions: batch }, (parts) => {
      if (parts?.length !== batch.length) return done(undefined)
      for (const [index, region] of batch.entries()) {
        const theirs = parts[index] as Sum[]
        // No sums means that they equal this node's.
        if (theirs.length === 0) continue
        sums.set(region, theirs)
      }
      askFrom(at + COMPARED_REGIONS)
    })
  }
  askFrom(0)
}

/**
 * Finds the cells in which a home lacks copies. A home without an entry in `answers` is down or
 * silent.
 */
function compareCells(
  { self, trees }: BackgroundParts,
  parts: readonly RangeForN[],
  answers: ReadonlyMap<string, Sums>,
  down: ReadonlySet<NodeId>
): Pick<CopyCount, 'objects' | 'unknown'> & { readonly found: readonly ShortCell[] } {
  const found: ShortCell[] = []
  let [objects, cells, unknown] = [0, 0, 0]
  const compareCell = (
    region: Region,
    { n, homes }: RangeForN,
    theirs: readonly (Sums | undefined)[]
  ): void => {
    const here = trees.tree(n).sum(region)
    const queried = Math.floor(region / CELLS_OF_REGION)
    // A home has sent sums only for the regions that differ from this node's, so in any other
    // region its sum is `here`.
    const sums = theirs.map(
      (sums) => sums && (sums.get(queried)?.[region % CELLS_OF_REGION] ?? here)
    )
    const fullest = fullestOf(sums)
    const isSilent = homes.some((home, at) => sums[at] === undefined && !down.has(home))
    if (fullest === undefined || isSilent) unknown++
    if (fullest === undefined || fullest.count === 0) return
    objects += fullest.count
    const gaps: number[] = []
    for (let at = 0; at < n; at++) {
      const sum = sums[at]
      const home = homes[at]
      if (sum !== undefined) gaps.push(missingCopies(sum, fullest))
      // A home that is up but did not answer counts as complete.
      else gaps.push(home === undefined || down.has(home) ? fullest.count : 0)
    }
    if (gaps.some((gap) => gap > 0))
      found.push({ region, n, homes, objects: fullest.count, sums, gaps })
  }
  for (const part of parts) {
    const { prefix, bits, n, homes } = part
    cells += 2 ** (CELL_BITS - bits)
    const theirs = homes.map((home) =>
      home === self ? NO_DIFFERENCES : answers.get(nameOf(home, n))
    )
    const objectsHere = trees.tree(n).sum(regionOf(prefix, bits)).count
    // Usually all homes hold the same, so there is no need to look at each cell.
    if (theirs.every((sums) => sums?.size === 0) && (homes.length >= n || objectsHere === 0))
      objects += objectsHere
    else for (const region of regionsIn(part, CELL_BITS)) compareCell(region, part, theirs)
  }
  return { objects, unknown: cells === 0 ? 1 : unknown / cells, found }
}

/**
 * Whether all N homes have answered, and those that lack copies have been written since the earlier
 * count. The cell is then busy, and its sums cannot tell a stale copy from one that lags.
 */
function hasMovedOn({ homes, sums, gaps }: ShortCell, earlier: ShortCell | undefined): boolean {
  return gaps.every((gap, at) => {
    const [now, then] = [sums[at], earlier?.sums[earlier.homes.indexOf(homes[at] as NodeId)]]
    return now !== undefined && then !== undefined && (gap === 0 || !sameSum(now, then))
  })
}

/**
 * Lowers each gap to that of the earlier count. If both counts have listed the cell's `differing`
 * keys, also to the number of those that are `stuck`: they differ both times, and a copy has not
 * changed. The other keys only lag behind their writes.
 */
function stillShort(cells: readonly ShortCell[], before: CopyCount['cells']): ShortCell[] {
  return cells.flatMap((cell) => {
    const { homes, differing } = cell
    const earlier = before.get(cellId(cell))
    if (earlier === undefined) return []
    const stuck = differing && earlier.differing && countStuck(homes, earlier.differing, differing)
    const gaps = cell.gaps.map((gap, at) => {
      const home = homes[at]
      // A vacant place or a new home inherits the largest gap, because it may replace a home that
      // was down at the earlier count.
      const place = home === undefined ? -1 : earlier.homes.indexOf(home)
      const then = earlier.gaps[place] ?? Math.max(...earlier.gaps)
      return Math.min(gap, then, stuck ?? gap)
    })
    return gaps.some((gap) => gap > 0) ? [{ ...cell, gaps }] : []
  })
}

function tallyMissing(cells: readonly ShortCell[]): Omit<CopyCount, 'objects' | 'unknown'> {
  const short: number[] = []
  const lacking = new Set<NodeId>()
  let lacksHomes = false
  for (const { homes, sums, gaps } of cells) {
    for (let at = 0; at < gaps.length; at++) {
      if (gaps[at] === 0) continue
      if (sums[at] === undefined) lacksHomes = true
      else lacking.add(homes[at] as NodeId)
    }
    // Assumes that the objects missing at the home with the second largest gap are also missing at
    // the one with the largest, and so on. So the gaps [5, 2, 0] mean that 3 objects lack one copy,
    // and 2 objects lack two.
    const sorted = gaps.toSorted((a, b) => b - a)
    for (let at = 0; at < sorted.length && sorted[at]! > 0; at++)
      short[at] = (short[at] ?? 0) + sorted[at]! - (sorted[at + 1] ?? 0)
  }
  return { short, lacking, lacksHomes, cells: new Map(cells.map((cell) => [cellId(cell), cell])) }
}

/** The sum with the most copies. On a tie, the one that most homes have. */
function fullestOf(sums: readonly (Sum | undefined)[]): Sum | undefined {
  let fullest: Sum | undefined
  for (const sum of sums) {
    if (sum === undefined) continue
    if (fullest === undefined || sum.count > fullest.count) fullest = sum
    else if (sum.count < fullest.count || sameSum(sum, fullest)) continue
    else if (votesFor(sum, sums) > votesFor(fullest, sums)) fullest = sum
  }
  return fullest
}

function votesFor(sum: Sum, sums: readonly (Sum | undefined)[]): number {
  return sums.filter((other) => other !== undefined && sameSum(sum, other)).length
}

function missingCopies(sum: Sum, fullest: Sum): number {
  return sameSum(sum, fullest) ? 0 : Math.max(1, fullest.count - sum.count)
}

function nameOf(node: NodeId, n: number): string {
  return `${n} ${node}`
}

/**
 * N and the region, packed into one key: a region has a leading 1 and CELL_BITS bits. It is a
 * number, because a count looks up thousands of cells in one iteration of the event loop.
 */
function cellId({ region, n }: Cell): number {
  return n * 2 ** (CELL_BITS + 1) + region
}

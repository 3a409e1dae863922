// What is special about the trace that `halley lab crawl --every` writes: it says which sessions the crawler has lost sight of.
import { wordsOf, YES } from './header.ts'
import type { Line } from './table.ts'

/** The columns by which such a trace is recognized. All are needed, because other programs may mean something else by `lost`. */
export const CRAWLED = ['node', 'start', 'end', 'state', 'start known']

/** A session, with its cells in the order of `CRAWLED`. */
interface CrawledRow extends Pick<Line, 'cells'> {
  readonly node: string
  readonly from: number
  readonly to: number
  readonly seenUntil: number
}

type Origin =
  | { readonly kind: 'crawl'; readonly columns: readonly number[] }
  | { readonly kind: 'incomplete crawl'; readonly lacking: string }
  | { readonly kind: 'other' }

/** The order and the letter case of the columns do not matter, and neither do further ones. */
export function originOfTrace(header: readonly string[], rows: readonly Line[]): Origin {
  const names = header.map(wordsOf)
  const [lacking, alsoLacking] = CRAWLED.filter((name) => !names.includes(name))
  if (lacking === undefined) return { kind: 'crawl', columns: CRAWLED.map((name) => names.indexOf(name)) }
  if (alsoLacking !== undefined) return { kind: 'other' }
  const mayHavePauses = lacking === 'state' || rows.some(({ cells }) => cells.some(isLost))
  return mayHavePauses ? { kind: 'incomplete crawl', lacking: lacking.replace(' ', '_') } : { kind: 'other' }
}

function isLost(state = ''): boolean {
  return state.toLowerCase() === 'lost'
}

/**
 * A series of crawls loses all sessions when the crawler pauses, which is no departure of the whole network. So a lost session continues
 * with the node's next one, if that was found running.
 */
export function withoutPauses<Row extends CrawledRow>(rows: readonly Row[]): Row[] {
  const cellOf = (row: Row, name: string) => row.cells[CRAWLED.indexOf(name)] ?? ''
  const bridged = new Map<Row, Row>()
  const nextOf = new Map<string, Row>()
  const latestFirst = rows.toSorted((a, b) => a.from - b.from || a.to - b.to).reverse()
  for (const row of latestFirst) {
    const next = nextOf.get(row.node)
    const hasStayed =
      isLost(cellOf(row, 'state')) && next !== undefined && !YES.test(cellOf(next, 'start known'))
    const whole = hasStayed && next.to > row.to ? { ...row, to: next.to, seenUntil: next.seenUntil } : row
    bridged.set(row, whole)
    nextOf.set(row.node, whole)
  }
  return rows.map((row) => bridged.get(row) as Row)
}

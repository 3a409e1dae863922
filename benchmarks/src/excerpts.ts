// The tables of the manual's page on performance: a few rows and columns of what the suites print
// in full. No other page has the tables of these suites.
import { table } from './figures.ts'

interface Excerpt {
  /** The position of the table among those that the suite shows. Default: the first. */
  readonly position?: number
  /** Matches the first cell of each row that is kept. Default: all rows. */
  readonly rows?: RegExp
  /**
   * The heads of the columns that are kept after the first. Where several columns have a head, all
   * are kept. Default: all columns.
   */
  readonly columns?: readonly string[]
}

/** By the name of the suite, which stands in the comment above the table. */
export const EXCERPTS: Readonly<Record<string, readonly Excerpt[]>> = {
  'round-trips': [
    { columns: ['halley', 'hyperdht', 'halley, 5 % of loss', 'hyperdht, 5 % of loss'] }
  ],
  hyperswarm: [{}],
  dht: [
    {
      rows: /^[\w-]+$/,
      columns: [
        'get p50, ms',
        'put p50, ms',
        'gets a second',
        'puts a second',
        'a put is',
        'MB a node'
      ]
    },
    { position: 1, columns: ['halley', 'hyperdht'] }
  ],
  unseen: [{ rows: /^(a get|a put|its CPU|the same, cold|at rest)/ }],
  bulk: [{}],
  storm: [
    { rows: /^(values5|etcd5):/, columns: ['peak, requests a second', 'cold peak', 'lost writes'] },
    {
      position: 1,
      rows: /^(values5|etcd5):/,
      columns: ['% within 300 ms', 'seconds to recover', 'requests', 'failures']
    }
  ],
  bittorrent: [
    { rows: /^100,000 swarms/, columns: ['tracker', 'a second', 'CPU µs', 'other nodes µs'] }
  ]
}

/**
 * @param shown what the suite shows, in Markdown
 * @throws Error if that lacks the table, a column or all rows
 */
export function excerptOf(shown: string, { position = 0, rows = /^/, columns }: Excerpt): string {
  const lines =
    shown
      .match(/(?:^\|.*\n?)+/gm)
      ?.[position]?.trimEnd()
      .split('\n') ?? []
  const [heads = [], , ...body] = lines.map(cellsOf)
  const kept = body.filter(([label = '']) => rows.test(label))
  const missing = columns?.find((head) => !heads.includes(head))
  if (kept.length === 0) throw new Error(`table ${position} has no row that matches ${rows}`)
  if (missing !== undefined) throw new Error(`table ${position} has no column "${missing}"`)
  const narrow = (cells: readonly string[]) =>
    cells.filter((_, at) => at === 0 || (columns?.includes(heads[at]!) ?? true))
  return table(narrow(heads), kept.map(narrow))
}

function cellsOf(line: string): string[] {
  return line
    .split('|')
    .slice(1, -1)
    .map((cell) => cell.trim())
}

// Measures what the sleeping runs of a workflow take of their nodes.
import { meaningOfSpread, table } from '../figures.ts'
import { runIsolated } from '../isolated.ts'
import { across, byRow, type Runs, repeated } from '../runs.ts'

export interface SleepingResult {
  readonly rows: readonly { readonly runs: number; readonly megabytes: number }[]
  /** Of a core, for one node. */
  readonly idleShare: number
}

export const bench = repeated((input, isShort): Promise<SleepingResult> => {
  const runs = isShort ? 4_000 : Number(input ?? 100_000)
  if (!(runs > 0 && runs % 4 === 0))
    throw new RangeError(`${input} is not a number of runs that 4 divides`)
  return runIsolated('workflows/main.ts', ['sleeping', `${runs}`, ...(isShort ? ['--short'] : [])])
})

export function show(results: Runs<SleepingResult>): string {
  return [
    `Clients start runs that sleep for three days, on three nodes with default flags. The memory is that of one node while the load lasts, without the pages of its database, which the kernel can take back. ${meaningOfSpread(results.length)}`,
    table(
      ['sleeping runs', 'memory, MB'],
      byRow(results, ({ rows }) => rows).map((row) => [
        row[0].runs,
        across(row, ({ megabytes }) => megabytes)
      ])
    ),
    `Afterwards a node uses ${across(results, ({ idleShare }) => 100 * idleShare)} % of a core.`
  ].join('\n\n')
}

// Measures what the sleeping runs of a workflow take of their nodes.
import { percent, table } from '../figures.ts'
import { runIsolated } from '../isolated.ts'

export interface SleepingResult {
  readonly rows: readonly { readonly runs: number; readonly megabytes: number }[]
  /** Of a core, for one node. */
  readonly idleShare: number
}

export function bench(input = '100000', isShort = false): Promise<SleepingResult> {
  const runs = isShort ? 4_000 : Number(input)
  if (!(runs > 0 && runs % 4 === 0)) throw new RangeError(`${input} is not a number of runs that 4 divides`)
  return runIsolated('workflows/main.ts', ['sleeping', `${runs}`, ...(isShort ? ['--short'] : [])])
}

export function show({ rows, idleShare }: SleepingResult): string {
  return [
    'Clients start runs that sleep for three days, on three nodes with default flags. The memory is that of one node while the load lasts, without the pages of its database, which the kernel can take back.',
    table(
      ['sleeping runs', 'memory, MB'],
      rows.map(({ runs, megabytes }) => [runs, megabytes])
    ),
    `Afterwards a node uses ${percent(idleShare)} of a core.`
  ].join('\n\n')
}

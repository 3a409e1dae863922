// Measures what it costs to add a row to a small object and to a large one. All traffic between the
// nodes passes the proxies, which count its bytes.

import { setTimeout } from 'node:timers/promises'
import { LOG_WAIT_MS } from '../../../packages/dht/storage/src/limits.ts'
import { count, figure, meaningOfSpread, table } from '../figures.ts'
import { usageOf } from '../network/usage.ts'
import { NAMES } from '../nodes.ts'
import { repeat } from '../requests.ts'
import { across, type Runs, repeated } from '../runs.ts'
import { startShelves } from './shelves.ts'

const LARGE_MB = 100
/** Rows that each measurement adds, and how many of them are in flight. */
const ADDED = 2_000
const AT_ONCE = 8
/**
 * Unmeasured batches, so that V8 has compiled the code. Without them, the first column seems the
 * most expensive.
 */
const WARM_UPS = 10

/** Of all nodes, for one row of 100 bytes. */
interface Cost {
  readonly cpuMs: number
  readonly networkBytes: number
}

export interface RowsResult {
  readonly comparedMb: number
  readonly small: Cost
  readonly appended: Cost
  readonly scattered: Cost
}

export async function bench(input?: string, isShort = false): Promise<Runs<RowsResult>> {
  const [comparedMb, times] = isShort ? [2, 100] : [LARGE_MB, ADDED]
  // Through all nodes, because a call costs less if its node happens to lead the instance.
  await using shelves = await startShelves(...NAMES.map((name) => [name]))
  const { cluster } = shelves
  const add = (id: string, isScattered: boolean) =>
    repeat(times, AT_ONCE, () => shelves.add(id, 1, 100, isScattered))
  const used = async () => {
    // Each measurement begins and ends when the log has been written to the database.
    await setTimeout(isShort ? 0 : LOG_WAIT_MS + 2_000)
    return { nodes: usageOf(cluster.pids()), network: usageOf([cluster.proxies.pid]).writtenBytes }
  }
  for (let kb = 0; kb < 1_000 * comparedMb; kb += 200) await shelves.add('large', 200, 1_000, false)
  for (let at = 0; at < (isShort ? 1 : WARM_UPS); at++) await add('warming up', at % 2 === 0)
  let last = await used()
  const cost = async (id: string, isScattered: boolean): Promise<Cost> => {
    const before = last
    await add(id, isScattered)
    last = await used()
    return {
      cpuMs: figure((1_000 * (last.nodes.cpuSeconds - before.nodes.cpuSeconds)) / times),
      networkBytes: figure((last.network - before.network) / times)
    }
  }
  let made = 0
  const round = async (): Promise<RowsResult> => ({
    comparedMb,
    small: await cost(`small ${made++}`, false),
    appended: await cost('large', false),
    scattered: await cost('large', true)
  })
  const rounds = await repeated(round)(input, isShort)
  await shelves.check('large')
  return rounds
}

export function show(runs: Runs<RowsResult>): string {
  const row = (name: string, of: keyof Cost) => [
    name,
    ...(['small', 'appended', 'scattered'] as const).map((column) =>
      across(runs, (run) => run[column][of])
    )
  ]
  return [
    `Adding a row to a large object costs about as much as adding it to a small one. The table shows what three nodes use together to add a row of 100 bytes, over ${count(ADDED)} calls with ${AT_ONCE} in flight. The larger object has rows of 1 KB. Appended rows share the pages of the database, whereas a row at a random place rewrites a page of 4 KiB on each node. ${meaningOfSpread(runs.length)}`,
    table(
      ['', 'to a new object', `to ${runs[0].comparedMb} MB, at the end`, 'at random places'],
      [row('CPU, ms', 'cpuMs'), row('network, bytes', 'networkBytes')]
    )
  ].join('\n\n')
}

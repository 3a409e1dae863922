// Measures the CPU time that `halley import` takes for each object, in the command and in the nodes.

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { count, figure, meaningOfSpread, table } from '../figures.ts'
import { cpuSecondsOf, watch } from '../network/usage.ts'
import { startNodes, temporaryFolder } from '../nodes.ts'
import { across, byRow, type Runs, repeated } from '../runs.ts'

const VALUE_BYTES = 100

interface Row {
  readonly nodes: number
  readonly objects: number
  readonly perSecond: number
  readonly commandMs: number
  readonly nodesMs: number
}

export const bench = repeated(async (_input, isShort): Promise<readonly Row[]> => {
  const objects = isShort ? 200 : 50_000
  await using folder = await temporaryFolder()
  const file = join(folder.path, 'objects.jsonl')
  const value = 'x'.repeat(VALUE_BYTES)
  const lines = Array.from({ length: objects }, (_, at) => `${JSON.stringify({ key: `k${at}`, value })}\n`)
  await writeFile(file, lines.join(''))
  return [await measure(1, file, objects), await measure(3, file, objects)]
})

async function measure(nodes: number, file: string, objects: number): Promise<Row> {
  await using network = await startNodes(nodes)
  const before = cpuSecondsOf(process.pid, 'children')
  const { result, seconds, cpuSeconds } = await watch(network.pids, () =>
    network.processes.run('import', file, '--node', network.url())
  )
  if (result.code !== 0) throw new Error(`the import failed: ${result.err}`)
  const each = (all: number): number => figure((1_000 * all) / objects)
  const commandMs = each(cpuSecondsOf(process.pid, 'children') - before)
  return { nodes, objects, perSecond: figure(objects / seconds), commandMs, nodesMs: each(cpuSeconds) }
}

export function show(runs: Runs<readonly Row[]>): string {
  return [
    `\`halley import\` of ${count(runs[0][0]?.objects)} values of ${VALUE_BYTES} bytes into new nodes. \`restore\` sends its objects in the same way. ${meaningOfSpread(runs.length)}`,
    table(
      ['nodes', 'objects a second', 'CPU of the command for each, ms', 'of all nodes, ms'],
      byRow(runs, (rows) => rows).map((row) => [
        count(row[0].nodes),
        ...(['perSecond', 'commandMs', 'nodesMs'] as const).map((name) => across(row, (run) => run[name]))
      ])
    )
  ].join('\n\n')
}

// Measures the CPU time that `halley import` takes for each object, in the command and in the nodes.

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { count, figure, table } from '../figures.ts'
import { cpuSecondsOf, watch } from '../network/usage.ts'
import { startNodes, temporaryFolder } from '../nodes.ts'

const VALUE_BYTES = 100

interface Row {
  readonly nodes: number
  readonly objects: number
  readonly perSecond: number
  readonly commandMs: number
  readonly nodesMs: number
}

export async function bench(_input?: string, isShort = false): Promise<readonly Row[]> {
  const objects = isShort ? 200 : 50_000
  await using folder = await temporaryFolder()
  const file = join(folder.path, 'objects.jsonl')
  const value = 'x'.repeat(VALUE_BYTES)
  const lines = Array.from({ length: objects }, (_, at) => `${JSON.stringify({ key: `k${at}`, value })}\n`)
  await writeFile(file, lines.join(''))
  return [await measure(1, file, objects), await measure(3, file, objects)]
}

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

export function show(rows: readonly Row[]): string {
  return [
    `\`halley import\` of ${count(rows[0]?.objects ?? 0)} values of ${VALUE_BYTES} bytes into new nodes. \`restore\` sends its objects in the same way.`,
    table(
      ['nodes', 'objects a second', 'CPU of the command for each, ms', 'of all nodes, ms'],
      rows.map(({ nodes, perSecond, commandMs, nodesMs }) => [count(nodes), perSecond, commandMs, nodesMs])
    )
  ].join('\n\n')
}

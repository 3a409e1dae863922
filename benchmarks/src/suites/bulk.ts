// Measures the CPU time that an import, an export and a restore take for each value, beside etcd.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { startEtcd } from '../counters/etcd.ts'
import { count, figure, ratio, table } from '../figures.ts'
import { cpuSecondsOf, watch } from '../network/usage.ts'
import { type Nodes, startNodes, temporaryFolder } from '../nodes.ts'

interface Setup {
  readonly nodes: number
  readonly values: number
  readonly bytes: number
}

const SETUPS: readonly Setup[] = [
  { nodes: 1, values: 100_000, bytes: 100 },
  { nodes: 1, values: 5_000, bytes: 10_000 },
  { nodes: 5, values: 10_000, bytes: 100 }
]

const WORKS = ['import', 'restore', 'export'] as const

/** Microseconds of CPU for each value. */
type Costs = Readonly<Record<(typeof WORKS)[number], number>>

interface Row extends Setup {
  readonly halley: Costs
  readonly etcd: Costs
}

type Entries = readonly { readonly key: string; readonly value: string }[]

/** etcd's limit for the operations of a transaction is 128. */
const TRANSACTION = 100

export async function bench(_input?: string, isShort = false): Promise<readonly Row[]> {
  const rows: Row[] = []
  for (const setup of isShort ? [{ nodes: 1, values: 200, bytes: 100 }] : SETUPS) {
    const entries = Array.from({ length: setup.values }, (_, at) => ({
      key: `user/${at}`,
      value: hash('shake256', `${at}`, { outputLength: setup.bytes / 2 })
    }))
    const halley = await measureHalley(setup.nodes, entries)
    rows.push({ ...setup, halley, etcd: await measureEtcd(setup.nodes, entries) })
  }
  return rows
}

/** The cost of each entry, in the servers and in the commands that `act` runs. */
async function costOf(pids: readonly number[], entries: Entries, act: () => Promise<unknown>) {
  const before = cpuSecondsOf(process.pid, 'children')
  const { cpuSeconds } = await watch(pids, act)
  const commandSeconds = cpuSecondsOf(process.pid, 'children') - before
  return figure((1e6 * (cpuSeconds + commandSeconds)) / entries.length)
}

async function measureHalley(nodes: number, entries: Entries): Promise<Costs> {
  await using folder = await temporaryFolder()
  const pathOf = (name: string): string => join(folder.path, name)
  const measure = (network: Nodes, ...words: string[]) =>
    costOf(network.pids, entries, async () => {
      const { code, out, err } = await network.processes.run(
        ...words,
        '--json',
        '--node',
        network.url()
      )
      assert.equal(code, 0, err)
      const { imported, objects } = JSON.parse(out)
      assert.equal(imported ?? objects, entries.length)
    })
  const saves = ['--saves', pathOf('saves')]
  const measureSource = async () => {
    await using source = await startNodes(nodes)
    const costs = {
      import: await measure(source, 'import', pathOf('in.jsonl'), ...saves),
      export: await measure(source, 'export', pathOf('out.jsonl'))
    }
    const all = source.all.flatMap(({ http }) => ['--node', http])
    const { code, err } = await source.processes.run('backup', pathOf('backup'), ...all)
    assert.equal(code, 0, err)
    return costs
  }
  await writeFile(pathOf('in.jsonl'), entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
  const costs = await measureSource()
  await using target = await startNodes(nodes)
  return { ...costs, restore: await measure(target, 'restore', pathOf('backup'), ...saves) }
}

async function measureEtcd(nodes: number, entries: Entries): Promise<Costs> {
  await using stack = new AsyncDisposableStack()
  const { path } = stack.use(await temporaryFolder())
  const { urls, pids } = stack.adopt(await startEtcd({ nodes, rttMs: 0 }, path), (one) =>
    one.stop()
  )
  const puts = entries.map(({ key, value }) => ({
    requestPut: { key: btoa(key), value: btoa(value) }
  }))
  const load = await costOf(pids, entries, async () => {
    for (let at = 0; at < puts.length; at += TRANSACTION) {
      const body = JSON.stringify({ success: puts.slice(at, at + TRANSACTION) })
      const answer = await fetch(`${urls[0]}/v3/kv/txn`, { method: 'POST', body })
      assert.equal(answer.status, 200, await answer.text())
    }
  })
  const dump = await costOf(pids, entries, async () => {
    const flags = [
      `--endpoints=${urls[0]}`,
      '--command-timeout=100s',
      '--prefix',
      '--write-out=json'
    ]
    const { stdout } = await promisify(execFile)('etcdctl', ['get', 'user', ...flags], {
      maxBuffer: 2 ** 28
    })
    assert.equal(JSON.parse(stdout).kvs.length, entries.length)
  })
  return { import: load, restore: load, export: dump }
}

export function show(rows: readonly Row[]): string {
  return [
    'The CPU time of the command and of all nodes, in one run on new nodes. etcd loads by transactions of 100 puts, and dumps by `etcdctl get --prefix`.',
    table(
      ['work', 'nodes', 'µs for a value', 'etcd', 'times etcd'],
      rows.flatMap(({ nodes, values, bytes, halley, etcd }) =>
        WORKS.map((work) => [
          `${work} ${count(values)} values of ${count(bytes)} bytes`,
          nodes,
          halley[work],
          etcd[work],
          ratio(halley[work], etcd[work])
        ])
      )
    )
  ].join('\n\n')
}

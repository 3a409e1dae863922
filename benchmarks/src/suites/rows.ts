// Measures rows against their targets. Three programs, `halley start`, are asked through halley-dht/client. All traffic between them passes
// the proxies, so their own writes tell it from the nodes' writes to the disk.
import { setTimeout } from 'node:timers/promises'
import type { GroupView } from 'halley'
import { createClient } from '../../../packages/client/src/index.ts'
import { Cluster } from '../../../test/force/cluster.ts'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'
import { count, figure, table } from '../figures.ts'
import { usageOf } from '../network/usage.ts'

const NAMES = ['a', 'b', 'c']
const MB = 1_000_000
/** The larger object of the comparison, and the default for the one that is copied. */
const SIZES = { compared: 100, copied: 1_000 }
/** Rows that each measurement adds, and how many of them are in flight. */
const ADDED = 2_000
const AT_ONCE = 8

const SHELF = `export default class Shelf {
  length = 0
  add(rows, bytes, isScattered) {
    const text = 'x'.repeat(bytes)
    for (let added = 0; added < rows; added++) {
      const near = isScattered ? Math.ceil(Math.random() * this.length) : this.length
      comet.rows.put(String(near).padStart(9, '0') + '.' + this.length++, text)
    }
  }
  size() { return [this.length, comet.rows.count()] }
}`

interface Shelf {
  add(rows: number, bytes: number, isScattered: boolean): void
  size(): [number, number]
}

/** Of all nodes, for one row of 100 bytes. */
interface Cost {
  readonly cpuMs: number
  readonly networkBytes: number
  readonly diskBytes: number
}

export interface RowsResult {
  readonly comparedMb: number
  readonly small: Cost
  readonly appended: Cost
  readonly scattered: Cost
  readonly copy: {
    readonly mb: number
    readonly seconds: number
    readonly writes: number
    /** The most that any node had, without the mapped database. */
    readonly memoryMb: { readonly before: number; readonly during: number }
  }
}

export async function bench(input = String(SIZES.copied), isShort = false): Promise<RowsResult> {
  const mb = isShort ? 2 : Number(input)
  if (!(mb >= 1 && mb <= 1_050)) throw new RangeError('An object holds 1 to 1050 MB of rows.')
  const comparedMb = Math.min(mb, SIZES.compared)
  const cluster = await Cluster.start({ names: NAMES, placement: 'xor', seed: 'rows' })
  const client = createClient({
    nodes: ['a', 'b'].map((name) => cluster.http(name) as string),
    timeoutMs: 60_000
  })
  try {
    const deploying = {
      method: 'PUT',
      headers: { 'content-type': 'text/javascript' },
      body: await classCode(SHELF)
    }
    await eventually(() => ask(cluster, '/v1/classes/shelf', deploying))
    const shelf = (id: string) => client.object<Shelf>('shelf', id)
    const add = (id: string, rows: number, bytes = 100, isScattered = false) =>
      eventually(() => shelf(id).add(rows, bytes, isScattered))
    const cost = (id: string, isScattered: boolean) =>
      costOf(cluster, isShort ? 100 : ADDED, () => add(id, 1, 100, isScattered))
    await cost('warming up', false)
    await add('small', 10)
    const small = await cost('small', false)
    for (let kb = 0; kb < 1_000 * comparedMb; kb += 200) await add('large', 200, 1_000)
    const [appended, scattered] = [await cost('large', false), await cost('large', true)]
    for (let filled = comparedMb; filled < mb; filled += 0.9) await add('large', 15, 60_000)
    const copy = await copyUnderWrites(cluster, () => add('large', 1, 100, true))
    const [length, rows] = await eventually(() => shelf('large').size())
    if (length !== rows) throw new Error(`the object has added ${length} rows, and holds ${rows}`)
    return { comparedMb, small, appended, scattered, copy: { mb, ...copy } }
  } finally {
    client.close()
    await cluster.close()
  }
}

/** Writes reach the database within seconds, so each measurement begins and ends with a pause. */
async function costOf(cluster: Cluster, times: number, add: () => Promise<void>): Promise<Cost> {
  const used = async () => {
    await setTimeout(3_000)
    return { nodes: usageOf(pidsOf(cluster)), network: usageOf([cluster.proxies.pid]).writtenBytes }
  }
  const before = await used()
  let left = times
  const work = async (): Promise<void> => {
    while (left-- > 0) await add()
  }
  await Promise.all(Array.from({ length: AT_ONCE }, work))
  const after = await used()
  const network = after.network - before.network
  return {
    cpuMs: figure((1_000 * (after.nodes.cpuSeconds - before.nodes.cpuSeconds)) / times),
    networkBytes: figure(network / times),
    diskBytes: figure((after.nodes.writtenBytes - before.nodes.writtenBytes - network) / times)
  }
}

/** Replaces a node by an empty one, and waits until that is a current member of all groups. */
async function copyUnderWrites(
  cluster: Cluster,
  write: () => Promise<void>
): Promise<Omit<RowsResult['copy'], 'mb'>> {
  const memory = (): number => Math.max(...pidsOf(cluster).map((pid) => usageOf([pid]).anonymousBytes / MB))
  const before = figure(memory())
  const gone = await cluster.lose('c')
  await cluster.up('c')
  const begun = performance.now()
  let [writes, during, isCopied] = [0, 0, false]
  const writing = async (): Promise<void> => {
    for (; !isCopied; writes++) await write()
  }
  const isWhole = ({ members, outgoing }: GroupView): boolean =>
    outgoing === undefined &&
    members.filter(({ node, state }) => node !== gone && state === 'current').length === NAMES.length
  const waiting = async (): Promise<void> => {
    while (!isCopied) {
      await setTimeout(1_000)
      during = Math.max(during, memory())
      isCopied = (await ask<{ groups: GroupView[] }>(cluster, '/v1/groups')).groups.every(isWhole)
    }
  }
  await Promise.all([writing(), waiting()])
  return {
    seconds: figure((performance.now() - begun) / 1_000),
    writes,
    memoryMb: { before, during: figure(during) }
  }
}

function pidsOf(cluster: Cluster): number[] {
  return NAMES.map((name) => cluster.pid(name) as number)
}

async function ask<T>(cluster: Cluster, path: string, request?: RequestInit): Promise<T> {
  const answer = await fetch(cluster.http('a') + path, request)
  if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`)
  return (await answer.json()) as T
}

export function show({ comparedMb, small, appended, scattered, copy }: RowsResult): string {
  const row = (name: string, of: keyof Cost) => [name, small[of], appended[of], scattered[of]]
  return [
    `What three nodes use together to add a row of 100 bytes, over ${count(ADDED)} calls with ${AT_ONCE} in flight. The larger object has rows of 1 KB. The target is at most twice the first column. Rows at random places miss it on the disk: the database is a copy-on-write B-tree, so on each node such a row rewrites a leaf of 4 KiB and, more often than not, the page above it. Appended rows share these pages.`,
    table(
      ['', 'from 1 KB of rows', `from ${comparedMb} MB, at the end`, 'at random places'],
      [row('CPU, ms', 'cpuMs'), row('network, bytes', 'networkBytes'), row('disk, bytes', 'diskBytes')]
    ),
    `An empty node replaced a member of an object with ${count(copy.mb)} MB in ${count(copy.seconds)} s, during which a client made ${count(copy.writes)} changes. The largest node had ${count(copy.memoryMb.before)} MB of memory before, and at most ${count(copy.memoryMb.during)} MB meanwhile, without its mapped database.`
  ].join('\n\n')
}

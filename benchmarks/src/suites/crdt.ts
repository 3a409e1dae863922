// What crdt types add to an update: the CPU of three replicas in one process, for the same handler with and without the declaration.
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNode, type HalleyNode } from 'halley'
import { table } from '../figures.ts'

const FULL = { warmUp: 3, rounds: 5, updates: 200 }
const SHORT = { warmUp: 0, rounds: 1, updates: 5 }

interface Subject {
  readonly declared: string
  readonly plain: string
  /** Statements that add the entry `n` to the field `x`, and that update it. */
  readonly fill: string
  readonly update: string
  readonly entries: number
}

const SET = {
  declared: 'crdt.set()',
  plain: 'new Set()',
  fill: 'this.x.add("item-" + n)',
  update: 'this.x.delete("item-" + n) || this.x.add("item-" + n)'
}

const COUNTERS = {
  declared: 'crdt.map(crdt.counter())',
  plain: 'new Map()',
  fill: 'this.x.set("item-" + n, 1)',
  update: 'this.x.set("item-" + n, this.x.get("item-" + n) + 1)'
}

const RECORDS = {
  declared: 'crdt.map({ text: "", done: false, votes: crdt.counter() })',
  plain: 'new Map()',
  fill: 'this.x.set("item-" + n, { text: "something to do", done: false, votes: 1 })',
  update: 'this.x.get("item-" + n).votes++'
}

const SUBJECTS: Readonly<Record<string, Subject>> = {
  'a counter': { declared: 'crdt.counter()', plain: '0', fill: '', update: 'this.x++', entries: 1 },
  'a map of 10 counters': { ...COUNTERS, entries: 10 },
  'a set of 1,000': { ...SET, entries: 1_000 },
  'a map of 1,000 counters': { ...COUNTERS, entries: 1_000 },
  'a map of 1,000 records': { ...RECORDS, entries: 1_000 }
}

export interface CrdtRow {
  readonly subject: string
  /** Microseconds of CPU for an update, and bytes of the stored state: without the declaration, and with it. */
  readonly micros: readonly [plain: number, declared: number]
  readonly bytes: readonly [plain: number, declared: number]
}

export async function bench(_input?: string, isShort = false): Promise<CrdtRow[]> {
  await using opened = new AsyncDisposableStack()
  const folder = opened.adopt(await mkdtemp(join(tmpdir(), 'halley-crdt-')), (path) =>
    rm(path, { recursive: true })
  )
  const nodes: HalleyNode[] = []
  for (const name of ['a', 'b', 'c']) {
    const bootstrap = nodes.flatMap((node) => node.addresses())
    const options = { data: join(folder, name), listen: ['/ip4/127.0.0.1/tcp/0'], bootstrap }
    nodes.push(opened.adopt(await createNode(options), (node) => node.stop()))
  }
  const rows: CrdtRow[] = []
  for (const [name, subject] of Object.entries(SUBJECTS))
    rows.push({ subject: name, ...(await measure(nodes, subject, isShort ? SHORT : FULL)) })
  return rows
}

async function measure(nodes: readonly HalleyNode[], subject: Subject, plan: typeof FULL) {
  const sides = [await create(nodes, subject, subject.plain), await create(nodes, subject, subject.declared)]
  const samples = sides.map((): number[] => [])
  for (let round = -plan.warmUp; round < plan.rounds; round++)
    for (const [at, { key, node }] of sides.entries()) {
      const before = process.cpuUsage()
      for (let n = 0; n < plan.updates; n++)
        await node.put(key, { value: { n: n % subject.entries }, update: true })
      const { user, system } = process.cpuUsage(before)
      if (round >= 0) samples[at]?.push((user + system) / plan.updates)
    }
  const median = (all: number[]): number => all.sort((a, b) => a - b)[all.length >> 1] as number
  const bytes = await Promise.all(
    sides.map(async ({ key, node }) => (await node.inspect(key)).versions[0]?.stateBytes)
  )
  return { micros: samples.map(median), bytes } as unknown as Omit<CrdtRow, 'subject'>
}

/** Returns the object's coordinator, so that neither side pays for forwarding. */
async function create(nodes: readonly HalleyNode[], { fill, update, entries }: Subject, field: string) {
  const key = randomUUID()
  const code = `export default {
    x: ${field},
    onPut() { for (let n = 0; n < ${entries}; n++) { ${fill} } },
    onUpdate({ n }) { ${update} }
  }`
  const { coordinator } = await (nodes[0] as HalleyNode).deploy(key, { code })
  return { key, node: nodes.find(({ id }) => id === coordinator) as HalleyNode }
}

export function show(rows: readonly CrdtRow[]): string {
  return table(
    ['field', 'plain, µs', 'declared, µs', 'ratio', 'plain, bytes', 'declared, bytes'],
    rows.map(({ subject, micros: [plain, declared], bytes }) => [
      subject,
      Math.round(plain),
      Math.round(declared),
      (declared / plain).toFixed(2),
      ...bytes
    ])
  )
}

// What crdt types add to an update: the CPU of three replicas in one process, for the same handler
// with and without the declaration.
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNode, type HalleyNode } from 'halley'
import { figure, median, ratio, showRounds, table } from '../figures.ts'
import { repeat } from '../requests.ts'

const FULL = { warmUp: 3, rounds: 5, leadIn: 50, updates: 200 }
const SHORT = { warmUp: 0, rounds: 1, leadIn: 0, updates: 5 }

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

interface Side {
  /** Microseconds of CPU for an update, in each round. */
  readonly micros: readonly number[]
  /** Of the stored state. */
  readonly bytes: number | undefined
}

export interface CrdtRow {
  readonly subject: string
  readonly plain: Side
  readonly declared: Side
}

interface Trial {
  readonly key: string
  /** The object's coordinator, so that neither side pays for forwarding. */
  readonly node: HalleyNode
  readonly entries: number
  readonly micros: number[]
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
  const pairs = []
  for (const [name, subject] of Object.entries(SUBJECTS)) {
    const plain = await create(nodes, subject, subject.plain)
    pairs.push({ name, plain, declared: await create(nodes, subject, subject.declared) })
  }
  const plan = isShort ? SHORT : FULL
  // All objects take turns. Otherwise the first row would be measured on colder code than the last.
  for (let round = 0; round < plan.warmUp + plan.rounds; round++)
    for (const { plain, declared } of pairs)
      for (const trial of [plain, declared]) await takeTurn(trial, plan)
  const sideOf = async ({ key, node, micros }: Trial): Promise<Side> => ({
    micros: micros.slice(plan.warmUp),
    bytes: (await node.inspect(key)).versions[0]?.stateBytes
  })
  const rows: CrdtRow[] = []
  for (const { name, plain, declared } of pairs)
    rows.push({ subject: name, plain: await sideOf(plain), declared: await sideOf(declared) })
  return rows
}

async function takeTurn(
  { key, node, entries, micros }: Trial,
  { leadIn, updates }: typeof FULL
): Promise<void> {
  const update = (n: number) => node.put(key, { value: { n: n % entries }, update: true })
  // The garbage of the previous turn is collected meanwhile.
  await repeat(leadIn, 1, update)
  const before = process.cpuUsage()
  await repeat(updates, 1, update)
  const { user, system } = process.cpuUsage(before)
  micros.push(figure((user + system) / updates))
}

async function create(
  nodes: readonly HalleyNode[],
  { fill, update, entries }: Subject,
  field: string
): Promise<Trial> {
  const key = randomUUID()
  const code = `export default {
    x: ${field},
    onPut() { for (let n = 0; n < ${entries}; n++) { ${fill} } },
    onUpdate({ n }) { ${update} }
  }`
  const { coordinator } = await (nodes[0] as HalleyNode).deploy(key, { code })
  return {
    key,
    node: nodes.find(({ id }) => id === coordinator) as HalleyNode,
    entries,
    micros: []
  }
}

export function show(rows: readonly CrdtRow[]): string {
  const method =
    'What [`crdt` types](../../docs/build/objects/crdt.md) add to an update of one entry. The same handler runs on a field with and without the declaration. Three nodes with data folders run in one process, and the figure is its CPU time. One client writes through the object’s coordinator. All objects take turns of 200 updates, for five rounds after three of warm-up. A record has a text, a boolean and a counter.'
  const costs = table(
    ['field', 'plain, µs', 'declared, µs', 'ratio', 'plain, bytes', 'declared, bytes'],
    rows.map(({ subject, plain, declared }) => [
      subject,
      showRounds(plain.micros),
      showRounds(declared.micros),
      ratio(median(declared.micros), median(plain.micros)),
      plain.bytes,
      declared.bytes
    ])
  )
  return `${method}\n\n${costs}`
}

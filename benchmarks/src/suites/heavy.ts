// Measures classes that do real work, on one `halley start` that is asked through
// halley-dht/client: a long call, what it does to the calls of other instances, and a Yjs document
// that an instance keeps in its cache.

import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import { createPrng } from '@halley/basics'
import type { Client } from '@halley/client'
import * as Y from 'yjs'
import { count, figure, meaningOfSpread, median, quantile, table } from '../figures.ts'
import { cpuMsEach } from '../network/usage.ts'
import { startNodes } from '../nodes.ts'
import { latenciesOf, repeat } from '../requests.ts'
import { across, most, type Runs, repeated, total } from '../runs.ts'

const RECORDS = 50_000
const CHARACTERS = 100_000
/** Instances that loop without end at the same time. */
const LOOPS = 16

const WORKER = `export default class Worker {
  calls = 0
  sort(length: number) {
    const records = Array.from({ length }, (_, id) => ({ id, name: 'lot ' + id, price: (id * 7919) % 10007 }))
    this.calls++
    return records.sort((a, b) => a.price - b.price || a.id - b.id)[0].id
  }
  loop() { for (;;); }
  add(rounds: number) { while (rounds-- > 0); return ++this.calls }
}`

interface Worker {
  sort(length: number): number
  loop(): void
  add(rounds: number): number
}

/**
 * The loop iterations of a short call. They are too many for the node's main thread, so a short
 * call needs a worker too.
 */
const SHORT_ROUNDS = 40_000

const NOTEBOOK = `import * as Y from ${JSON.stringify(fileURLToPath(import.meta.resolve('yjs')))}
import { comet, Refusal } from 'halley-dht/object'
export default class Notebook {
  updates = 0
  #document() {
    return comet.cached('document', () => {
      const doc = new Y.Doc()
      for (let page = comet.rows.list(); page.length > 0; page = comet.rows.list({ after: page.at(-1).key }))
        for (const { value } of page) Y.applyUpdate(doc, value)
      return doc
    })
  }
  store(update: Uint8Array) { comet.rows.put(String(this.updates++).padStart(9, '0'), update) }
  edit(update: Uint8Array, maxLength: number) {
    const doc = this.#document()
    Y.applyUpdate(doc, update)
    if (doc.getText().length > maxLength) throw new Refusal('TOO_LONG')
    this.store(update)
    return [doc.getText().length, doc.clientID]
  }
}`

interface Notebook {
  store(update: Uint8Array): void
  /** Returns the length of the text, and a number that is drawn whenever the document is built. */
  edit(update: Uint8Array, maxLength: number): [number, number]
}

/** Of short calls, in milliseconds. */
interface Latencies {
  readonly median: number
  readonly p99: number
  readonly worst: number
}

/** Milliseconds of the node's CPU time for a whole call. */
interface Typing {
  readonly loadMs: number
  readonly keystrokeMs: number
  /** If two documents take turns. */
  readonly alternatingMs: number
  readonly refusalMs: number
  /** Of a call that only stores the update. */
  readonly plainMs: number
  readonly rebuilds: number
}

export interface HeavyResult extends Typing {
  readonly sortMs: number
  readonly alone: Latencies
  readonly besideLoops: Latencies
}

type CpuMs = (times: number, work: (time: number) => Promise<unknown>) => Promise<number>

export const bench = repeated(async (_input, isShort): Promise<HeavyResult> => {
  await using nodes = await startNodes(1, { classes: { worker: WORKER, notebook: NOTEBOOK } })
  const client = nodes.client()
  const cpuMs: CpuMs = async (times, work) =>
    figure(await cpuMsEach(nodes.pids, times, () => repeat(times, 1, work)))
  const worker = (id: string) => client.object<Worker>('worker', id)
  const short = () => worker('short').add(SHORT_ROUNDS)
  const sorts = isShort ? 2 : 10
  await latenciesDuring(worker('long').sort(RECORDS), short)
  const sortMs = await cpuMs(sorts, () => worker('long').sort(RECORDS))
  const alone = await latenciesDuring(cpuMs(100 * sorts, short), () =>
    worker('other').add(SHORT_ROUNDS)
  )
  const loops = Array.from({ length: isShort ? 4 : LOOPS }, (_, at) => worker(`loop ${at}`).loop())
  const besideLoops = await latenciesDuring(Promise.allSettled(loops), short)
  const typing = await measureTyping(client, cpuMs, isShort ? 300 : 3_000)
  return { sortMs, alone, besideLoops, ...typing }
})

async function latenciesDuring(
  work: Promise<unknown>,
  call: () => Promise<unknown>
): Promise<Latencies> {
  const samples = await latenciesOf(call, work)
  return {
    median: figure(median(samples)),
    p99: figure(quantile(samples, 0.99)),
    worst: figure(quantile(samples, 1))
  }
}

async function measureTyping(client: Client, cpuMs: CpuMs, keystrokes: number): Promise<Typing> {
  const notebook = (id: string) => client.object<Notebook>('notebook', id)
  const editors = [new Editor(), new Editor()] as const
  for (const [id, editor] of editors.entries())
    while (editor.length < CHARACTERS) await notebook(`${id}`).store(editor.type(500, 'some words'))
  const builds = new Set<number>()
  const press = async (id: 0 | 1): Promise<void> => {
    const [length, build] = await notebook(`${id}`).edit(editors[id].type(1, 'k'), 2 * CHARACTERS)
    if (length !== editors[id].length)
      throw new Error(`the node has ${length} of ${editors[id].length} characters`)
    builds.add(build)
  }
  await press(1)
  const loadMs = await cpuMs(1, () => press(0))
  await cpuMs(keystrokes, () => press(0))
  const keystrokeMs = await cpuMs(keystrokes, () => press(0))
  const alternatingMs = await cpuMs(keystrokes, (time) => press(time % 2 === 0 ? 0 : 1))
  const refused = editors[0].type(1, 'k')
  const refuse = () => assert.rejects(notebook('0').edit(refused, 0), { code: 'TOO_LONG' })
  const refusalMs = await cpuMs(keystrokes, refuse)
  // The editor has this keystroke, so the node needs it too. The next one shows whether the
  // refusals have caused a rebuild.
  await notebook('0').edit(refused, 2 * CHARACTERS)
  await press(0)
  const plainMs = await cpuMs(keystrokes, () => notebook('plain').store(refused))
  return {
    loadMs,
    keystrokeMs,
    alternatingMs,
    refusalMs,
    plainMs,
    rebuilds: builds.size - editors.length
  }
}

/** A client's copy of a document. */
class Editor {
  readonly #doc = new Y.Doc()
  readonly #prng = createPrng('editor')
  #cursor = 0

  get length(): number {
    return this.#doc.getText().length
  }

  /**
   * Inserts the text so many times, and returns the update. The cursor jumps after each word, and
   * now and then between keystrokes.
   */
  type(times: number, text: string): Uint8Array {
    let update: Uint8Array = new Uint8Array()
    this.#doc.once('update', (made: Uint8Array) => (update = made))
    this.#doc.transact(() => {
      for (let time = 0; time < times; time++) {
        if (this.#prng.chance(text.length / 10)) this.#cursor = this.#prng.below(this.length + 1)
        this.#doc.getText().insert(this.#cursor, text)
        this.#cursor += text.length
      }
    })
    return update
  }
}

export function show(runs: Runs<HeavyResult>): string {
  const row = (name: string, of: 'alone' | 'besideLoops') => [
    name,
    across(runs, (run) => run[of].median),
    across(runs, (run) => run[of].p99),
    most(runs, (run) => run[of].worst)
  ]
  const ms = (of: 'sortMs' | keyof Typing) => across(runs, (run) => run[of])
  return [
    `A call that builds and sorts ${count(RECORDS)} records takes ${ms('sortMs')} ms of CPU. Long calls have threads of their own, so they delay other instances only by taking a share of the cores. The table shows the worst case: the latency of a short call beside endless ones, on a lone node, in milliseconds. ${meaningOfSpread(runs.length)}`,
    table(
      ['while other instances', 'median', 'p99', 'worst'],
      [row('get short calls', 'alone'), row('loop without end', 'besideLoops')]
    ),
    `An instance keeps a Yjs document of ${count(CHARACTERS)} characters, typed at 10,000 places, in its cache, and stores each update in a row. The table shows the node's CPU time for a whole call. The refused calls have changed the document before they threw, and caused ${total(runs, (run) => run.rebuilds)} rebuilds.`,
    table(
      ['call', 'CPU, ms'],
      [
        ['the first, which builds the document', ms('loadMs')],
        ['a keystroke', ms('keystrokeMs')],
        ['a keystroke, if two documents take turns', ms('alternatingMs')],
        ['a keystroke that is refused', ms('refusalMs')],
        ['storing an update, without a document', ms('plainMs')]
      ]
    )
  ].join('\n\n')
}

// What one call allocates and calls, by layer. Unlike its CPU time, that hardly depends on the machine, so a test can hold it to a budget.
import { fileURLToPath } from 'node:url'
import { Program } from '../../../test/support/program.ts'
import { CASES } from '../counters/loads.ts'
import { figure, sum, table } from '../figures.ts'

const MAIN = fileURLToPath(new URL('../counts/main.ts', import.meta.url))

const HEADS = {
  bytes: 'bytes allocated',
  buffers: 'typed arrays and buffers',
  promises: 'promises',
  functionCalls: 'function calls'
} as const

type Kind = keyof typeof HEADS

const KINDS = Object.keys(HEADS) as Kind[]

/** For one call, by layer. */
export type Counts = Readonly<Record<Kind, Readonly<Record<string, number>>>>

/** By the names of cases. */
export type CountsResult = Readonly<Record<string, Counts>>

const COUNTED = ['one', 'many', 'many3']

export async function bench(input?: string, isShort = false): Promise<CountsResult> {
  const names = input?.toLowerCase().split(',') ?? (isShort ? ['one'] : COUNTED)
  if (!names.every((name) => COUNTED.includes(name)))
    throw new RangeError(`${input} is not a list of rows (${COUNTED.join(', ')}).`)
  const result: Record<string, Counts> = {}
  for (const name of names) {
    // Without a background compiler, the number of calls so far decides what is compiled, and not the speed of the machine.
    const words = ['--no-concurrent-recompilation', MAIN, name]
    const program = new Program(process.execPath, words, { stderr: 'inherit', limitMs: 600_000 })
    result[name] = JSON.parse(await program.succeeds())
  }
  return result
}

export function totalOf(counts: Counts, kind: Kind): number {
  return figure(sum(Object.values(counts[kind])))
}

export function show(result: CountsResult): string {
  const cases = Object.entries(result).map(([name, counts]) => ({ title: CASES[name]?.title, counts }))
  const { title, counts } = cases.at(-1) as (typeof cases)[number]
  const layers = Object.entries(counts.bytes)
    .filter(([, bytes]) => bytes >= 100)
    .sort(([, a], [, b]) => b - a)
  const rounded = (amount = 0): number => (amount < 10 ? Math.round(amount * 10) / 10 : Math.round(amount))
  return [
    'These are the counts of all nodes for one call of a counter over HTTP, after 30,000 calls. The nodes share a process, and 64 clients call in rounds. Bytes are those of V8’s heap, from its sampling profiler.',
    table(
      ['', ...Object.values(HEADS)],
      cases.map(({ title, counts }) => [title, ...KINDS.map((kind) => totalOf(counts, kind))])
    ),
    'By layer, which is the [package](../internals/architecture.md) that causes them, or that has the function:',
    table(
      [`${title}`, ...Object.values(HEADS)],
      layers.map(([layer]) => [layer, ...KINDS.map((kind) => rounded(counts[kind][layer]))])
    )
  ].join('\n\n')
}

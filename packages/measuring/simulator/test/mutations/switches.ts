// Plants many faults into the source that this thread loads, each behind a switch ("mutant
// schemata"). The simulator is then loaded and compiled once for all faults, which costs more than
// the run that catches one.
//
// The innermost function around a fault begins with a faulty copy of its own body:
//
//   function isEnough(got, need) {
//     if (faultsOn.has(7)) { return got >= need - 1; return }
//     return got >= need
//   }
import { accessSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { parse } from '@babel/parser'
import type { Mutation } from './table.ts'

/** A node of a syntax tree. */
interface Syntax {
  readonly type: string
  readonly start: number
  readonly end: number
  readonly params?: unknown
  readonly body?: Syntax
}

/** Returns the switches: a fault is on while the set has its index in `mutations`. */
export function plantBehindSwitches(mutations: readonly Mutation[]): Set<number> {
  // Throws if a file has moved. Its faults would never be planted.
  for (const { file } of mutations) accessSync(new URL(`../../../../${file}`, import.meta.url))
  const faultsOn = new Set<number>()
  Object.assign(globalThis, { faultsOn })
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      const own = [...mutations.entries()].filter(([, { file }]) =>
        url.endsWith(`/packages/${file}`)
      )
      return own.length === 0
        ? loaded
        : { ...loaded, source: withSwitches(String(loaded.source), own) }
    }
  })
  return faultsOn
}

function withSwitches(source: string, mutations: readonly [number, Mutation][]): string {
  const { program } = parse(source, { sourceType: 'module', plugins: ['typescript'] })
  return mutations
    .map(([index, mutation]) => switchOf(source, program as unknown as Syntax, index, mutation))
    .sort((a, b) => b.at - a.at)
    .reduce((changed, { at, text }) => changed.slice(0, at) + text + changed.slice(at), source)
}

/** The text to insert for one fault, and where. */
function switchOf(
  source: string,
  program: Syntax,
  index: number,
  { what, file, find, replace }: Mutation
) {
  const start = source.indexOf(find)
  if (start < 0 || source.includes(find, start + 1))
    throw new Error(`the text of the fault "${what}" is not exactly once in ${file}`)
  const body = bodyAround(program, start, start + find.length)
  if (body === undefined)
    throw new Error(`the text of the fault "${what}" is not inside a function`)
  const faulty =
    source.slice(body.start, start) + replace + source.slice(start + find.length, body.end)
  return body.type === 'BlockStatement'
    ? { at: body.start + 1, text: `if (faultsOn.has(${index})) { ${faulty}; return }` }
    : { at: body.start, text: `faultsOn.has(${index}) ? (${faulty}) : ` }
}

/** The body of the innermost function that contains the range. */
function bodyAround(node: Syntax, start: number, end: number): Syntax | undefined {
  const contains = (part?: Syntax | null): part is Syntax =>
    part?.type !== undefined && part.start <= start && end <= part.end
  const child = (Object.values(node).flat() as (Syntax | undefined)[]).find(contains)
  if (child === undefined) return undefined
  return (
    bodyAround(child, start, end) ??
    (node.params !== undefined && child === node.body ? child : undefined)
  )
}

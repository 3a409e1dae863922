// Type tests: the library takes and returns values of an application's own types. `tsc` checks this
// file.
import type { Unstorable } from '@halley/aso'
import type { GetResult, HalleyNode, Storable, Value } from '../src/index.ts'

interface Todo {
  title: string
  done?: boolean
  tags: string[]
  next?: Todo
}

interface Late {
  title: string
  dates: { due?: RegExp }[]
}

type Tree = Todo | Tree[]

interface Box {
  bytes: Uint8Array
  count: bigint
  any: Value
  tree: Tree
  pair: readonly [string, Todo | null]
  unknown: unknown
  since: Date
  owners: Map<string, Box>
  seen: ReadonlySet<Date | Todo>
}

declare const todo: Todo
declare const late: Late
declare const box: Box
declare const node: HalleyNode

export async function takes(): Promise<void> {
  await node.put('k', { value: todo, n: 3 })
  await node.put('k', { value: [todo], update: true })
  await node.put('k', { value: { todo, at: 1 } })
  await node.put('k', { value: box })
  await node.get('k', { payload: todo })
  await node.delete('k', { payload: { todo } })
}

export async function gives(): Promise<(string | undefined)[]> {
  const { value, siblings = [] } = await node.get<Todo>('k')
  const asked = await node.get<Todo>('k', { payload: todo })
  const result: GetResult<Todo> = asked
  // @ts-expect-error There may be none.
  value.title
  // @ts-expect-error A todo has none.
  value?.titel
  return [value?.title, result.value?.title, ...siblings.map((one) => one.value.title)]
}

export async function refuses(): Promise<void> {
  // @ts-expect-error
  await node.put('k', { value: late })
  // @ts-expect-error
  await node.put('k', { value: { home: new URL('http://a/') } })
  // @ts-expect-error
  await node.put('k', { value: new Map([['a', /a/]]) })
  // @ts-expect-error
  await node.put('k', { value: { toggle() {} } })
  // @ts-expect-error It may be undefined, which is no value.
  await node.put('k', { value: [todo].find(({ done }) => done) })
  // @ts-expect-error
  await node.put('k', { valeu: todo })
  // @ts-expect-error
  await node.get('k', { payload: late })
  // @ts-expect-error
  await node.delete('k', { payload: [new Set([() => 1])] })
}

/** A generic wrapper. A value that cannot be stored is a compile error for the wrapper's caller. */
export class Store<T extends object> {
  readonly #node: HalleyNode

  constructor(node: HalleyNode) {
    this.#node = node
  }

  async put(key: string, value: Storable<T>): Promise<void> {
    await this.#node.put(key, { value })
  }

  async get(key: string): Promise<T | undefined> {
    return (await this.#node.get<T>(key)).value
  }
}

export async function stores(): Promise<void> {
  await new Store<Todo>(node).put('k', todo)
  // @ts-expect-error
  await new Store<Late>(node).put('k', late)
}

/** What the compiler's message says of the place. */
type Same<A, B> = [A, B] extends [B, A] ? true : false

export const places: readonly true[] = [
  true satisfies Same<Storable<Late>, Unstorable<'dates[].due'>>,
  true satisfies Same<Storable<RegExp>, Unstorable<'all of it'>>,
  true satisfies Same<
    Storable<{ a: Map<string, Late>; b: { c: () => void }; d: 1 }>,
    Unstorable<'a[].dates[].due' | 'b.c'>
  >,
  true satisfies Same<Storable<{ a: WeakMap<Todo, 1>; b: Set<symbol> }>, Unstorable<'a' | 'b[]'>>,
  true satisfies Same<Storable<Todo>, Todo>
]

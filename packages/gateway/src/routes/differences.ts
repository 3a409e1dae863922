// Sends a watcher the differences between one value and the next, as a JSON Patch (RFC 6902), if it has asked for that with the header
// `Halley-Patches`. A method that returns a page of rows then costs the network only the rows that have changed.
//
// The first state of each connection is whole, unless the client has it already. So a client never has to catch up on missed patches.
import { isPlainObject } from '@halley/model'
import type { Call, State } from '../call.ts'

export type Operation =
  | { readonly op: 'add' | 'replace'; readonly path: string; readonly value: unknown }
  | { readonly op: 'remove'; readonly path: string }
  | { readonly op: 'move'; readonly from: string; readonly path: string }

/** @param tags what a tag identifies. A client that reconnects with the tag of a version may have another answer of its `onGet`. */
export function withPatches(
  { headers }: Call,
  tags: 'value' | 'version',
  states: AsyncGenerator<State, void, void>
): AsyncGenerator<State, void, void> {
  return headers['halley-patches'] === 'true'
    ? patched(states, tags === 'value' ? undefined : headers['last-event-id'])
    : states
}

async function* patched(states: AsyncIterable<State>, doubtful: unknown): AsyncGenerator<State, void, void> {
  let last: unknown
  for await (const state of states) {
    if (state.error !== undefined) {
      yield state
      continue
    }
    const { value, ...rest } = state.body as { readonly value?: unknown }
    const patch = last === undefined || value === undefined ? undefined : differences(last, value)
    last = state.tag === doubtful ? undefined : value
    yield patch === undefined || patch[0]?.path === '' ? state : { ...state, body: { patch, ...rest } }
  }
}

/** The operations that turn one JSON value into another, with the order of properties. They are never much longer than the new value. */
export function differences(before: unknown, after: unknown, path = ''): Operation[] {
  const text = JSON.stringify(after)
  if (JSON.stringify(before) === text) return []
  let inside: Operation[] | undefined
  if (Array.isArray(before) && Array.isArray(after)) inside = inArray(before, after, path)
  else if (isPlainObject(before) && isPlainObject(after)) inside = inObject(before, after, path)
  const isShorter = inside !== undefined && JSON.stringify(inside).length < text.length + path.length
  return isShorter ? (inside as Operation[]) : [{ op: 'replace', path, value: after }]
}

function inObject(
  before: Record<string, unknown>,
  after: Record<string, unknown>,
  base: string
): Operation[] {
  const pathOf = (name: string): string => `${base}/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`
  const kept = Object.keys(before).filter((name) => Object.hasOwn(after, name))
  const patch = Object.keys(before)
    .filter((name) => !Object.hasOwn(after, name))
    .map((name): Operation => ({ op: 'remove', path: pathOf(name) }))
  // A new property comes last, so those that have to follow it are moved there too. JavaScript keeps integer names sorted by itself.
  let [at, isInPlace] = [0, true]
  for (const name of Object.keys(after)) {
    const path = pathOf(name)
    const isKept = Object.hasOwn(before, name)
    while (isKept && at < kept.length && kept[at] !== name) at++
    if (!INDEX.test(name)) isInPlace &&= isKept && at < kept.length
    if (!isKept) patch.push({ op: 'add', path, value: after[name] })
    else {
      if (!isInPlace) patch.push({ op: 'move', from: path, path })
      for (const operation of differences(before[name], after[name], path)) patch.push(operation)
    }
  }
  return patch
}

const INDEX = /^(?:0|[1-9]\d{0,8})$/

/** One pass over both arrays. The result is the shortest for the usual changes of a page: items that come, go, change or move. */
function inArray(before: readonly unknown[], after: readonly unknown[], base: string): Operation[] {
  const [old, wanted] = [new Items(before), new Items(after)]
  const patch: Operation[] = []
  while (old.at < before.length || wanted.at < after.length) {
    const path = `${base}/${wanted.at}`
    const [untilWanted, untilThere] = [wanted.distanceTo(old.text), old.distanceTo(wanted.text)]
    const [item, next] = [before[old.at], after[wanted.at]]
    const isGone = untilWanted === Number.POSITIVE_INFINITY
    const isChanged =
      isGone &&
      untilThere === untilWanted &&
      item !== undefined &&
      next !== undefined &&
      idOf(item) === idOf(next)
    if (untilWanted === 0 || isChanged) {
      if (isChanged) for (const operation of differences(item, next, path)) patch.push(operation)
      old.take()
      wanted.take()
    } else if (item !== undefined && untilWanted >= untilThere) {
      patch.push({ op: 'remove', path })
      old.take()
    } else {
      patch.push({ op: 'add', path, value: next })
      wanted.take()
    }
  }
  return patch
}

/** Items with different ids are not compared, because one has come and the other has gone. */
function idOf(item: unknown): unknown {
  return isPlainObject(item) ? (item.key ?? item.id) : undefined
}

/** A cursor over an array. */
class Items {
  at = 0
  readonly #texts: readonly string[]
  /** The remaining places of each item, the nearest last. */
  readonly #places = new Map<string | undefined, number[]>()

  constructor(items: readonly unknown[]) {
    this.#texts = items.map((item) => JSON.stringify(item))
    for (let at = items.length - 1; at >= 0; at--) {
      const places = this.#places.get(this.#texts[at]) ?? []
      places.push(at)
      this.#places.set(this.#texts[at], places)
    }
  }

  /** The JSON of the current item. Undefined at the end. */
  get text(): string | undefined {
    return this.#texts[this.at]
  }

  distanceTo(text: string | undefined): number {
    return (this.#places.get(text)?.at(-1) ?? Number.POSITIVE_INFINITY) - this.at
  }

  take(): void {
    this.#places.get(this.#texts[this.at++])?.pop()
  }
}

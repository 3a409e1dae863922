// The test objects for simulated runs with ordered objects. Each holds a list. A change appends a
// unique text and answers with the whole list, so every answer reveals the order of all earlier
// changes.

import type { RowTransaction } from '@halley/class-model'
import { encodeValue, type Row, type Value } from '@halley/model'
import { CLASS, type Handlers, type Properties } from '../world/programs.ts'
import { ACCOUNT } from './account.ts'

/** A timer event appends this prefix, followed by the time at which it was due. */
const TICK = '@'

/** Timer events of a `ticking-list`. */
export const TICKS = 5

/**
 * The handlers of a list, which anybody may delete. A get with a payload appends it. If its caller
 * has a capability (an address for a later reply), the get is not answered at once: the next put
 * sends its reply.
 */
const LIST: Handlers = {
  onPut: ({ state }) => ({ reply: state }),
  onUpdate: ({ state, incoming }) => {
    const items = [...listIn(state.items), ...listIn(incoming.items)]
    const replies = listIn(state.waiting).map((capability) => ({
      capability,
      data: encodeValue({ items })
    }))
    return {
      decision: 'keep',
      state: { items },
      reply: { items },
      ...(replies.length > 0 ? { replies } : {})
    }
  },
  onDelete: () => ({}),
  onGet: ({ state, payload, caller: { capability } }) => {
    if (payload === undefined) return { reply: state }
    const longer = withItem(state, String(payload))
    if (capability === undefined) return { state: longer, reply: longer }
    return { state: { ...longer, waiting: [...listIn(state.waiting), capability] } }
  }
}

/**
 * A call is `[item]`, or `[item, flaw]`. A flawed call appends its item, too, and then throws, or
 * sets a timer that the node refuses. `[item, 'ranked']` also sets the field of an index
 * (league.ts).
 */
const addItem: Handlers[string] = ({ state, payload }) => {
  if (payload === undefined) return { reply: state }
  const [item = '', flaw] = listIn(payload)
  const longer = withItem(state, item)
  return {
    state: flaw === 'ranked' ? { ...longer, rank: item } : longer,
    reply: longer,
    ...(flaw === 'throws' && { fails: 'HANDLER_THREW' }),
    ...(flaw === 'refused' && {
      timers: [{ type: 'set', name: 'tick', every: 1_000, on: 'replica' }]
    })
  }
}

export const ORDERED_PROGRAMS: Readonly<Record<string, Handlers>> = {
  account: ACCOUNT,
  list: LIST,
  [CLASS]: { onGet: withRows(addItem), onDelete: () => ({}) },
  'row-list': Object.fromEntries(
    Object.entries(LIST).map(([name, handler]) => [name, withRows(handler)])
  ),
  'ticking-list': {
    ...LIST,
    onPut: ({ state }) => ({
      reply: state,
      timers: [{ type: 'set', name: 'tick', every: 1_000, on: 'primary' }]
    }),
    onTimer: ({ state, timer }) => {
      const isLast = listIn(state.items).filter(isTick).length + 1 >= TICKS
      const stop = isLast ? { timers: [{ type: 'clear', name: 'tick' } as const] } : {}
      return { state: withItem(state, `${TICK}${timer?.due}`), ...stop }
    }
  }
}

/**
 * Wraps a handler so that it also keeps each item in a row, and replaces a row with the list's
 * length at each change. If the rows do not match the state, it adds an item that no client has
 * sent, so that the check of the history fails.
 */
function withRows(handler: Handlers[string]): Handlers[string] {
  return (event) => {
    const { rows } = event
    if (rows === undefined) return handler(event)
    const before = handler === LIST.onPut ? [] : listIn(event.state.items)
    const expected = rowsOf(before)
    // Lists of odd length are read backwards, so that both directions are tested.
    const reverse = before.length % 2 === 1
    const found = [rows.list({ reverse }, 1_000), rows.count({})]
    const isRight =
      JSON.stringify(found) ===
      JSON.stringify([
        { value: reverse ? expected.toReversed() : expected },
        { value: expected.length }
      ])
    const state = isRight
      ? event.state
      : withItem(event.state, `the rows ${JSON.stringify(found).slice(0, 400)}`)
    const result = handler({ ...event, state })
    const after = listIn((result.state ?? state).items)
    if (after.length > before.length) write(rows, expected, rowsOf(after))
    return result
  }
}

function rowsOf(items: readonly string[]): Row[] {
  // Adding 1,000 gives all numbers four digits, so the keys sort in the order of the items.
  const rows = items.map((value, at) => ({ key: `item/${1_000 + at}`, value }))
  return items.length === 0 ? [] : [...rows, { key: `length/${items.length}`, value: null }]
}

/**
 * Changes the rows of a list to those of a longer one. The last row of `before` is its length,
 * which is removed. Then the new items and the new length are written.
 */
function write(rows: RowTransaction, before: readonly Row[], after: readonly Row[]): void {
  for (const { key } of before.slice(-1)) rows.set(key, undefined)
  for (const { key, value } of after.slice(Math.max(0, before.length - 1))) rows.set(key, value)
}

export function isTick(item: string): boolean {
  return item.startsWith(TICK)
}

function withItem(state: Properties, item: string): Properties {
  return { ...state, items: [...listIn(state.items), item] }
}

function listIn(value: Value | undefined): readonly string[] {
  return (value ?? []) as readonly string[]
}

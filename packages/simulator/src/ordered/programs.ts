// The test objects for simulated runs with ordered objects. Each holds a list. A change appends a unique text and answers with the whole
// list, so every answer reveals the order of all earlier changes.
import { encodeValue, type Value } from '@halley/model'
import type { Handlers, Properties } from '../world/programs.ts'

/** A timer event appends this prefix, followed by the time at which it was due. */
const TICK = '@'

/** Timer events of a `ticking-list`. */
export const TICKS = 5

/** A get that waits for a later reply (it has a capability) is answered by the next put. */
const LIST: Handlers = {
  onPut: ({ state }) => ({ reply: state }),
  onUpdate: ({ state, incoming }) => {
    const items = [...listIn(state.items), ...listIn(incoming.items)]
    const replies = listIn(state.waiting).map((capability) => ({ capability, data: encodeValue({ items }) }))
    return {
      decision: 'keep',
      state: { items },
      reply: { items },
      ...(replies.length > 0 ? { replies } : {})
    }
  },
  onGet: ({ state, payload, caller: { capability } }) => {
    if (payload === undefined) return { reply: state }
    const longer = withItem(state, String(payload))
    if (capability === undefined) return { state: longer, reply: longer }
    return { state: { ...longer, waiting: [...listIn(state.waiting), capability] } }
  }
}

export const ORDERED_PROGRAMS: Readonly<Record<string, Handlers>> = {
  list: LIST,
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

export function isTick(item: string): boolean {
  return item.startsWith(TICK)
}

function withItem(state: Properties, item: string): Properties {
  return { ...state, items: [...listIn(state.items), item] }
}

function listIn(value: Value | undefined): readonly string[] {
  return (value ?? []) as readonly string[]
}

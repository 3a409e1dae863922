// Faulty nodes. Each wraps a good node, and changes its inputs or outputs in one way.
// checkers.test.ts makes sure that a checker notices.

import type { Deadline } from '@halley/basics'
import { EMPTY_RECORD, encodeValue, type Message, type ObjectRecord } from '@halley/model'
import { type Effect, type Input, Node } from '@halley/node/cores'
import type { Build } from '../src/world/host.ts'

type Bend = (inner: Node, input: Input, now: number) => Effect[]

/** A node whose steps pass through `bend`. */
function bent(bend: (actor: string) => Bend): Build {
  return (init) => {
    const inner = new Node(init)
    const step = bend(init.actor)
    return {
      step: (input, now) => step(inner, input, now),
      deadline: () => inner.deadline(),
      get load() {
        return inner.load
      }
    }
  }
}

/** A node whose effects are changed. */
function effects(change: (effect: Effect) => Effect[]): Build {
  return bent(
    () => (inner, input, now) => inner.step(input, now).flatMap((effect) => change(effect))
  )
}

/** Acknowledges a copy when it arrives, before it is durable. */
export const acknowledgesEarly: Build = bent(() => (inner, input, now) => {
  const out = inner.step(input, now)
  if (input.type !== 'message.received' || input.message.type !== 'write') return out
  const message: Message = { type: 'stored', id: input.message.id }
  return [...out, { type: 'message.send', to: input.from, message }]
})

/** Acknowledges a copy and does not store it. */
export const pretendsToStore: Build = bent(() => (inner, input, now) => {
  if (input.type !== 'message.received' || input.message.type !== 'write')
    return inner.step(input, now)
  const message: Message = { type: 'stored', id: input.message.id }
  return [{ type: 'message.send', to: input.from, message }]
})

/** Keeps only the last of several concurrent versions. */
export const dropsSiblings: Build = effects((effect) => {
  if (effect.type !== 'storage.store' || effect.store.record === undefined) return [effect]
  const { record } = effect.store
  const last: ObjectRecord = { ...record, siblings: record.siblings.slice(-1) }
  return [{ ...effect, store: { ...effect.store, record: last } }]
})

/** Answers the reads of other nodes as if it had no copy. */
export const hidesCopies: Build = effects((effect) => {
  if (effect.type !== 'message.send' || effect.message.type !== 'record') return [effect]
  return [{ ...effect, message: { ...effect.message, record: EMPTY_RECORD } }]
})

/** Ignores the context of a put, so that the put supersedes nothing. */
export const ignoresContexts: Build = bent(() => (inner, input, now) => {
  if (input.type !== 'client.request' || input.request.op !== 'put') return inner.step(input, now)
  return inner.step({ ...input, request: { ...input.request, context: {} } }, now)
})

/** Refuses to coordinate requests of other nodes. */
export const turnsAway: Build = bent(() => (inner, input, now) => {
  if (input.type !== 'message.received' || input.message.type !== 'request')
    return inner.step(input, now)
  const failure = { code: 'TIMEOUT', message: 'planted' }
  const message: Message = {
    type: 'response',
    id: input.message.id,
    response: { ok: false, failure }
  }
  return [{ type: 'message.send', to: input.from, message }]
})

/** Stores a value that no client wrote. */
export const invents: Build = effects((effect) => {
  if (effect.type !== 'storage.store' || effect.store.record === undefined) return [effect]
  const { record } = effect.store
  const siblings = record.siblings.map((sibling) => ({
    ...sibling,
    state: encodeValue('invented')
  }))
  return [{ ...effect, store: { ...effect.store, record: { ...record, siblings } } }]
})

export const answersTwice: Build = effects((effect) =>
  effect.type === 'client.respond' ? [effect, effect] : [effect]
)

export const neverAnswersGets: Build = effects((effect) =>
  effect.type === 'client.respond' && effect.response.ok && effect.response.op === 'get'
    ? []
    : [effect]
)

/** Forgets its own last event when it reads its disk, and so uses the dot again. */
export const reusesDots: Build = bent((actor) => (inner, input, now) => {
  if (input.type !== 'storage.loaded') return inner.step(input, now)
  const { context, siblings } = input.copy.record
  const last = context[actor]
  if (last === undefined) return inner.step(input, now)
  const { [actor]: _, ...others } = context
  const record: ObjectRecord = {
    context: last > 1 ? { ...others, [actor]: last - 1 } : others,
    siblings: siblings.filter(({ dot }) => dot.actor !== actor || dot.counter !== last)
  }
  return inner.step({ ...input, copy: { ...input.copy, record } }, now)
})

/** Replaces its copy by the oldest one in every fifth store. */
export const forgets: Build = bent(() => {
  const first = new Map<string, ObjectRecord>()
  let stores = 0
  return (inner, input, now) =>
    inner.step(input, now).map((effect) => {
      if (effect.type !== 'storage.store' || effect.store.record === undefined) return effect
      const { key, record } = effect.store
      const old = first.get(key) ?? record
      first.set(key, old)
      return ++stores % 5 === 0 ? { ...effect, store: { ...effect.store, record: old } } : effect
    })
})

/** Never drops a hint. */
export const sitsOnHints: Build = effects((effect) =>
  effect.type === 'storage.store' && effect.store.unhints.length > 0
    ? [{ ...effect, store: { ...effect.store, unhints: [] } }]
    : [effect]
)

/** Never repairs another node: it neither compares copies nor delivers hints. */
export const neverRepairs: Build = bent(() => (inner, input, now) => {
  // A coordinator sends a new version once its own copy is durable. Every other write is a repair
  // or a hint.
  const isPlacing = input.type === 'storage.written'
  return inner.step(input, now).filter((effect) => {
    if (effect.type !== 'message.send') return true
    return effect.message.type === 'write' ? isPlacing : effect.message.type !== 'compare'
  })
})

/** Names a deadline again that has passed. */
export const spins: Build = (init) => {
  const inner = new Node(init)
  let stuck: Deadline | undefined
  return {
    step: (input, now) => {
      if (input.type === 'time.reached') stuck ??= inner.deadline()
      return inner.step(input, now)
    },
    deadline: () => stuck ?? inner.deadline(),
    get load() {
      return inner.load
    }
  }
}

/** Ignores every fortieth acknowledgement of its disk, so that the operation never ends. */
export const leaksWrites: Build = bent(() => {
  let written = 0
  return (inner, input, now) => {
    if (input.type === 'storage.written' && ++written % 40 === 0) return []
    return inner.step(input, now)
  }
})

export const throws: Build = bent(() => {
  let steps = 0
  return (inner, input, now) => {
    if (++steps === 500) throw new Error('planted')
    return inner.step(input, now)
  }
})

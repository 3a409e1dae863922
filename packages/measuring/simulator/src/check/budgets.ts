// Checks, in the trace of a simulated run, that handlers stay within the CPU budgets of their
// object and of their node. A budget is a token bucket; it is overdrawn if a handler has cost more
// than was left.
//
// 1. When the first handler of an event begins, neither budget is exhausted.
// 2. A crash does not clear an overdraft that an object has had for a while.
//
// The checker computes the budgets from what the trace says about each handler. It counts less than
// the nodes do: it leaves out penalties, and the costs of state and source.
import type { Millis } from '@halley/basics'
import type { NodeId, Usage } from '@halley/model'
import type { Checker } from './story.ts'

/** Handlers that ran although a budget was overdrawn. */
export const budgets: Checker = function* ({ only }, { faults, world: { node: options } }) {
  const objectMicros = options.objectCpuMs * MS
  // A node's budget is its handlers' share of one second.
  const nodeMicros = (options.handlerPercent / 100) * MS * MS
  const objects = new Budgets({ max: objectMicros, perMs: objectMicros / MINUTE_MS })
  const nodes = new Budgets({ max: nodeMicros, perMs: nodeMicros / MS })
  /**
   * The events whose first handler has begun, as `node turn`. A turn is the number that a node
   * gives to an event of an object.
   */
  const begun = new Set<string>()
  const resumesAt = new Map<NodeId, Millis>()
  const keepsOverdrafts = !faults.some(({ do: what }) => LOSES_OVERDRAFTS.has(what))
  for (const event of only('paused', 'crashed', 'clock', 'invoking', 'invoked')) {
    const { node, at } = event
    switch (event.type) {
      case 'paused':
        resumesAt.set(node, at + event.ms)
        break
      case 'crashed': {
        nodes.forget(node)
        // Only an overdraft that the node had time to store, and that is not paid off yet,
        // survives. A paused node stores nothing.
        const couldStore = keepsOverdrafts && (resumesAt.get(node) ?? 0) + WRITTEN_MS < at
        const survives = (name: string, spentAt: Millis): boolean =>
          couldStore && objects.left(name, at) < 0 && spentAt + WRITTEN_MS < at
        objects.forget(node, survives)
        for (const turn of begun) if (turn.startsWith(`${node} `)) begun.delete(turn)
        break
      }
      case 'clock':
        objects.forget(node)
        nodes.forget(node)
        break
      case 'invoking': {
        const turn = `${node} ${event.turn}`
        if (begun.has(turn)) break
        begun.add(turn)
        const ofObject = { left: objects.left(accountOf(event), at), of: event.key }
        const ofNode = { left: nodes.left(`${node} `, at), of: 'all objects' }
        for (const { left, of } of CHECKED.has(event.event) ? [ofObject, ofNode] : [ofNode]) {
          if (left > 0) continue
          const message = `${node} runs ${event.event} on ${event.key}, though ${of} have overdrawn by ${(-left).toFixed()} µs`
          yield { check: 'budgets', message, at }
        }
        break
      }
      case 'invoked':
        if (event.usage === undefined) break
        if (CHECKED.has(event.event)) objects.spend(accountOf(event), microsOf(event.usage), at)
        nodes.spend(`${node} `, microsOf(event.usage), at)
    }
  }
}

/** An object has one budget for gets, and one for other events. */
function accountOf({ node, key, event }: { node: NodeId; key: string; event: string }): string {
  return `${node} ${event === 'get'} ${key}`
}

/**
 * Token buckets of microseconds. Each name begins with the id of its node and a space, by which
 * `forget` finds it.
 */
class Budgets {
  readonly #max: number
  readonly #perMs: number
  readonly #accounts = new Map<string, { left: number; at: Millis }>()

  constructor({ max, perMs }: { readonly max: number; readonly perMs: number }) {
    this.#max = max
    this.#perMs = perMs
  }

  left(name: string, at: Millis): number {
    const account = this.#accounts.get(name)
    if (account === undefined) return this.#max
    const gained = ((at - account.at) * FASTEST_CLOCK + CLOCK_STEP_MS) * this.#perMs
    return Math.min(this.#max, account.left + gained)
  }

  spend(name: string, micros: number, at: Millis): void {
    this.#accounts.set(name, { left: this.left(name, at) - micros, at })
  }

  /** Refills the budgets of a node, except those for which `but` returns true. */
  forget(node: string, but: (name: string, spentAt: Millis) => boolean = () => false): void {
    for (const [name, { at }] of this.#accounts)
      if (name.startsWith(`${node} `) && !but(name, at)) this.#accounts.delete(name)
  }
}

/** After these faults, a disk may lack overdrafts. */
const LOSES_OVERDRAFTS: ReadonlySet<string> = new Set([
  'full-disk',
  'broken-disk',
  'restore',
  'wipe'
])

/** An overdraft is on the disk after this time. */
const WRITTEN_MS = 3_000

/**
 * The events that must not run while their object is overdrawn. Puts and deletes may, so that the
 * object's creator can repair it, and their senders may pay for them. A merge is left out because
 * it may be part of any event.
 */
const CHECKED: ReadonlySet<string> = new Set(['get', 'timer'])

/**
 * The least that an invocation costs, in microseconds: a fixed price, and one for each bytecode
 * instruction and native step. The prices are those of dht/objects/src/budgets/price.ts.
 */
function microsOf({ instructions, steps }: Usage): number {
  return 25 + instructions * 0.008 + steps * 0.004
}

/** A node's clock may run faster than the world by this factor, and shows whole milliseconds. */
const FASTEST_CLOCK = 1.002
const CLOCK_STEP_MS = 1

const MS = 1_000
const MINUTE_MS = 60_000

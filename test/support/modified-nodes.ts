// Real nodes on loopback whose behaviour a test changes: it rewrites what a node sends, or makes it
// send what it never would.

import type { Message, NodeId } from '@halley/model'
import { type Effect, type Input, Node } from '@halley/node/cores'
import { type CreateNodeOptions, createNode, type HalleyNode, type LogEvent } from 'halley'
import { until } from './wait.ts'

export interface ModifiedNode {
  readonly node: HalleyNode
  readonly events: readonly LogEvent[]
  /** Replaces each message that the node sends. */
  rewrite: (message: Message) => Message
  /** Sends a message in the node's name, and resolves with the answer. */
  ask(to: NodeId, message: Message): Promise<Message>
}

interface Modification {
  rewrite: ModifiedNode['rewrite']
  readonly outbox: Effect[]
  readonly answers: Map<number, Message>
}

const modifications = new WeakMap<Node, Modification>()
/** The modification for the node that is starting. The node's first step binds it to that node. */
let starting: Modification | undefined
/**
 * The id of the next message of `ask`. These ids are lower than those that nodes draw themselves.
 */
let nextId = 1_000

// Importing this module patches `step` of every node in the process. Nodes without a modification
// behave as before.
const { step } = Node.prototype
Node.prototype.step = function (this: Node, input: Input, now: number, wall?: number) {
  if (!modifications.has(this) && starting !== undefined) modifications.set(this, starting)
  const effects = step.call(this, input, now, wall)
  const modification = modifications.get(this)
  if (modification === undefined) return effects
  const { rewrite, outbox, answers } = modification
  if (input.type === 'message.received' && input.message.id < nextId)
    answers.set(input.message.id, input.message)
  const rewritten = effects.map((effect) =>
    effect.type === 'message.send' ? { ...effect, message: rewrite(effect.message) } : effect
  )
  return [...rewritten, ...outbox.splice(0)]
}

/** Starts nodes that all know each other, and are honest so far. */
export async function startModifiedNodes(
  count: number,
  options: CreateNodeOptions = {}
): Promise<ModifiedNode[]> {
  const all: ModifiedNode[] = []
  while (all.length < count) {
    const modification: Modification = {
      rewrite: (message) => message,
      outbox: [],
      answers: new Map()
    }
    const events: LogEvent[] = []
    starting = modification
    const node = await createNode({
      bootstrap: all.flatMap(({ node }) => node.addresses()),
      log: (event) => events.push(event),
      ...options
    })
    starting = undefined
    const ask = async (to: NodeId, message: Message): Promise<Message> => {
      const id = nextId++
      modification.outbox.push({ type: 'message.send', to, message: { ...message, id } })
      // Any input makes the node step.
      await node.repair()
      return until(() => modification.answers.get(id), `an answer to ${message.type}`)
    }
    all.push(Object.assign(modification, { node, events, ask }))
  }
  await until(
    () => all.every(({ node }) => node.status().peers === count - 1),
    'all nodes to connect'
  )
  return all
}

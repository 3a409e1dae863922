// For simulated runs with ring placement, in which nodes join and leave explicitly: checks that all
// nodes agree on the members at the end.
//
// 1. Every live node has joined, and all live nodes know the same members.
// 2. A node that has left holds no copies, and receives no requests.

import type { Key, NodeId } from '@halley/model'
import { isGossip } from '@halley/node/cores'
import { showMember } from '../world/trace-text.ts'
import type { Checker, Story, Violation } from './story.ts'

export const ring: Checker = function* (story, plan) {
  if (plan.world.node.placement === 'xor') return
  for (const rule of [notJoined, disagreements, askedAfterLeaving, heldAfterLeaving])
    yield* rule(story)
}

const check = 'ring'

/** Live nodes that are not members. */
function* notJoined({ live, members }: Story): Iterable<Violation> {
  const known = [...members.values()].flat()
  for (const node of live) {
    if (members.get(node)?.find(({ id }) => id === node)?.status === 'joined') continue
    const message = known.some(({ id, status }) => id === node && status === 'left')
      ? `${node} was removed, and has not handed over its copies`
      : `${node} is up, and has not joined`
    yield { check, message }
  }
}

/** Live nodes whose list of members differs from that of the first live node. */
function* disagreements({ live: [first = '', ...others], members }: Story): Iterable<Violation> {
  const knownBy = (node: NodeId): string =>
    (members.get(node) ?? []).map(showMember).sort().join(' ')
  for (const node of others)
    if (knownBy(node) !== knownBy(first))
      yield {
        check,
        message: `${first} and ${node} know different members: ${knownBy(first)}; ${knownBy(node)}`
      }
}

/** Requests to a node that has left, although all nodes have had the time to learn of it. */
function* askedAfterLeaving({ only, members }: Story): Iterable<Violation> {
  const known = [...members.values()].flat()
  const joined = new Set(known.filter(({ status }) => status === 'joined').map(({ id }) => id))
  const left = new Set(known.flatMap(({ id }) => (joined.has(id) ? [] : [id])))
  let hasHealed = false
  for (const event of only('phase', 'sent')) {
    if (event.type === 'phase' && event.name === 'reading') hasHealed = true
    if (!hasHealed || event.type !== 'sent' || !left.has(event.to)) continue
    const { node, to, message, at } = event
    if (isGossip(message) || message.type === 'ping' || message.type === 'pong') continue
    yield { check, message: `${node} sends a ${message.type} to ${to}, which has left`, at }
  }
}

/** Copies that a node still held when it left. */
function* heldAfterLeaving({ only }: Story): Iterable<Violation> {
  const disks = new Map<NodeId, Set<Key>>()
  for (const event of only('stored', 'left')) {
    const { node, at } = event
    const keys = disks.getOrInsertComputed(node, () => new Set())
    if (event.type === 'stored' && event.forgotten === true) keys.delete(event.key)
    else if (event.type === 'stored' && event.record !== undefined) keys.add(event.key)
    else if (event.type === 'left' && keys.size > 0)
      yield { check, message: `${node} has left, and still holds ${[...keys].join(' ')}`, at }
  }
}

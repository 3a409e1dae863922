// For simulated runs with ring placement, in which nodes join and leave explicitly: checks that all nodes agree on the members at the end.
//
// 1. Every live node has joined, and all live nodes know the same members.
// 2. A node that has left holds no copies, and receives no requests.
import type { Key, Member, NodeId } from '@halley/model'
import { isGossip } from '@halley/request-path'
import { liveNodes } from './homes.ts'
import type { Checker, Story, Violation } from './story.ts'

export const ring: Checker = (story, plan) => {
  if (plan.world.node.placement === 'xor') return []
  return [
    ...notJoined(story),
    ...disagreements(story),
    ...askedAfterLeaving(story),
    ...heldAfterLeaving(story)
  ]
}

/** Live nodes whose list of members differs from that of the first live node. */
function disagreements(story: Story): Violation[] {
  const [first, ...others] = liveNodes(story).map((node) => ({
    node,
    known: membersText(story.members.get(node) ?? [])
  }))
  if (first === undefined) return []
  return others
    .filter(({ known }) => known !== first.known)
    .map(({ node, known }) => ({
      check: 'ring',
      message: `${first.node} and ${node} know different members: ${first.known}; ${known}`
    }))
}

/** Live nodes that are not members. */
function notJoined(story: Story): Violation[] {
  const removed = removedNodes(story)
  return liveNodes(story).flatMap((node): Violation[] => {
    const own = (story.members.get(node) ?? []).find(({ id }) => id === node)
    if (own?.status === 'joined') return []
    const message = removed.has(node)
      ? `${node} was removed, and has not handed over its copies`
      : `${node} is up, and has not joined`
    return [{ check: 'ring', message }]
  })
}

/** Requests to a node that has left, although all nodes have had the time to learn of it. */
function askedAfterLeaving({ only, members }: Story): Violation[] {
  const known = [...members.values()].flat()
  const joined = new Set(known.filter(({ status }) => status === 'joined').map(({ id }) => id))
  const left = new Set(known.flatMap(({ id }) => (joined.has(id) ? [] : [id])))
  const violations: Violation[] = []
  let hasHealed = false
  for (const event of only('phase', 'sent')) {
    if (event.type === 'phase' && event.name === 'reading') hasHealed = true
    if (!hasHealed || event.type !== 'sent' || !left.has(event.to)) continue
    const { message } = event
    if (isGossip(message) || message.type === 'ping' || message.type === 'pong') continue
    const problem = `${event.node} sends a ${message.type} to ${event.to}, which has left`
    violations.push({ check: 'ring', message: problem, at: event.at })
  }
  return violations
}

/** Copies that a node still held when it left. */
function heldAfterLeaving({ only }: Story): Violation[] {
  const disks = new Map<NodeId, Set<Key>>()
  const violations: Violation[] = []
  for (const event of only('stored', 'left')) {
    if (event.type === 'stored') {
      const keys = disks.get(event.node) ?? new Set<Key>()
      disks.set(event.node, keys)
      if (event.forgotten === true) keys.delete(event.key)
      else if (event.record !== undefined) keys.add(event.key)
    }
    const keys = event.type === 'left' ? [...(disks.get(event.node) ?? [])] : []
    if (keys.length === 0) continue
    const message = `${event.node} has left, and still holds ${keys.join(' ')}`
    violations.push({ check: 'ring', message, at: event.at })
  }
  return violations
}

/** Nodes that an operator has removed, or told to leave. */
function removedNodes({ members }: Story): Set<string> {
  return new Set([...members.values()].flat().flatMap(({ id, status }) => (status === 'left' ? [id] : [])))
}

/** The members as text, which is equal for equal members. */
function membersText(members: readonly Member[]): string {
  return members
    .map(({ id, status, stamp }) => `${id}:${stamp}${status === 'left' ? '†' : ''}`)
    .sort()
    .join(' ')
}

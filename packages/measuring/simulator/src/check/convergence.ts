// Checks eventual consistency in a simulated run: in the end, all homes of a key (its N replicas)
// hold the same record, and objects with an onMerge handler have a single version.
//
// A run ends with a healing phase, in which all faults are over and clients are idle. Then every
// key is read.

import { type Key, type NodeId, type ObjectRecord, type Sibling, votesIn } from '@halley/model'
import { isCalm, isScarce, type KeyPlan, type Plan, quorumOf } from '../plan/plan.ts'
import { COLLECTING, MERGING } from '../world/programs.ts'
import { showRecord } from '../world/trace-text.ts'
import { homesOf, lacksQuorum } from './homes.ts'
import { promisedWhenHealed } from './leases.ts'
import { type Checker, type Story, successOf, type Violation } from './story.ts'
import { unlessPurgeable, versionsOf } from './versions.ts'

/**
 * After the healing phase, and after every key was read, all homes of a key hold the same record.
 *
 * One exception: with R = 1 a get reads one home only, so a damaged copy at another home may be
 * unnoticed. It is not compared.
 */
export const convergence: Checker = function* (story, plan) {
  const now = story.clocks.latest(story.endedAt)
  for (const { key } of plan.keys) {
    const isRead = (node: string): boolean =>
      quorumOf(plan, key).r > 1 || !story.damages.has(`${node} ${key}`)
    const copyAt = (node: NodeId): ObjectRecord =>
      unlessPurgeable(story.held.get(key)?.get(node), plan, now)
    const shown = differences(homesOf(story, plan, key).filter(isRead), copyAt)
    if (shown !== undefined)
      yield { check: 'convergence', message: `the homes of ${key} differ: ${shown}` }
  }
}

/** The copies of these nodes as text, or undefined if they are all equal. */
function differences(
  nodes: readonly NodeId[],
  copyAt: (node: NodeId) => ObjectRecord
): string | undefined {
  if (new Set(nodes.map(copyAt).map(versionsOf)).size <= 1) return undefined
  return nodes.map((node) => `${node} ${showRecord(copyAt(node))}`).join('; ')
}

function withoutVotes(record: ObjectRecord): ObjectRecord {
  const votes = votesIn(record)
  const others = Object.entries(record.context).filter(([actor]) => !votes.includes(actor))
  return { ...record, context: Object.fromEntries(others) }
}

/**
 * Replicas repair themselves without a read. After the healing phase, and before any key is read
 * again, all homes of a key hold the same record, and no other node holds a copy, unless it has
 * granted a lease.
 *
 * Votes on rivals are not compared. A home casts one during its repair, after which only the
 * regular round of exchanges spreads it. With several N in use, that round outlasts this phase.
 */
export const healing: Checker = (story, plan) => {
  const { damages, healedAt, live } = story
  const disks = disksWhenHealed(story)
  const promised = promisedWhenHealed(story, plan)
  const now = story.clocks.latest(healedAt)
  // A copy whose lease (leases.ts) has ended is dropped by the second background sweep after that.
  const sweptMs = 3 * plan.world.node.sweepEveryMs + SWEEP_MS
  return plan.keys.flatMap(({ key }): Violation[] => {
    // A damaged copy is repaired when the key is next read or written.
    if (live.some((node) => damages.has(`${node} ${key}`))) return []
    const copyAt = (node: NodeId): ObjectRecord =>
      unlessPurgeable(disks.get(key)?.get(node), plan, now)
    const homes = homesOf(story, plan, key)
    const check = 'healing'
    const shown = differences(homes, (node) => withoutVotes(copyAt(node)))
    if (shown !== undefined)
      return [{ check, message: `the homes of ${key} differ though all is well: ${shown}` }]
    const holds = (node: NodeId): boolean => copyAt(node).siblings.length > 0
    const isLeased = (node: NodeId): boolean => promised(node, key) + sweptMs > healedAt
    const left = live.filter((node) => !homes.includes(node) && holds(node) && !isLeased(node))
    if (left.length === 0) return []
    return [
      {
        check,
        message: `${left.join(' ')} still hold ${key}, which is at home at ${homes.join(' ')}`
      }
    ]
  })
}

/** How long a sweep may take to reach a copy. */
const SWEEP_MS = 10_000

/** The copies on all disks at the end of the healing phase, by key and node. */
function disksWhenHealed({ only }: Story): Map<Key, Map<NodeId, ObjectRecord>> {
  const disks = new Map<Key, Map<NodeId, ObjectRecord>>()
  for (const event of only('phase', 'stored')) {
    if (event.type === 'phase' && event.name === 'reading') break
    if (event.type !== 'stored') continue
    if (event.forgotten === true) disks.get(event.key)?.delete(event.node)
    else if (event.record !== undefined)
      disks.getOrInsertComputed(event.key, () => new Map()).set(event.node, event.record)
  }
  return disks
}

/**
 * An object with an onMerge merges its concurrent versions without a read: after the healing phase,
 * no home holds two different ones.
 */
export const merged: Checker = (story, plan) => {
  if (isScarce(plan)) return []
  const disks = disksWhenHealed(story)
  return plan.keys.flatMap(({ key, program }): Violation[] => {
    if (program === undefined || !MERGING.has(program) || lacksQuorum(story, plan, key)) return []
    if (story.live.some((node) => story.damages.has(`${node} ${key}`))) return []
    if (allHomesHaveWrongClocks(story, plan, key)) return []
    return homesOf(story, plan, key).flatMap((node) => {
      const siblings = disks.get(key)?.get(node)?.siblings ?? []
      const states = countValues(siblings.filter(({ code }) => code !== undefined))
      if (states < 2) return []
      const message = `${node} still holds ${states} versions of ${key}, which merges itself`
      return [{ check: 'merged', message }]
    })
  })
}

/**
 * Whether every home's clock may be wrong. No home runs a handler then (docs/build/timers.md,
 * "Wrong clocks").
 */
function allHomesHaveWrongClocks(story: Story, plan: Plan, key: Key): boolean {
  return homesOf(story, plan, key).every((node) => story.clocks.mayBeWrong(node, story.healedAt))
}

/**
 * Some objects end with a single version:
 *
 * - A cart or a ledger (world/programs.ts) merges its versions when it is read. If handlers have
 *   hardly any budget, or no home runs them, this is required only after a successful final read.
 * - In a run without faults, so does every object that accumulates what is put, because its
 *   coordinator is the only writer. The exception is an object that was used before the members of
 *   a ring knew each other.
 */
export const single: Checker = function* (story, plan) {
  for (const { key } of plan.keys.filter((key) => mustEndWithOneVersion(key, story, plan)))
    for (const node of homesOf(story, plan, key)) {
      const states = countValues(story.held.get(key)?.get(node)?.siblings ?? [])
      const message = `${node} holds ${states} versions of ${key}, which should be one`
      if (states > 1) yield { check: 'single', message }
    }
}

/** Whether the object has to end with a single version. */
function mustEndWithOneVersion({ key, program = '' }: KeyPlan, story: Story, plan: Plan): boolean {
  const operations = story.operations.filter(({ request }) => request.key === key)
  if (program === 'cart' || program === 'ledger') {
    const canMerge = !isScarce(plan) && !allHomesHaveWrongClocks(story, plan, key)
    return canMerge || operations.some((one) => one.phase === 'last look' && successOf(one))
  }
  if (!COLLECTING.has(program) || !isCalm(plan)) return false
  return operations.every(({ askedAt }) => askedAt >= story.formedAt)
}

/**
 * The number of versions that are not tombstones. Equal ones count once if the same requests have
 * made them.
 */
function countValues(siblings: readonly Sibling[]): number {
  const values = siblings.filter(({ kind }) => kind === 'value')
  return new Set(values.map(({ requests, state }) => `${requests} ${state.toHex()}`)).size
}

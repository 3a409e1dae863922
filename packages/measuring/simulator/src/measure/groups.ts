// Measures how ordered objects spread over a cluster: how many groups its busiest node leads and
// holds, and how many messages that node handles while clients write to random objects through all
// nodes. Then nodes join, to see how many groups move, and that they come to rest.

import type { Millis } from '@halley/basics'
import { encodeValue, type NodeId, orderedKey } from '@halley/model'
import { type GroupView, NODE_DEFAULTS, type Placement } from '@halley/node/cores'
import { exactly } from '../world/latency.ts'
import { type LargeWorld, largeWorld, type Results } from './large-world.ts'

export const GROUPS_DEFAULTS = {
  nodes: 50,
  groups: 1_024,
  placement: 'xor',
  /**
   * The partitions of a ring. Each node computes all of them at each change, which takes long for
   * many nodes in one process.
   */
  partitions: 256,
  writes: 5_000,
  /** Nodes that join at the end. */
  joining: 1,
  seed: 'groups'
}

/**
 * The groups are at rest when no member and no leader has changed for this long. It covers a
 * renewal of all preference lists.
 */
const REST_MS = NODE_DEFAULTS.preferenceAgeMs + 2 * NODE_DEFAULTS.restMs
const GIVE_UP_MS = 20 * REST_MS

export function measureGroups(options: typeof GROUPS_DEFAULTS): Results {
  const { nodes, groups, placement, partitions, writes, joining, seed } = options
  const messages = new Map<NodeId, number>()
  const large = largeWorld({
    seed,
    node: { orderedGroups: groups, placement: placement as Placement, partitions },
    areAlike: true,
    reach: 'all',
    links: { latency: exactly(1) },
    overlay: { refreshMs: 60_000 },
    listen: ({ type, node }) => {
      if (type === 'sent') messages.set(node, (messages.get(node) ?? 0) + 1)
    }
  })
  for (let born = 0; born < nodes; born++) large.grow()
  large.world.agenda.pass(10_000)
  write(large, 1)
  const formedMs = rest(large)
  const before = statusOf(large)
  const changesBefore = countsOf(large, 'orderedChanges')
  messages.clear()
  const failed = write(large, writes)
  const sent = Math.max(...messages.values())
  const changes = countsOf(large, 'orderedChanges').map(
    (count, at) => count - (changesBefore[at] as number)
  )
  for (let born = 0; born < joining; born++) large.grow()
  const movedMs = joining === 0 ? 0 : rest(large)
  const after = joining === 0 ? before : statusOf(large)
  const isNew = (node: NodeId, group: number): boolean =>
    !membersOf(before[group] as GroupView).includes(node)
  return {
    ...options,
    formedMs,
    allowedLeads: Math.ceil((1.5 * groups) / nodes),
    mostLeads: most(before.map(({ leader }) => leader ?? '')),
    mostMemberships: most(before.flatMap(membersOf)),
    nodesWithData: new Set(before.flatMap(membersOf)).size,
    smallestGroup: Math.min(...[...before, ...after].map((view) => membersOf(view).length)),
    failed,
    writesOfTheBusiest: Math.max(...changes),
    messagesOfTheBusiest: sent,
    movedMs,
    movedMembers: after.flatMap((view) => membersOf(view).filter((node) => isNew(node, view.group)))
      .length,
    mostLeadsAfter: most(after.map(({ leader }) => leader ?? ''))
  }
}

/** Sends one write each millisecond, each through a random node. Returns how many have failed. */
function write(large: LargeWorld, writes: number): number {
  const { world, prng, live } = large
  let [answered, failed] = [0, 0]
  for (let at = 0; at < writes; at++) {
    const request = {
      op: 'put',
      key: orderedKey(`${writes}/${at}`),
      value: encodeValue(at)
    } as const
    world.ask(prng.pick(live), 'client', request, {
      answered: ({ ok }) => {
        answered++
        if (!ok) failed++
      }
    })
    large.world.agenda.pass(1)
  }
  large.world.agenda.pass(GIVE_UP_MS, () => answered === writes)
  return failed + writes - answered
}

/**
 * Lets time pass until the groups are at rest. Returns how long they kept changing.
 * @throws Error if they never stop
 */
function rest(large: LargeWorld): Millis {
  const changes = (): string =>
    [countsOf(large, 'leaderships'), countsOf(large, 'memberChanges')].join()
  let [last, changedAt] = ['', 0]
  for (let now = 0; now - changedAt < REST_MS; now += 1_000) {
    if (now > GIVE_UP_MS) throw new Error('the members or leaders of the groups keep changing')
    if (changes() !== last) [last, changedAt] = [changes(), now]
    large.world.agenda.pass(1_000)
  }
  return changedAt
}

type Counter = 'leaderships' | 'memberChanges' | 'orderedChanges'

function countsOf({ world, live }: LargeWorld, name: Counter): number[] {
  return live.map((node) => world.host(node).node?.counts?.[name] ?? 0)
}

function statusOf({ world, live }: LargeWorld): readonly GroupView[] {
  return world.survey(live[0] as NodeId, GIVE_UP_MS) ?? []
}

function membersOf({ members }: GroupView): NodeId[] {
  return members.flatMap(({ node, state }) => (state === 'current' ? node : []))
}

/** How often the most frequent node occurs in the list. */
function most(nodes: readonly NodeId[]): number {
  const byNode = Map.groupBy(nodes, (node) => node)
  return Math.max(...byNode.values().map(({ length }) => length))
}

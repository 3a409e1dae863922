// Checks that the Raft groups recover after all faults have healed. Each stage gets some time, and
// ends as soon as it holds:
//
//   all groups serve ──► each key takes a write and a read ──► members, leaders and disks
//      ▲      │ a majority's disks were destroyed              are as the placement says
//      └── the operator recovers
//
// Two more stages follow: all timers have ticked, and all watchers have seen the last write.
//
// `Faults.harms` (../run/faults.ts) lists a node once for each time that it has lost data. A
// group's margin is the number of failures that it survives (margins.ts). A lost group is recovered
// only if more nodes were harmed than its best margin. Otherwise its loss is a violation. A damaged
// value reads as no bytes.

import { createPrng, type Millis, type Prng } from '@halley/basics'
import { isOrdered, type NodeId, REPLICAS } from '@halley/model'
import { assign, type GroupView, groupName, Ring, ringStatusOf } from '@halley/node/cores'
import type { Violation } from '../check/story.ts'
import type { ClientStep, Plan } from '../plan/plan.ts'
import type { Faults } from '../run/faults.ts'
import type { Host } from '../world/host.ts'
import { nearestToKey } from '../world/network/overlay.ts'
import type { World } from '../world/world.ts'
import { type Call, itemsOf, OrderedClient } from './clients.ts'
import { areMostClocksRight } from './history.ts'
import { bestMargin, type MemberChange, mayLeaveInSilence } from './margins.ts'
import { isTick, TICKS } from './programs.ts'

/**
 * The time limits: for all groups to serve, for one request, and for the stage `tidy`, which
 * includes a ring's removal of dead nodes.
 */
const SERVING_MS = 15_000
const REQUEST_MS = 5_000
const TIDY_MS = 70_000

const POLL_MS = 1_000

export class Aftermath {
  readonly #plan: Plan
  readonly #world: World
  readonly #faults: Faults
  readonly #history: Call[]
  readonly #changes: readonly MemberChange[]
  readonly #prng: Prng
  #clients = 0

  constructor(
    plan: Plan,
    world: World,
    faults: Faults,
    history: Call[],
    changes: readonly MemberChange[]
  ) {
    this.#changes = changes
    this.#plan = plan
    this.#world = world
    this.#faults = faults
    this.#history = history
    this.#prng = createPrng(`${plan.seed}/aftermath`)
  }

  /**
   * Runs the stages, and returns a violation for the first that fails. Each stage returns a
   * description of its problem, or undefined if there is none.
   * @param isWatched returns what a watcher has yet to see, or undefined if all are up to date
   */
  run(isWatched: () => string | undefined): Violation[] {
    const stages: [string, () => string | undefined][] = [
      ['serving', () => this.#within(SERVING_MS, () => this.#unserved())],
      ['served', () => this.#unanswered()],
      ['tidy', () => this.#within(TIDY_MS, () => this.#untidy())],
      ['timers', () => this.#within(SERVING_MS, () => this.#unticked())],
      ['watched', () => this.#within(SERVING_MS, isWatched)]
    ]
    for (const [check, stage] of stages) {
      const message = stage()
      if (message !== undefined) return [{ check, message, at: this.#world.agenda.now }]
    }
    return []
  }

  /** Whether the faults cannot have cost a committed entry, or a value at all members. */
  get hasLostNothing(): boolean {
    const isDamaged = this.#plan.faults.some((step) => step.do === 'damage')
    return this.#faults.recoveries.length === 0 && !(isDamaged && this.#mayLoseValues)
  }

  /**
   * Polls `findProblem` until it returns undefined, or returns its message after `ms`. A forced
   * recovery restarts the time.
   */
  #within(ms: Millis, findProblem: () => string | undefined): string | undefined {
    const { agenda } = this.#world
    const since = agenda.now
    for (;;) {
      const message = findProblem()
      const recoveredAt = this.#faults.recoveries.slice(0, RECOVERIES).at(-1)?.at ?? since
      if (message === undefined || agenda.now > Math.max(since, recoveredAt) + ms) return message
      agenda.pass(POLL_MS)
    }
  }

  /**
   * Describes a group that does not serve. It also plays the operator, and forces a recovery if the
   * faults explain the loss.
   */
  #unserved(): string | undefined {
    const groups = this.#survey()
    const harmed = new Set(this.#faults.harms)
    if (groups.length === 0) {
      if (this.#mayStayUnfounded(harmed)) this.#recover()
      // The first request for any ordered key creates the groups.
      else this.#ask([{ op: 'get', key: this.#keys[0]?.key ?? '\u0001k' }])
      return 'the groups were never created'
    }
    // Once a disk was harmed, a node that has left counts as harmed too, in two cases. The log on a
    // restored disk may still name it as a member. Or it was unreachable while it left, and so was
    // not replaced.
    const isRestored = [...this.#world.hosts.values()].some(({ disk }) => disk.isReplaced)
    for (const { id, left } of this.#world.hosts.values())
      if (harmed.size > 0 && left && (isRestored || mayLeaveInSilence(this.#plan, id)))
        harmed.add(id)
    const lost = groups.filter(({ state }) => state === 'lost')
    const isBeyondMargin = ({ group, era }: GroupView): boolean =>
      harmed.size > bestMargin(this.#changes, group, era)
    if (
      lost.length > 0 &&
      lost.every((group) => isDestroyed(group, harmed) && isBeyondMargin(group))
    )
      this.#recover()
    const group = groups.find(({ state }) => state !== 'serving')
    return group && showGroup(group)
  }

  /**
   * Whether the groups may never be created: half of the nodes have lost their disks, or a node's
   * pledge is damaged or names a lost candidate. The pledge (`P` on the disk) is the node's vote
   * for a candidate to create the groups.
   */
  #mayStayUnfounded(harmed: ReadonlySet<NodeId>): boolean {
    const hosts = [...this.#world.hosts.values()]
    const isLost = ({ id, left }: Host): boolean => left || harmed.has(id)
    const isStuck = ({ disk }: Host): boolean => {
      const pledge = disk.order.read('P')
      return (
        pledge?.length === 0 ||
        hosts.some((host) => isLost(host) && Buffer.from(pledge ?? []).includes(host.id))
      )
    }
    return 2 * hosts.filter(isLost).length >= hosts.length || this.#live.some(isStuck)
  }

  /**
   * Describes stale data or a misplaced group. After a loss of data it checks again that all groups
   * serve: a group may only have seemed to, before its leader noticed that its majority was gone.
   */
  #untidy(): string | undefined {
    const untidy = this.#leftovers() ?? this.#misplaced()
    return untidy && this.#faults.harms.length > 0 ? (this.#unserved() ?? untidy) : untidy
  }

  #recover(): void {
    let isDone = false
    this.#faults.recover(this.#anyNode(), () => {
      isDone = true
    })
    this.#world.agenda.pass(REQUEST_MS, () => isDone)
  }

  /** Reads, writes and reads each key. Describes a request that was not decided in time. */
  #unanswered(): string | undefined {
    const steps = this.#keys.flatMap(({ key }): Step[] => [
      { op: 'get', key },
      { op: 'put', key, tag: 'last' },
      { op: 'get', key }
    ])
    const call = this.#ask(steps).find(({ start, end, answers }) => {
      // The client may have lost the answer to its last attempt.
      const isDamaged = answers.some(
        ({ response }) => !response.ok && response.failure.code === 'STORAGE_FAILED'
      )
      return end - start > REQUEST_MS && !(isDamaged && this.#mayLoseValues)
    })
    const outcome =
      call?.response?.ok === false ? call.response.failure.message : 'it took too long'
    return call && `${call.id} at ${call.step.node}: ${outcome}`
  }

  /** Whether values may be lost. A single damaged value is repaired from another member. */
  get #mayLoseValues(): boolean {
    const { founders, world } = this.#plan
    return (
      Math.min(founders, world.node.quorum.n) < 2 ||
      this.#faults.harms.length > 1 ||
      this.#faults.recoveries.length > 0
    )
  }

  /** Describes a `ticking-list` (programs.ts) whose timer has not run exactly TICKS times. */
  #unticked(): string | undefined {
    // A timer that was set while most clocks were far ahead is due much later.
    const isDamaged = this.#plan.faults.some((step) => step.do === 'damage')
    if (!areMostClocksRight(this.#plan) || (isDamaged && this.#mayLoseValues)) return undefined
    const keys = this.#keys.filter(({ program }) => program === 'ticking-list')
    const call = this.#ask(keys.map(({ key }) => ({ op: 'get', key }))).find(
      ({ response }) => itemsOf(response)?.filter(isTick).length !== TICKS
    )
    return (
      call && `${call.id} shows [${itemsOf(call.response)?.join(' ')}] instead of ${TICKS} ticks`
    )
  }

  /** The nodes that should be the members of a group, the leader first. */
  #homesOf(group: number): NodeId[] {
    const { placement, quorum, partitions, orderedGroups } = this.#plan.world.node
    const live = this.#live
    const ids = live.map(({ id }) => id)
    const members =
      live[0]?.disk.membership?.members.filter(({ status }) => status === 'joined') ?? []
    const ring = new Ring('', partitions)
    ring.make(members)
    const lists = Array.from({ length: orderedGroups }, (_, one) =>
      placement === 'xor' ? nearestToKey(groupName(one), ids, REPLICAS) : ring.list(groupName(one))
    )
    // `assign` chooses the members of all groups from their preference lists. If some of them are
    // not live, the next nodes on the group's list take their place.
    const assigned = assign(lists, quorum.n, new Map(members.map((member) => [member.id, member])))
    return [...new Set([...(assigned[group] ?? []), ...(lists[group] ?? [])])]
      .filter((id) => ids.includes(id))
      .slice(0, quorum.n)
  }

  /** Whether a node is leaving a ring that has become too small to replace it. */
  get #lacksSuccessor(): boolean {
    const up = [...this.#world.hosts.values()].filter(({ isUp }) => isUp).length
    return up > this.#live.length && this.#live.length < this.#plan.world.node.quorum.n
  }

  /** Describes a group whose members or leader are not those that the placement chooses. */
  #misplaced(): string | undefined {
    const group = this.#survey().find(({ group, state, leader, members, outgoing }) => {
      const homes = this.#homesOf(group)
      const current = members.filter((member) => member.state === 'current').map(({ node }) => node)
      const isRight =
        (current.length === homes.length || this.#lacksSuccessor) &&
        homes.every((node) => current.includes(node))
      // A group that has all its N homes must have no further member.
      const hasSpare =
        members.length > homes.length && homes.length === this.#plan.world.node.quorum.n
      return (
        state !== 'serving' || outgoing !== undefined || leader !== homes[0] || !isRight || hasSpare
      )
    })
    return group && `${showGroup(group)}, but its homes are ${this.#homesOf(group.group).join(' ')}`
  }

  /**
   * Describes data that should have been removed from a disk. The keys are those of
   * packages/ordered/order/src/disk/layout.ts.
   */
  #leftovers(): string | undefined {
    const { orderedGroups, receiptMs } = this.#plan.world.node
    const leaving = [...this.#world.hosts.values()].find(
      (host) => host.isUp && !this.#live.includes(host)
    )
    // A leaving node keeps its memberships until another node joins.
    if (leaving !== undefined && this.#lacksSuccessor) return undefined
    // `G` begins the keys of all groups. After a group's number, `l` is its log, and `dr` its
    // receipts.
    if (leaving !== undefined && countKeys(leaving, 'G') > 0)
      return `${leaving.id} is leaving, and still has data of groups`
    for (let group = 0; group < orderedGroups; group++) {
      const [prefix, homes] = [`G${String.fromCharCode(group)}`, this.#homesOf(group)]
      for (const host of this.#live) {
        const what = `${host.id} keeps, of group ${group},`
        if (!homes.includes(host.id) && countKeys(host, prefix) > 0)
          return `${what} data, but is none of ${homes}`
        const isFull = homes.length === this.#plan.world.node.quorum.n
        if (isFull && countKeys(host, `${prefix}l`) > 0)
          return `${what} entries that all members have applied`
        // Receipts are checked only if they expire well within the time limit of this stage.
        if (2 * receiptMs < TIDY_MS && countKeys(host, `${prefix}dr`) > 0)
          return `${what} old receipts`
      }
    }
    return undefined
  }

  /**
   * The groups as a random node sees them. If it does not answer, a made-up group that does not
   * serve makes the stage try again.
   */
  #survey(): readonly GroupView[] {
    const groups = this.#world.survey(this.#anyNode(), REQUEST_MS)
    return groups ?? [{ group: -1, state: 'electing', members: [], revision: 0, era: 0 }]
  }

  /**
   * Has a new client make these requests, one at a time. Its name begins with `z`, by which run.ts
   * finds its calls.
   */
  #ask(steps: readonly Step[]): Call[] {
    const planned = steps.map((step) => ({
      ...step,
      thinkMs: 0,
      node: this.#anyNode(),
      knowing: false,
      retries: 2
    }))
    const name = `z${this.#clients++}`
    const client = new OrderedClient(
      { name, steps: planned },
      this.#plan,
      this.#world,
      this.#history
    )
    const before = this.#history.length
    client.begin()
    this.#world.agenda.run(Number.POSITIVE_INFINITY, () => client.isDone)
    return this.#history.slice(before).filter(({ id }) => id.startsWith(name))
  }

  get #keys(): Plan['keys'] {
    return this.#plan.keys.filter(({ key }) => isOrdered(key))
  }

  /** The nodes that are up, and are not leaving the ring. */
  get #live(): Host[] {
    const hosts = [...this.#world.hosts.values()]
    const hasLeft = (id: NodeId): boolean =>
      hosts.some(
        ({ isUp, disk }) => isUp && ['leaving', 'left'].includes(ringStatusOf(disk.membership, id))
      )
    return hosts.filter(({ id, isUp }) => isUp && !hasLeft(id))
  }

  #anyNode(): NodeId {
    return this.#prng.pick(this.#live).id
  }
}

type Step = Pick<ClientStep, 'op' | 'key' | 'tag'>

/** Only this many recoveries restart the time limit of a stage. */
const RECOVERIES = 6

/** Whether faults have taken so many of the group's disks that it cannot have a majority. */
function isDestroyed({ members, outgoing }: GroupView, harmed: ReadonlySet<NodeId>): boolean {
  // A member that is not `current` still counts, unless it is `lost` or its node was harmed. During
  // a change of members, both sets need a majority.
  const hasData = ({ node, state }: GroupView['members'][number]): boolean =>
    state === 'current' || (state !== 'lost' && !harmed.has(node))
  const isShort = (set: GroupView['members']): boolean =>
    2 * set.filter(hasData).length <= set.length
  return harmed.size > 0 && (isShort(members) || (outgoing !== undefined && isShort(outgoing)))
}

function countKeys({ disk }: Host, prefix: string): number {
  return [...disk.order.scan({ after: prefix, before: `${prefix}\xff` })].length
}

function showGroup({ group, state, leader, members, outgoing }: GroupView): string {
  const shown = (set: GroupView['members']): string =>
    set.map(({ node, state }) => `${node}:${state}`).join(' ')
  const before = outgoing === undefined ? '' : `${shown(outgoing)} → `
  return `group ${group} is ${state} under ${leader ?? 'nobody'} with ${before}${shown(members)}`
}

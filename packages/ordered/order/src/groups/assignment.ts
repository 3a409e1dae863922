// Assigns the members and the leader of each group to nodes, so that no node has much more than its
// share of either.
//
// Hashing alone does not do that: with five groups for each node on average, some node leads three
// times as many. This is consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam,
// 2018). A group takes the first nodes of its preference list that are not full. So its members are
// still found by that list, and few groups move when a node joins or leaves.
//
// The assignment depends only on the lists of all groups, and not on who is up or busy. Each leader
// computes the same one without asking anybody, so groups do not move back and forth.
import type { Millis } from '@halley/basics'
import { type NodeId, REPLICAS } from '@halley/model'
import type { NodeParts, Site } from '../shared-parts.ts'

type Lists = readonly (readonly NodeId[])[]

/**
 * A node is full at this multiple of its share, rounded up. With a smaller factor, more groups
 * would move whenever a node joins or leaves.
 */
const SLACK = 1.15

/**
 * If even the best node of a group's list already leads this multiple of its share, the group takes
 * its leader from outside the list.
 */
const MOST_LEADS = 1.5

/**
 * Whether a group may have one member from outside its preference list. Every majority still
 * includes a node of the list. A lookup finds that node, which tells where the other members are.
 */
export function mayHaveOutsider(n: number): boolean {
  return n > 1
}

const PLAIN: Site = { weight: 1 }

/**
 * The members of each group, its leader first. They lie in the same zones as the first `n` nodes of
 * its list.
 * @param lists the preference list of each group
 */
export function assign(
  lists: Lists,
  n: number,
  sites: ReadonlyMap<NodeId, Site> = new Map()
): NodeId[][] {
  const siteOf = (node: NodeId): Site => sites.get(node) ?? PLAIN
  const groups = lists.map((list) => ({
    list,
    members: [] as NodeId[],
    // The zones in which the group still needs a member, once for each such member.
    openZones: list.slice(0, n).map((node) => siteOf(node).zone)
  }))
  const nodes = [...new Set(lists.flat())]

  /**
   * Gives each group members until it has `size`. All groups get their first choice before any gets
   * its second.
   */
  const fill = (size: number, shareOf: (node: NodeId) => number): void => {
    const loads = new Map(
      nodes.map((id) => [id, { id, zone: siteOf(id).zone, share: shareOf(id), count: 0 }])
    )
    type Load = NonNullable<ReturnType<typeof loads.get>>
    type Group = (typeof groups)[number]
    const loadOf = (node: NodeId): Load => loads.get(node) as Load
    const isOpen = ({ members, openZones }: Group): boolean =>
      members.length < size && openZones.length > 0
    const fits = ({ members, openZones }: Group, { id, zone }: Load): boolean =>
      openZones.includes(zone) && !members.includes(id)
    const add = ({ members, openZones }: Group, load: Load): void => {
      members.push(load.id)
      openZones.splice(openZones.indexOf(load.zone), 1)
      load.count++
    }
    /** The candidate that would have used the least of its share after joining the group. */
    const leastLoaded = (group: Group, candidates: readonly NodeId[]): Load =>
      candidates
        .map(loadOf)
        .filter((load) => fits(group, load))
        .reduce((a, b) => ((b.count + 1) / b.share < (a.count + 1) / a.share ? b : a))
    const choosesLeaders = size === 1

    for (const { members } of groups) for (const node of members) loadOf(node).count++
    let open = groups.filter(isOpen)
    for (let rank = 0; open.some(({ list }) => rank < list.length); rank++) {
      for (const group of open) {
        const load = loads.get(group.list[rank] as NodeId)
        const hasRoom = load !== undefined && load.count < SLACK * load.share
        if (hasRoom && fits(group, load)) add(group, load)
      }
      open = open.filter(isOpen)
    }
    // A group is still open if all nodes of its list are full, as in a thinly populated part of the
    // overlay. It takes the least loaded ones.
    for (const group of open)
      while (isOpen(group)) {
        const best = leastLoaded(group, group.list)
        const isOverloaded =
          choosesLeaders && mayHaveOutsider(n) && best.count >= MOST_LEADS * best.share
        add(group, isOverloaded ? leastLoaded(group, nodes) : best)
      }
  }

  const weightOf = (some: readonly NodeId[]): number =>
    some.reduce((sum, id) => sum + siteOf(id).weight, 0)
  // For each zone, one item for each member that the groups need there.
  const places = Map.groupBy(
    groups.flatMap(({ openZones }) => openZones),
    (zone) => zone
  )
  const zones = Map.groupBy(nodes, (node) => siteOf(node).zone)
  const zoneWeights = new Map([...zones].map(([zone, members]) => [zone, weightOf(members)]))
  const totalWeight = weightOf(nodes)
  // The leaders are assigned first, and then the other members.
  fill(1, (node) => (lists.length * siteOf(node).weight) / totalWeight)
  fill(n, (node) => {
    const { zone, weight } = siteOf(node)
    return ((places.get(zone)?.length ?? 0) * weight) / (zoneWeights.get(zone) as number)
  })
  return groups.map(({ members }) => members)
}

/**
 * Keeps the result of `assign` up to date, for all leaders at this node. A node that leads no group
 * never renews it, and so makes no lookups.
 */
export class Assignment {
  readonly #parts: NodeParts
  readonly #groups: number
  #members: Lists | undefined
  /** The inputs that `#members` was computed from: the lists, their nodes, the sites as JSON. */
  #lists: Lists = []
  #nodes: readonly NodeId[] = []
  #sites = ''
  #isSteady = false
  #isReading = false
  #readAt: Millis = Number.NEGATIVE_INFINITY

  constructor(parts: NodeParts, groups: number) {
    this.#parts = parts
    this.#groups = groups
  }

  /**
   * Whether the last two readings of the preference lists agree. They are renewed one by one, so a
   * reading may mix old and new lists.
   */
  get isSteady(): boolean {
    return this.#isSteady
  }

  /**
   * The members that a group should have, its leader first. Undefined until the lists have been
   * read.
   */
  of(group: number): readonly NodeId[] | undefined {
    return this.#members?.[group]
  }

  /** Reads the lists again, at most twice in a heartbeat. */
  renew(): void {
    const { placement, options, now } = this.#parts
    if (this.#isReading || now() - this.#readAt < options.heartbeatMs / 2) return
    this.#isReading = true
    const { length } = this.#nodes
    // With fewer nodes than one lookup finds (REPLICAS, which is 20), each list names all nodes, so
    // one list shows whether any has changed.
    if (this.#isSteady && length < REPLICAS && this.#lists.every((list) => list.length === length))
      placement.list(0, (list) =>
        sameNodes(list, this.#lists[0]) ? this.#take(this.#lists) : this.#readAll()
      )
    else this.#readAll()
  }

  #readAll(): void {
    const groups = this.#groups
    const lists: (readonly NodeId[])[] = new Array(groups)
    let missing = groups
    for (let group = 0; group < groups; group++)
      this.#parts.placement.list(group, (list) => {
        lists[group] = list
        if (--missing === 0) this.#take(lists)
      })
  }

  #take(lists: Lists): void {
    const { placement, options, now } = this.#parts
    const isSame = lists.every((list, group) => sameNodes(list, this.#lists[group]))
    if (!isSame) this.#nodes = [...new Set(lists.flat())]
    const sites = placement.sites?.()
    const sitesText = JSON.stringify([...(sites ?? [])])
    this.#isSteady = isSame && sitesText === this.#sites
    if (!this.#isSteady) this.#members = assign(lists, options.quorum.n, sites)
    this.#lists = lists
    this.#sites = sitesText
    this.#isReading = false
    this.#readAt = now()
  }
}

function sameNodes(list: readonly NodeId[], other: readonly NodeId[] | undefined): boolean {
  return (
    list === other ||
    (list.length === other?.length && list.every((node, at) => node === other[at]))
  )
}

// Judges the lookups of the overlay simulation with global knowledge: which nodes are responsible
// for a key, whether a lookup has reached them, and its row in the results. A protocol cannot
// declare its own success. These fields of a lookup (lookup.ts) matter here:
//
//   mode            `iterative`: the requester asks node after node. `recursive`: each node passes
//                   the lookup on. `own`: the protocol sends the requests
//   from, at        the requester, and the node that has the lookup now. They differ only in a
//                   recursive lookup
//   object          the object that it gets or puts. Undefined if it seeks only nodes
//   answerer, hops  the responsible node that it has reached in the fewest hops, and their number,
//                   which is -1 if it has reached none
//   found           the nodes that the protocol has declared as its result. If undefined, the
//                   lookup is judged by the nodes that it has met
//   isRequest       it is a lookup or a get of the workload, or a part of one
//   farthest        the greatest distance from the key at which a node counts as an answer
//   owner           in Chord, the node that is responsible for the key. If it is set, the lookup
//                   seeks the node before it, and `farthest` is not used
import { type LookupRow, rounded, type WantedRow } from '../rows.ts'
import type { Host } from './host.ts'
import type { LookupState } from './lookup.ts'
import { measure } from './measure.ts'
import { hex, isPosition } from './space.ts'
import type { World } from './world.ts'

const NOBODY: readonly Host[] = []

export class Judge {
  readonly #world: World
  /**
   * Whether a lookup ends at the node before the key, as in Chord. That node's successor is
   * responsible for the key.
   */
  readonly #endsBefore: boolean

  constructor(world: World) {
    this.#world = world
    this.#endsBefore = world.protocol.space === 'predecessor'
  }

  /**
   * Notes in the lookup which nodes are responsible for its key. That is skipped for gets and puts
   * of objects, and for maintenance lookups that seek all nearby nodes.
   */
  setTargets(lookup: LookupState): void {
    if (lookup.object !== undefined || !(lookup.isRequest || lookup.endsWhenReached)) return
    const { members, phase } = this.#world
    let [nearest, farthest] = [Number.POSITIVE_INFINITY, -1]
    for (const id of this.#responsible(lookup)) {
      const distance = lookup.distanceOf(id)
      if (distance < nearest) {
        nearest = distance
        lookup.nearest = id
      }
      if (distance > farthest) farthest = distance
    }
    if (lookup.nearest === undefined) return
    // In Chord, the node after the key is responsible for it. A node exactly at the key (distance
    // 0) is responsible itself, and needs no `owner`.
    if (this.#endsBefore && lookup.isRequest && nearest > 0)
      lookup.owner = this.#world.host(members.successor(lookup.key) as number)
    lookup.farthest = phase.workload.success === 'nearest' ? nearest : farthest
  }

  #responsible({ key }: LookupState): number[] {
    return this.#world.members.nearest(
      key,
      this.#endsBefore ? 1 : this.#world.settings.overlay.replicas
    )
  }

  /** Whether a node is responsible for the key, or has the object. */
  isAnswer(lookup: LookupState, host: Host): boolean {
    const { object, owner } = lookup
    if (owner !== undefined) return this.#successorsOf(host)[0] === owner
    if (object === undefined)
      return lookup.distanceOf(host.id) <= lookup.farthest && host.answersForKeys
    if (lookup.purpose === 'put') return false
    const { objects } = this.#world
    return (
      objects.has(object, host) ||
      this.#successorsOf(host).some((next) => objects.has(object, next))
    )
  }

  /**
   * In Chord's space: the first live successors, one for each replica. The requester tries them in
   * order.
   */
  #successorsOf(host: Host): readonly Host[] {
    if (!this.#endsBefore || host.isAdversary) return NOBODY
    const found: Host[] = []
    for (const id of host.state?.successors ?? []) {
      const successor = this.#world.host(id, 'a successor')
      if (successor.isOnline && successor.answersForKeys) found.push(successor)
      if (found.length === this.#world.settings.overlay.replicas) break
    }
    return found
  }

  /** The nodes at which a put stores its object: the nearest that it has found. */
  keepersOf(lookup: LookupState): Host[] {
    const { from, at, key } = lookup
    const { replicas } = this.#world.settings.overlay
    // The last node of a recursive put passes the object on to its neighbours.
    const passed = lookup.mode === 'recursive' && at.isOnline ? at.peer.closest(key, replicas) : []
    const found = lookup.found ?? [
      ...lookup.answered(),
      ...passed.filter((id) => this.#world.host(id).isOnline)
    ]
    // The storing node may itself be one of the nearest.
    const own = from.answersForKeys && lookup.found === undefined ? [from.id] : []
    const near = lookup
      .byDistance([...new Set([...found, ...own])])
      .map((id) => this.#world.host(id))
    // Chord's lookups end before the key, and its objects are at the nodes after it.
    if (this.#endsBefore && lookup.found === undefined)
      return [...this.#successorsOf(near[0] ?? from)]
    return near.slice(0, lookup.found?.length ?? replicas).filter((host) => !host.isAdversary)
  }

  /**
   * The milliseconds to add to a lookup's latency after it has ended, according to
   * `workload.until`. A recursive lookup ends at the destination, whose reply still has to travel
   * back. After an iterative lookup, a message still has to be sent to the node that was found.
   */
  finalHopMs({ at, from, answerer, mode }: LookupState): number {
    const isRecursive = mode === 'recursive' || at !== from
    const other = isRecursive ? at : answerer
    const { until } = this.#world.phase.workload
    // How many one-way trips between the requester and `other` each value of `until` adds.
    const halfTrips = isRecursive
      ? { answer: 1, arrival: 0, reply: 1 }
      : { answer: 0, arrival: 1, reply: 2 }
    return other === undefined || other === from
      ? 0
      : (halfTrips[until] * this.#world.roundTrip(from, other)) / 2
  }

  /**
   * Records a step for `halley lab why`.
   * @param ms undefined for a timeout
   * @param passer the sender, if it passes the lookup on and expects no answer
   */
  recordStep(
    { number, whole }: LookupState,
    to: Host,
    ms: number | undefined,
    passer?: Host,
    named = 0,
    nearer = 0
  ): void {
    const lookup = whole?.number ?? number
    if (this.#world.recorder.step === undefined || lookup < 0) return
    this.#world.recorder.step({
      at: rounded(this.#world.now),
      lookup,
      ...(passer !== undefined && { passedBy: passer.node }),
      to: to.node,
      id: hex(to.id),
      ...(ms !== undefined && { ms: rounded(ms) }),
      named,
      nearer,
      ...(to.isAdversary && { isAdversary: true })
    })
  }

  /** Records a step for the reply to a protocol's own request, which may be a list of nodes. */
  recordReply(lookup: LookupState, to: Host, ms: number, reply: unknown): void {
    if (this.#world.recorder.step === undefined) return
    const named = Array.isArray(reply)
      ? reply.filter((id) => isPosition(id) && this.#world.isTaken(id))
      : []
    const best = Math.min(...lookup.visited.map((id) => lookup.distanceOf(id)))
    const nearer = named.filter((id) => lookup.distanceOf(id) < best)
    this.recordStep(lookup, to, ms, undefined, named.length, nearer.length)
  }

  /**
   * Decides whether a lookup that has ended was a success, and reports its row. `isForOne` means
   * that reaching one responsible node is enough. `wanted` counts the nodes that the lookup should
   * have found, and `found` those among them that it did find.
   */
  record(lookup: LookupState): void {
    const { recorder, phase, protocol } = this.#world
    const { workload } = phase
    const isForOne =
      lookup.found === undefined && (lookup.mode !== 'iterative' || lookup.endsWhenReached)
    const holders = lookup.object?.holders.filter((host) => host.isOnline).length
    let found = lookup.hops >= 0 ? 1 : 0
    // If the object is lost, there is nothing to find.
    let wanted = holders === 0 ? found : 1
    let hasNearest = found === 1
    // If one node is enough, the counts above are final, and only `halley lab why` needs the list
    // of wanted nodes.
    if (!isForOne || recorder.wanted !== undefined) {
      const all = this.#findWanted(lookup, isForOne)
      if (!isForOne) {
        wanted = all.length
        found = all.filter(({ isFound }) => isFound).length
        hasNearest = all[0]?.isFound === true
      }
      // In Chord, the wanted node is the one responsible for the key, although the lookup ends at
      // the node before it.
      const sought = isForOne && lookup.owner ? [{ id: lookup.owner.id, isFound: hasNearest }] : all
      for (const { id, isFound } of sought)
        recorder.wanted?.({
          lookup: lookup.number,
          node: this.#world.host(id).node,
          id: hex(id),
          found: isFound,
          named: isFound || lookup.shortlists.some(({ ids }) => ids.includes(id)),
          ...(!isFound && this.#causeOfMiss(lookup, this.#world.host(id)))
        })
    }
    const isRightBy = { any: found > 0, nearest: hasNearest, all: found > 0 && found === wanted }
    const { ms } = lookup
    const ok = isRightBy[workload.success] && ms <= workload.timeout
    const error =
      ms > workload.timeout ? 'TIMEOUT' : lookup.requests === 0 ? 'NO_CONTACTS' : 'NOT_FOUND'
    const row: LookupRow = {
      lookup: lookup.number,
      at: rounded(lookup.startedAt),
      kind: lookup.object === undefined ? 'lookup' : 'get',
      from: lookup.from.node,
      key: hex(lookup.key),
      ok,
      ms: rounded(ok ? ms : (workload.failed ?? ms)),
      hops: Math.max(0, lookup.hops),
      requests: lookup.requests,
      timeouts: lookup.timeouts,
      ...this.#stretch(lookup),
      found,
      wanted,
      ...(holders !== undefined && holders !== wanted && { holders }),
      ...(!ok && { error })
    }
    const own = measure(protocol.lookupMetrics, lookup, lookup.from.peer, row)
    recorder.lookup(own === undefined ? row : { ...row, own })
  }

  /**
   * Why a lookup has missed a node, for `halley lab why`, if its steps do not show that:
   *
   *   left         the node is offline
   *   displaced    the node holds the object, but other nodes are responsible for the key now
   *   successors   in Chord, the nearest node that was reached (`last`) has an outdated list of
   *                successors: its first one is wrong, or it precedes the key and still missed
   */
  #causeOfMiss(lookup: LookupState, host: Host): Pick<WantedRow, 'cause'> {
    const { members, settings } = this.#world
    const { key, object, origin, visited } = lookup
    if (!host.isOnline) return { cause: 'left' }
    const { replicas } = settings.overlay
    // In Chord, the responsible nodes are the first `replicas` members from the key on, clockwise.
    const isResponsible = this.#endsBefore
      ? (members.rankOf(host.id) - members.rankOf(key) + members.size) % members.size < replicas
      : this.#responsible(lookup).includes(host.id)
    if (object !== undefined && !isResponsible) return { cause: 'displaced' }
    if (!this.#endsBefore) return {}
    const last = this.#world.host(lookup.byDistance([origin, ...visited])[0] as number)
    if (!last.isOnline || last.isAdversary) return {}
    const isStale = this.#successorsOf(last)[0]?.id !== members.successor(last.id + 1)
    return isStale || last.id === members.predecessor(key) ? { cause: 'successors' } : {}
  }

  /** The lookup's latency, as a multiple of the direct trip to the node that it has found. */
  #stretch({ from, answerer, ms }: LookupState): { readonly stretch?: number } {
    if (answerer === undefined || answerer === from) return {}
    const straight =
      this.#world.roundTrip(from, answerer) /
      (this.#world.phase.workload.until === 'arrival' ? 2 : 1)
    return straight > 0 ? { stretch: rounded(ms / straight) } : {}
  }

  /**
   * The nodes that the lookup should have found at this moment, the nearest first, each with
   * whether it did: the holders of the object, or else the nodes responsible for the key.
   */
  #findWanted(
    lookup: LookupState,
    isForOne: boolean
  ): { readonly id: number; readonly isFound: boolean }[] {
    const { object, shortlists, found: declared, key } = lookup
    const { members, settings } = this.#world
    const nearest = (ids: readonly number[]) =>
      lookup.byDistance([...ids]).slice(0, settings.overlay.replicas)
    const judged = (wanted: number[], found: readonly number[]) => {
      const isFound = new Set(found)
      return lookup.byDistance(wanted).map((id) => ({ id, isFound: isFound.has(id) }))
    }
    const reached = [lookup.at.id, ...lookup.answered()]
    const holders = object?.holders.filter((host) => host.isOnline).map(({ id }) => id)
    // An object counts only if its holder was queried.
    if (holders !== undefined) return judged(holders, reached)
    if (declared === undefined) {
      // A lookup for many nodes has found a node even if it has not queried it.
      const named = isForOne ? [] : nearest(shortlists.flatMap((path) => path.alive()))
      return judged(this.#responsible(lookup), [...reached, ...named])
    }
    const owner = this.#endsBefore ? members.successor(key) : undefined
    return owner === undefined
      ? judged(this.#responsible(lookup), nearest(declared))
      : judged([owner], declared)
  }
}

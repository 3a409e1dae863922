// Connects the `order` core, which replicates ordered objects with Raft, to the other cores. The
// `objects` core runs an ordered object's events like any others, but their reads, writes and
// answers go to the group's leader instead of to replication and the coordinator.
//
// `order` calls `run` for each event, which becomes a turn: one execution in the objects core,
// known by its number. `serves` then answers that turn's effects from its `OrderedEvent`, until
// `respond` or `ended`. The other direction is `start`, which passes a request of this node to
// `order`.

import { type ClusterClocks, Counts, type Millis, TransitMap } from '@halley/basics'
import type { Membership } from '@halley/membership'
import {
  bareKey,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Failure,
  type Key,
  mayExport,
  mayQuery,
  type NodeId,
  orderedKey
} from '@halley/model'
import type { ObjectsEffect } from '@halley/objects'
import {
  answerOfRead,
  type CreationFacts,
  type Electorate,
  failuresSurvived,
  type IndexCatalog,
  type Order,
  type OrderDisk,
  type OrderedEvent,
  type ReadTarget,
  requestOfRead,
  versionToRetry
} from '@halley/order'
import { REPLICATION_COUNTS, type Replication } from '@halley/replication'
import type { Parts } from '@halley/request-path'
import { allowancesOf } from './allowances.ts'
import type { Effect } from './effects.ts'
import type { Input } from './inputs.ts'
import type { NodeOptions } from './options.ts'

export interface OrderedInit
  extends Pick<
    Parts,
    | 'isDown'
    | 'self'
    | 'objects'
    | 'proofs'
    | 'now'
    | 'broken'
    | 'nextTurn'
    | 'standings'
    | 'stalls'
  > {
  readonly boot: number
  readonly secret: string
  readonly options: NodeOptions
  readonly disk: OrderDisk
  readonly replication: Pick<Replication, 'nodesOf' | 'background'>
  readonly membership: () => Membership | undefined
  /**
   * The nodes that have to agree on creating the groups. In a ring, the ring's members are used
   * instead.
   */
  readonly electorate: () => Electorate
  /** Whether most nodes have other settings than this one, so that its N is not the cluster's. */
  readonly isMisfit: () => boolean
  readonly indexes: (() => IndexCatalog | undefined) | undefined
  /** The wall clock that most nodes agree on. */
  readonly wall: () => Millis
  readonly clocks: ClusterClocks
  /** Answers a request that began with `start`. */
  readonly answer: (id: number, response: ClientResponse) => void
  /**
   * Delivers a handler's late reply (`comet.reply`) to an earlier caller, once the event is
   * committed.
   */
  readonly reply: (effect: ObjectsEffect & { type: 'reply' }) => void
  /** A watched key may have changed. */
  readonly onChange: (key: Key) => void
  readonly emit: (effect: Effect) => void
}

/** An empty disk, for nodes that store no ordered objects, as in tests. */
export const NO_DISK: OrderDisk = { read: () => undefined, scan: () => [] }

const ABANDONED: ClientResponse = {
  ok: false,
  failure: {
    code: 'TIMEOUT',
    message: 'the client waits no longer; a write may or may not have been made'
  }
}

const { ticksBegun, ticksPutOff } = REPLICATION_COUNTS

export class Ordered {
  /** What replication counts for always-writable objects. The node reports the sums. */
  readonly counts = new Counts({ ticksBegun, ticksPutOff })
  /** Undefined until `add`. A node without it is a member of no group, and knows of none. */
  order: Order | undefined
  /** These two fields keep inputs that came before `add`, so that the core is told then. */
  #creationFacts: CreationFacts | undefined
  #isAbandoned = false
  readonly #init: OrderedInit
  readonly #events = new TransitMap<number, OrderedEvent>()
  /** The turns of ticks that have committed nothing so far. */
  readonly #uncommittedTicks = new Set<number>()
  readonly #requests = new TransitMap<number, ReturnType<Order['request']>>()

  constructor(init: OrderedInit) {
    this.#init = init
  }

  /**
   * The core, for inputs that need it. The driver holds those back until it is loaded
   * (../driver/order-on-demand.ts).
   */
  get needed(): Order {
    if (this.order === undefined)
      throw new Error('this node was not given the core of ordered objects')
    return this.order
  }

  /** Creates the core. */
  add(Core: typeof Order): void {
    const init = this.#init
    const { objects, replication, membership, standings, proofs, now, nextTurn } = init
    const hasLeft = (node: NodeId): boolean =>
      standings.isVisitor(node) ||
      membership()?.members.some(({ id, status }) => id === node && status === 'left') === true
    this.order = new Core({
      ...init,
      placement: {
        list: (group, found) => replication.nodesOf(groupName(group), now(), found),
        sites: () =>
          new Map(membership()?.members.map(({ id, weight, zone }) => [id, { weight, zone }])),
        isMisfit: init.isMisfit,
        hasLeft,
        isDown: init.isDown,
        stallOf: (node) => init.stalls.of(node),
        hasProved: (node) => standings.hasProved(node),
        machineOf: (node) => standings.machineOf(node)
      },
      electorate: () => {
        const electorate = init.electorate()
        if (membership() === undefined) return electorate
        // A node that has lost its database has also lost the ring's member list, so the nodes that
        // it has met count too.
        const met = electorate.mayHaveForgotten
          ? electorate.nodes.filter((node) => !hasLeft(node))
          : []
        return { ...electorate, nodes: [...new Set([...this.#ringMembers, ...met])] }
      },
      allowances: allowancesOf(init.options),
      prove: (request, caller) => proofs.prove(request, caller),
      mayExport: (node) => mayExport(init.options, node),
      mayQuery: (node) => mayQuery(init.options, node),
      run: (event) => {
        const turn = nextTurn()
        this.#events.set(turn, event)
        if (event.request.op === 'tick') {
          this.counts.add('ticksBegun')
          this.#uncommittedTicks.add(turn)
        }
        replication.background(now()).requestBegan()
        objects.arrive(turn, event.request, event.caller, now())
      }
    })
    if (this.#creationFacts !== undefined) this.order.creationFacts = this.#creationFacts
    if (this.#isAbandoned) this.order.abandon()
  }

  /** The number of requests in flight. */
  get requests(): number {
    return this.#requests.size
  }

  get #ringMembers(): NodeId[] {
    return this.#init.membership()?.joined ?? []
  }

  /**
   * The failure for a member that is up and must not leave the ring, because the groups could not
   * replace it, and would survive fewer failures without it. Undefined if it may leave.
   */
  refusalToLeave(member: NodeId): Failure | undefined {
    const members = this.#ringMembers
    const survived = (nodes: number): number =>
      failuresSurvived(Math.min(nodes, this.#init.options.quorum.n))
    const isHarmless = survived(members.length - 1) === survived(members.length)
    if (this.order?.groups === undefined || !members.includes(member) || isHarmless)
      return undefined
    return {
      code: 'LAST_MEMBER',
      message: `no node could replace ${member} in the groups of ordered objects, which would have only ${members.length - 1} members and survive fewer failures. Let another node join first. To shrink the ring anyway, stop this member and remove it at another with "halley leave ${member}"`
    }
  }

  /** Starts a request from one of this node's clients or watchers. */
  start(id: number, request: ClientRequest, caller: Caller): void {
    const cancel = this.needed.request(request, caller, (response) => this.#answer(response, id))
    this.#requests.set(id, cancel)
  }

  #answer(response: ClientResponse, id: number): void {
    this.#requests.delete(id)
    this.#init.answer(id, response)
  }

  abandon(id: number): void {
    const cancel = this.#requests.get(id)
    if (cancel === undefined) return
    cancel()
    this.#answer(ABANDONED, id)
  }

  /** Takes an input for the core of ordered objects. */
  take(input: Extract<Input, { readonly type: `order.${string}` }>): void {
    const { emit } = this.#init
    switch (input.type) {
      case 'order.written':
        return this.needed.written()
      case 'order.unwritten':
        return this.needed.unwritten()
      case 'order.abandon':
        this.#isAbandoned = true
        return this.order?.abandon()
      case 'order.reopen':
        this.#isAbandoned = false
        return this.order?.reopen()
      case 'order.posted':
      case 'order.response':
      case 'order.class':
        return this.needed.transport.take(input)
      case 'order.creationFacts':
        this.#creationFacts = input
        if (this.order !== undefined) this.order.creationFacts = input
        return
      case 'order.survey':
        return this.needed.statusPoll((groups) =>
          emit({ type: 'operator.surveyed', id: input.id, groups })
        )
      case 'order.recover':
        return this.needed.recover(
          (groups) => emit({ type: 'operator.surveyed', id: input.id, groups }),
          input.only
        )
      case 'order.stop':
        return this.#stop((left) => emit({ type: 'operator.excused', id: input.id, left }))
      case 'order.ask':
        return this.needed.ask(input.question, (answer) =>
          emit({ type: 'operator.answered', id: input.id, answer })
        )
    }
  }

  /** Calls `done` when the node may stop, with the number of groups that still need it. */
  #stop(done: (left: number) => void): void {
    const { isOpenNetwork, quorum } = this.#init.options
    // An operator who chooses an N that survives no failure accepts the outage of a restart.
    // Otherwise each restart would move all the node's groups.
    if (!isOpenNetwork && failuresSurvived(quorum.n) === 0) done(0)
    else if (this.order === undefined) done(0)
    else this.order.stop(done)
  }

  /** False if a handler of the turn's batch has read damaged rows. */
  isBatchSound(turn: number): boolean {
    return this.#events.get(turn)?.isBatchSound() ?? true
  }

  /**
   * Executes an effect of the objects core. Returns false if the effect does not belong to an
   * ordered event, or is for the sandbox.
   */
  serves(effect: ObjectsEffect): boolean {
    const { objects, now, reply } = this.#init
    const { turn } = effect
    const event = this.#events.get(turn)
    if (event === undefined) return false
    switch (effect.type) {
      case 'read':
      case 'refresh': {
        const object = event.read()
        if ('code' in object) objects.unread(turn, object)
        else objects[effect.type === 'read' ? 'reconciled' : 'refreshed'](turn, object, now())
        return true
      }
      case 'permit':
        // No permission is needed: the group remembers the requests that it has executed, so no
        // write happens twice.
        objects.permitted(turn, true)
        return true
      case 'commit': {
        const written = event.commit(effect.commit)
        // The leader has postponed the commit, and calls back when it can be tried again.
        if ('until' in written) written.until(() => this.serves(effect))
        else if ('code' in written) objects.uncommitted(turn, written)
        else {
          if (event.request.op === 'tick') this.#uncommittedTicks.delete(turn)
          objects.committed(turn, written.record, written.dots)
        }
        return true
      }
      case 'readInstance':
        this.#readInstance(effect)
        return true
      case 'reply':
        event.afterwards(() => reply(effect))
        return true
      case 'respond':
      case 'ended':
        this.#events.delete(turn)
        if (event.request.op === 'tick' && this.#uncommittedTicks.delete(turn))
          this.counts.add('ticksPutOff')
        event.end(effect.response)
        return true
      default:
        return false
    }
  }

  /**
   * Serves a handler's read of another instance. It asks that instance's leader, as a client of
   * this node would. If the instance does not know the method or its arguments, and its class has a
   * canary, the read is repeated with the canary's version.
   */
  #readInstance({ turn, key, read }: ObjectsEffect & { type: 'readInstance' }): void {
    const { self, objects, now } = this.#init
    const done = (response: ClientResponse): void =>
      objects.instanceRead(turn, read.id, answerOfRead(read, response), now())
    const ask = (target: ReadTarget): void =>
      void this.needed.request(
        requestOfRead(read, target),
        { id: self, object: bareKey(key) },
        (response) => {
          const latest = versionToRetry(target, response)
          return latest === undefined ? done(response) : ask(latest)
        }
      )
    this.needed.transport.findClass(orderedKey(read.key), (found) => {
      if ('hash' in found) ask(found)
      else done({ ok: false, failure: found as Failure })
    })
  }
}

/** The key whose homes should be the members of a group. */
export function groupName(group: number): Key {
  return `${GROUP_NAME}${group}`
}

export function isGroupName(key: Key): boolean {
  return key.startsWith(GROUP_NAME)
}

const GROUP_NAME = 'ordered group '

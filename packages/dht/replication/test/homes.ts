// A few replication cores in one process, all of them homes of every key unless a test says
// otherwise: disks in memory, messages that take a millisecond and arrive in order, and time that
// passes from one deadline to the next. Messages are counted, with their encoded bytes if asked
// for.
//
//   const homes = new Homes('AB')
//   homes.hold('A', 'k', record('{a1} a1=x'))      A's disk has it from before the start
//   homes.start()
//   homes.pass(60_000)
//   homes.held('B', 'k')                            → the same record

import { OWN_LEVEL } from '@halley/membership'
import {
  type Actor,
  bytesByOwner,
  digestOf,
  encodeMessage,
  endOfLife,
  type Failure,
  isEmptyRecord,
  type Key,
  type Message,
  type NodeId,
  needsMerge,
  type ObjectRecord,
  ownQuorum,
  type Range,
  type Ranges
} from '@halley/model'
import { PerfectDisk } from '../../../../test/support/world.ts'
import type { Collected, ReplicationEffect } from '../src/effects.ts'
import { REPLICATION_DEFAULTS, type ReplicationOptions } from '../src/options.ts'
import { type Standings, TRUSTED_MEMBERS } from '../src/preference-lists.ts'
import type { CopyCount } from '../src/repair/copy-count.ts'
import { Replication } from '../src/replication.ts'

/** Bytes and messages by type. */
export interface Traffic {
  readonly messages: number
  readonly bytes: number
}

interface Home {
  readonly disk: Disk
  core: Replication
  isUp: boolean
}

export interface HomesOptions extends Partial<ReplicationOptions> {
  /** Encode each message, to count its bytes. */
  readonly bytes?: boolean
  readonly standings?: Standings
  /** Whether peers confirm each node's clock. Default: yes. */
  readonly isClockConfirmed?: boolean
}

export class Homes {
  now = 1_000_000
  /** The preference list of every key. */
  list: readonly NodeId[]
  readonly traffic = new Map<Message['type'], { messages: number; bytes: number }>()
  /** The reports of operators' repairs. */
  readonly repaired: { readonly id: number; readonly report: object }[] = []
  /** The results of counts of copies. */
  readonly counted: CopyCount[] = []
  /** The pages that exports have returned. */
  readonly collected: Collected[] = []
  /** By how much the wall clock of a node is ahead. */
  readonly clockAhead = new Map<NodeId, number>()
  /** The protocol levels of the nodes that run an older release. */
  readonly levels = new Map<NodeId, number>()
  /** How many entries the nodes have listed from their indexes. */
  listed = 0
  /** How long a disk takes to read a copy. */
  readMs = 0
  readonly #isClockConfirmed: boolean
  readonly #options: ReplicationOptions
  readonly #counted: boolean
  readonly #standings: Standings
  readonly #homes = new Map<NodeId, Home>()
  #queue: (() => void)[] = []
  /** What is in flight, in order. */
  #wire: { readonly at: number; readonly deliver: () => void }[] = []
  #boots = 0

  constructor(names: string, settings: HomesOptions = {}) {
    const {
      bytes = false,
      standings = TRUSTED_MEMBERS,
      isClockConfirmed = true,
      ...options
    } = settings
    this.#isClockConfirmed = isClockConfirmed
    this.#standings = standings
    this.#counted = bytes
    this.#options = { ...REPLICATION_DEFAULTS, ...options }
    this.list = [...names]
    for (const name of names) {
      const disk = new Disk(this.#options.quorum.n)
      this.#homes.set(name, { disk, core: this.#boot(name, disk), isUp: true })
    }
  }

  /** Puts a copy on a disk, without the core noticing. */
  hold(name: NodeId, key: Key, record: ObjectRecord): void {
    this.disk(name).put(key, record)
  }

  /**
   * All cores read their index, and learn their ranges: everything, unless `ranges` says otherwise.
   */
  start(ranges?: (name: NodeId) => Ranges): void {
    for (const name of this.#homes.keys()) this.#begin(name, ranges)
    this.settle()
  }

  core(name: NodeId): Replication {
    return (this.#homes.get(name) as Home).core
  }

  disk(name: NodeId): Disk {
    return (this.#homes.get(name) as Home).disk
  }

  /** The keys that have a copy on the node's disk. */
  keys(name: NodeId): Key[] {
    return [...this.disk(name).keys()]
  }

  held(name: NodeId, key: Key): ObjectRecord {
    return this.disk(name).copy(key).record
  }

  /** Stops the node: from now on no message reaches it, and it does nothing. */
  kill(name: NodeId): void {
    ;(this.#homes.get(name) as Home).isUp = false
    for (const other of this.#up()) this.core(other).down(name, this.now)
    this.settle()
  }

  /** Starts the node again, with a new core on the same disk. */
  restart(name: NodeId): void {
    const home = this.#homes.get(name) as Home
    home.isUp = true
    home.core = this.#boot(name, home.disk)
    this.#begin(name)
    for (const other of this.#up()) if (other !== name) this.core(other).up(name, this.now)
    this.settle()
  }

  /** Lets time pass, deadline by deadline; or until `done`. */
  pass(ms: number, done: () => boolean = () => false): void {
    const end = this.now + ms
    this.settle()
    while (this.now < end && !done()) {
      const next = Math.min(
        end,
        this.#wire[0]?.at ?? end,
        ...this.#up().map((name) => this.core(name).deadline()?.at ?? Number.POSITIVE_INFINITY)
      )
      this.now = Math.max(this.now, next)
      this.#deliver()
      for (const name of this.#up()) {
        const at = this.core(name).deadline()?.at
        if (at !== undefined && at <= this.now) this.core(name).tick(this.now)
      }
      this.settle()
    }
  }

  /** Delivers the messages that are due. */
  #deliver(): void {
    const arrived = this.#wire.findIndex(({ at }) => at > this.now)
    for (const { deliver } of this.#wire.splice(0, arrived === -1 ? this.#wire.length : arrived))
      deliver()
    this.settle()
  }

  settle(): void {
    for (let at = 0; at < this.#queue.length; at++) (this.#queue[at] as () => void)()
    this.#queue = []
  }

  /** What went over the wires so far. */
  get total(): Traffic {
    let [messages, bytes] = [0, 0]
    for (const one of this.traffic.values()) {
      messages += one.messages
      bytes += one.bytes
    }
    return { messages, bytes }
  }

  /** Sends a message that no core has made. */
  forge(from: NodeId, to: NodeId, message: Message): void {
    this.core(to).receive(from, message, this.now)
    this.settle()
  }

  /**
   * A hook that may change each message before it is sent. Returning undefined drops the message.
   */
  bend: (from: NodeId, message: Message) => Message | undefined = (_, message) => message

  /** A hook for the effects that would go to the objects core, which these nodes lack. */
  heard: (core: Replication, name: NodeId, effect: ReplicationEffect) => void = () => {}

  #boot(name: NodeId, disk: Disk): Replication {
    const wall = (): number => this.now + (this.clockAhead.get(name) ?? 0)
    return new Replication({
      standings: this.#standings,
      self: name,
      actor: actorNamed(name),
      epoch: disk.epoch,
      uptime: disk.uptime,
      boot: 1_000_000 * ++this.#boots,
      options: this.#options,
      levelOf: (node) => this.levels.get(node) ?? OWN_LEVEL,
      wall,
      confirmedTime: () => (this.#isClockConfirmed ? wall() : undefined),
      emit: (effect) => this.#carryOut(name, effect)
    })
  }

  #begin(name: NodeId, ranges?: (name: NodeId) => Ranges): void {
    const core = this.core(name)
    const background = core.background(this.now)
    background.rangesChanged(ranges?.(name) ?? everything(this.list), this.now)
    background.take({
      type: 'storage.indexed',
      entries: this.disk(name).index.entries(),
      last: true
    })
  }

  #up(): NodeId[] {
    return [...this.#homes].filter(([, { isUp }]) => isUp).map(([name]) => name)
  }

  #carryOut(name: NodeId, effect: ReplicationEffect): void {
    const life = this.#homes.get(name)?.core
    const later = (act: (core: Replication) => void): void => {
      this.#queue.push(() => {
        const home = this.#homes.get(name) as Home
        if (home.isUp && (life === undefined || home.core === life)) act(home.core)
      })
    }
    const { disk } = this.#homes.get(name) ?? { disk: new Disk(0) }
    switch (effect.type) {
      case 'storage.load': {
        const read = (core: Replication): void => {
          const mark = disk.isDamaged(effect.key) ? disk.index.markOf(effect.key) : undefined
          if (mark === undefined) core.loaded(effect.key, disk.copy(effect.key), this.now)
          else core.unloaded(effect.key, DAMAGED, this.now, { mark })
        }
        return this.readMs === 0 ? later(read) : this.#after(this.readMs, () => later(read))
      }
      case 'storage.store':
        return later((core) => {
          disk.write(effect.store)
          core.written(effect.id, this.now)
        })
      case 'storage.list':
        return later((core) => {
          const page = disk.index.page(effect.listing)
          this.listed += page.keys.length
          core.background(this.now).take({ type: 'storage.listed', id: effect.id, page })
        })
      case 'operator.repaired':
        this.repaired.push({ id: effect.id, report: effect.report })
        return
      case 'operator.counted':
        this.counted.push(effect.count)
        return
      case 'operator.collected':
        this.collected.push(effect.page)
        return
      case 'storage.remember':
        disk.uptime = effect.uptime
        return
      case 'locate':
        return later((core) => core.located(effect.key, this.list, this.now))
      case 'message.send':
        return this.#send(name, effect.to, effect.message)
      case 'silent':
        return later((core) => core.down(effect.peer, this.now))
      default:
        return later((core) => this.heard(core, name, effect))
    }
  }

  #send(from: NodeId, to: NodeId, message: Message): void {
    const bent = this.bend(from, message)
    if (bent === undefined) return
    const count = this.traffic.get(bent.type) ?? { messages: 0, bytes: 0 }
    count.messages++
    if (this.#counted) count.bytes += encodeMessage(bent).length
    this.traffic.set(bent.type, count)
    const deliver = (): void => {
      const home = this.#homes.get(to)
      if (home?.isUp === true) home.core.receive(from, bent, this.now)
      else if (this.#homes.get(from)?.isUp === true) this.core(from).lost(to, this.now)
    }
    this.#after(1, deliver)
  }

  #after(ms: number, deliver: () => void): void {
    const at = this.now + ms
    this.#wire.splice(this.#wire.findLastIndex((other) => other.at <= at) + 1, 0, { at, deliver })
  }
}

/** The whole space as one range. */
export function everything(homes: readonly NodeId[]): Ranges {
  const range: Range = { prefix: 0, bits: 0, homes: [...homes].sort() }
  return { complete: true, of: () => [range] }
}

const DAMAGED: Failure = { code: 'STORAGE_FAILED', message: 'the copy is damaged' }

/** The simulator's disk, on which a test can place copies without a core. */
export class Disk extends PerfectDisk {
  readonly #n: number

  constructor(n: number) {
    super()
    this.#n = n
  }

  put(key: Key, record: ObjectRecord): void {
    if (isEmptyRecord(record)) return
    const n = ownQuorum(record)?.n ?? this.#n
    const index = {
      n,
      digest: digestOf(key, record),
      epoch: 0,
      goneAt:
        endOfLife(record) === undefined
          ? 0
          : Math.max(1, Math.ceil((endOfLife(record) as number) / 1_000)),
      ...(needsMerge(record, 0) ? { apart: true as const } : {}),
      held: bytesByOwner(record, null)
    }
    this.write({ key, record, hints: [], unhints: [], index })
  }
}

/** Sixteen hex digits of a name: for A to F, its letter. */
function actorNamed(name: NodeId): Actor {
  return name.toLowerCase().slice(0, 1).repeat(16)
}

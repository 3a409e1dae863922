// Writes the node's event log: which nodes are down or back, whether the disk accepts writes, whether requests reach their quorums, which
// nodes join and leave, and when copies are repaired. It takes snapshots of the node, and logs what has changed. A
// lasting condition is logged when it begins and when it is over, and not in between (condition.ts).

import { wallMs } from '@halley/clock'
import { COUNTERS, type CounterName, TROUBLE } from '@halley/local-client'
import { type Millis, showDuration, someOf } from '@halley/model'
import { describeWait } from '@halley/request-path'
import { DebouncedCondition } from './condition.ts'
import { copiesText } from './copies.ts'
import { adviceOnDown, countUp, quorumShortage, remedyOf } from './diagnosis.ts'
import type { Snapshot } from './snapshot.ts'

export { quorumShortageWithoutOne } from './diagnosis.ts'

/** One line in the log of a node. */
export interface LogEvent {
  /** Milliseconds since the epoch. */
  readonly at: Millis
  readonly level: 'info' | 'warn' | 'error'
  /** The kind of event, such as `node-down`. */
  readonly event: string
  readonly message: string
  /** Why it happened, if that is known. */
  readonly cause?: string
  /** What the operator can do. Default: nothing. */
  readonly remedy?: string
  /** The names and numbers in the message, for programs. */
  readonly details?: Readonly<Record<string, unknown>>
}

/** A log event before it gets its timestamp. */
export type UntimedEvent = Omit<LogEvent, 'at'>

/** A node that is back within this time is not reported as down. */
const DOWN_MS = 2_000
/** Other nodes of a new network may take this long to start. */
const STARTUP_MS = 10_000
/** A condition is over when it has not held for this long. */
const CLEAR_MS = 5_000

/** Anti-entropy always moves a few copies, those of writes in flight. It takes this many to report a repair. */
const REPAIR_THRESHOLD = 10

/** The share of the storage limit from which the node warns. */
const NEARLY_FULL = 0.9

/** The maximum number of peers that are remembered. */
const PEERS = 4_096

const MISSED_QUORUMS = ['readQuorumsUnmet', 'writeQuorumsUnmet', 'replicasAbsent'] as const

const TOO_FEW_NODES = {
  message: 'requests fail, because too few nodes answer in time',
  remedy:
    'See which nodes are down or slow: "halley peers", "halley status". If all are up, look for a busy CPU or a full link'
}

/** One instance with long calls is enough for a timeout, while all nodes are well. */
const TOO_SLOW = {
  message: 'requests fail, because an object is too busy, or its nodes do not answer in time',
  remedy:
    'The warnings about single requests name their keys; "halley status" shows whether nodes are down or slow'
}

const FAILED_REQUESTS = [...MISSED_QUORUMS, 'requestsTimedOut', 'orderedRefusals'] as const
const MOVED_COPIES = ['transfers', 'hintsDelivered', 'hintsRehomed'] as const

/** The fault counters that no other event covers. */
const OTHER_FAULT_COUNTERS = (Object.keys(COUNTERS) as CounterName[]).filter(
  (name) => TROUBLE.has(name) && name !== 'storesRefused' && !FAILED_REQUESTS.some((one) => one === name)
)

/** The log messages for a condition. */
interface Messages {
  /** The condition is a counter that grows. It does not grow at each check, so its warning stays for CLEAR_MS. */
  readonly isCounted?: boolean
  readonly begins: () => UntimedEvent
  /** Logged as information. @param lasted such as `40 s` */
  readonly ends: (lasted: string) => Omit<UntimedEvent, 'level'>
}

export class EventMonitor {
  readonly #log: (event: UntimedEvent) => void
  readonly #peers = new Map<string, DebouncedCondition>()
  /** The peers that were reported as down, and are still missed. */
  readonly #down = new Set<string>()
  /** The peers of the last check, if none of them was down or had yet to be reported as back. Checking them again would find nothing. */
  #settledPeers: Snapshot['peers'] | undefined
  readonly #conditions = new Map<string, DebouncedCondition>()
  /** The warnings that hold now, by the names of their conditions. */
  readonly #warnings = new Map<string, string>()
  /** The counters at the last check, and their values when each condition began. Undefined before the first check. */
  #counters: Snapshot['counters'] | undefined
  readonly #countersAtBegin = new Map<string, Snapshot['counters']>()

  constructor(log: (event: UntimedEvent) => void) {
    this.#log = log
  }

  /** A sentence for each condition that holds. Only the log waits before it reports the end of one that comes and goes. */
  get warnings(): ReadonlyMap<string, string> {
    const down = [...this.#down]
    return new Map([
      ...(down.length === 0 ? [] : [['nodes', `${nodesAre(down)} down`] as const]),
      ...this.#warnings
    ])
  }

  /** Whether a node is down, or a condition has yet to end. A later check may then have something to log, even if nothing changes. */
  get isAlert(): boolean {
    return this.#settledPeers === undefined || this.#conditions.values().some(({ isOpen }) => isOpen)
  }

  check(snapshot: Snapshot, now: Millis): void {
    this.#checkPeers(snapshot, now)
    this.#checkIpVersions(snapshot, now)
    this.#checkDisk(snapshot, now)
    this.#checkStorage(snapshot, now)
    this.#checkQuorums(snapshot, now)
    this.#checkHomes(snapshot, now)
    this.#checkGroups(snapshot, now)
    this.#checkClock(snapshot, now)
    this.#checkCopies(snapshot, now)
    for (const name of OTHER_FAULT_COUNTERS)
      if (name in snapshot.counters) this.#checkCounter(name, snapshot, now)
    this.#counters = snapshot.counters
  }

  #checkPeers(snapshot: Snapshot, now: Millis): void {
    const { peers, isRing } = snapshot
    if (peers === this.#settledPeers) return
    const joined: string[] = []
    const down: string[] = []
    const back: string[] = []
    let awayMs = 0
    let isSettled = true
    for (const { id, up } of peers) {
      let condition = this.#peers.get(id)
      if (condition === undefined) {
        // Outside a ring, a node that this one has never been connected to is not reported as down.
        if (!isRing && up !== true) continue
        condition = new DebouncedCondition(DOWN_MS, 0)
        this.#peers.set(id, condition)
        joined.push(id)
      }
      const change = condition.check(up === undefined ? undefined : !up, now)
      if (up === false || condition.isReported) isSettled = false
      if (up === true) this.#down.delete(id)
      else if (up === false && condition.isReported) this.#down.add(id)
      if (change === 'begins') down.push(id)
      if (change !== 'ends') continue
      back.push(id)
      awayMs = Math.max(awayMs, condition.lastedMs)
    }
    const known = new Set(peers.map(({ id }) => id))
    const departed = isRing ? [...this.#peers.keys()].filter((id) => !known.has(id)) : []
    // Forget the members that have left, and the oldest peers beyond the limit.
    for (const id of [...departed, ...[...this.#peers.keys()].slice(0, -PEERS)]) this.#peers.delete(id)

    const up = countUp(snapshot)
    // A node that the overlay has forgotten is missed only while no other can take its copies.
    if (isRing || up >= snapshot.quorum.n)
      for (const id of this.#down.difference(known)) this.#down.delete(id)
    this.#settledPeers = isSettled && this.#down.size === 0 ? peers : undefined
    const log = (event: string, ids: readonly string[], what: string, rest?: Partial<UntimedEvent>): void => {
      if (ids.length === 0) return
      const message = `${nodesAre(ids)} ${what}; ${up} ${up === 1 ? 'node is' : 'nodes are'} up`
      this.#log({ level: 'info', event, message, details: { nodes: ids, up }, ...rest })
    }
    // Nodes that are present at the first check are not reported as new.
    if (this.#counters !== undefined) log('node-joined', joined, isRing ? 'new in the ring' : 'connected')
    log('node-left', departed, 'out of the ring for good')
    const isConnected = peers.some(({ id, connected }) => connected && down.includes(id))
    log('node-down', down, 'down', {
      level: 'warn',
      cause: isConnected ? 'no answer' : 'the connection is gone',
      remedy: adviceOnDown(snapshot, down.length === 1 ? 'it' : 'them')
    })
    log('node-up', back, `back after ${showDuration(awayMs)}`)
  }

  #checkIpVersions({ cutOffFrom }: Snapshot, now: Millis): void {
    this.#track('cut off', cutOffFrom !== undefined, DOWN_MS, now, {
      begins: () => ({
        level: 'warn',
        event: 'ip-version-unreachable',
        message: `this node cannot reach nodes that have only ${cutOffFrom}: no node with both IPv4 and IPv6 relays for it`,
        remedy: 'Let a node listen on both, and join through it. If there is one, raise its --relay',
        details: { cutOffFrom }
      }),
      ends: () => ({
        event: 'ip-version-reachable',
        message: 'dials no longer fail for lack of a relay between IPv4 and IPv6'
      })
    })
  }

  #checkDisk({ disk }: Snapshot, now: Millis): void {
    this.#track('disk', disk !== undefined, 0, now, {
      begins: () => ({
        level: 'error',
        event: 'disk-refuses',
        message: 'the disk refuses writes',
        cause: disk?.message ?? '',
        remedy:
          disk?.code === 'DISK_FULL'
            ? 'Make room: the node then writes again by itself'
            : 'Check the disk: the node then writes again by itself. If it does not, restart it',
        details: { code: disk?.code }
      }),
      ends: (lasted) => ({ event: 'disk-writes', message: `the disk takes writes again, after ${lasted}` })
    })
  }

  #checkStorage({ storageUsed = 0 }: Snapshot, now: Millis): void {
    this.#track('storage', storageUsed > NEARLY_FULL, 0, now, {
      begins: () => ({
        level: 'warn',
        event: 'storage-nearly-full',
        message: `objects take ${Math.floor(100 * storageUsed)} % of the allowed storage`,
        remedy: 'Delete objects or rows, or raise --storage',
        details: { storageUsed }
      }),
      ends: () => ({ event: 'storage-free', message: 'the storage has room again' })
    })
  }

  #checkGroups({ leaderless = 0, unavailable = 0, isExposed = false }: Snapshot, now: Millis): void {
    const groups = Math.max(leaderless, unavailable)
    this.#track('groups', groups > 0, STARTUP_MS, now, {
      begins: () => ({
        level: 'error',
        event: 'groups-leaderless',
        message: 'this node hears no leader in some groups of ordered objects',
        remedy:
          '"halley health" names the members that are down. Start them: the groups then continue by themselves',
        details: { groups }
      }),
      ends: (lasted) => ({ event: 'groups-led', message: `all groups have leaders again, after ${lasted}` })
    })
    this.#track('exposed', isExposed, 0, now, {
      begins: () => ({
        level: 'warn',
        event: 'groups-exposed',
        message:
          'this node requires no secret, so any node that reaches it can join the groups of ordered objects and break their order',
        remedy: 'Start all nodes with --secret-file'
      }),
      ends: () => ({
        event: 'groups-closed',
        message: 'this node is no longer reachable from other machines'
      })
    })
  }

  #checkQuorums(snapshot: Snapshot, now: Millis): void {
    const missing = quorumShortage(snapshot)
    this.#track('alone', missing !== undefined, STARTUP_MS, now, {
      begins: () => ({
        level: 'error',
        event: 'quorums-lost',
        message: missing ?? '',
        remedy: 'Start the others, or check the network between them'
      }),
      ends: (lasted) => ({
        event: 'quorums-back',
        message: `enough nodes for reads and writes are up again, after ${lasted}`
      })
    })
    const failed = this.#growth(FAILED_REQUESTS, snapshot)
    const lacksNodes = missing !== undefined || this.#growth(MISSED_QUORUMS, snapshot) > 0
    // Without a quorum, a pause in the failures means only that no client has asked.
    const isStillFailing = missing !== undefined && this.#conditions.get('unserved')?.isReported === true
    this.#track('unserved', failed > 0 || isStillFailing, 0, now, {
      isCounted: true,
      begins: () => ({
        level: 'error',
        event: 'requests-fail',
        ...(lacksNodes ? TOO_FEW_NODES : TOO_SLOW),
        details: { failed }
      }),
      ends: (lasted) => {
        const all = this.#growth(FAILED_REQUESTS, snapshot, this.#countersAtBegin.get('unserved'))
        const message = `no more requests fail; ${all} failed in ${lasted}`
        return { event: 'requests-served', message, details: { failed: all } }
      }
    })
  }

  #checkHomes(snapshot: Snapshot, now: Millis): void {
    this.#track('homes', snapshot.missingHomes !== undefined, STARTUP_MS, now, {
      begins: () => ({
        level: 'error',
        event: 'keys-refused',
        message: refusedKeys(snapshot) ?? '',
        remedy:
          'Start these nodes. Recover only if they are gone for good, because anybody can then take their keys',
        details: { ...snapshot.missingHomes }
      }),
      ends: (lasted) => ({ event: 'keys-served', message: `no keys are refused any more, after ${lasted}` })
    })
  }

  #checkClock({ clockAheadMs }: Snapshot, now: Millis): void {
    const side = clockAheadMs > 0 ? 'ahead of' : 'behind'
    this.#track('clock', clockAheadMs !== 0, 0, now, {
      begins: () => ({
        level: 'warn',
        event: 'clock-off',
        message: `the clock of this machine is ${showDuration(Math.abs(clockAheadMs))} ${side} those of most nodes`,
        remedy: 'Set it. Until then, other nodes handle lifetimes and timers',
        details: { clockAheadMs }
      }),
      ends: () => ({
        event: 'clock-right',
        message: 'the clock of this machine agrees with those of most nodes again'
      })
    })
  }

  #checkCopies(snapshot: Snapshot, now: Millis): void {
    const { copies } = snapshot
    this.#track('copies', copies !== undefined && copies.short.length > 0, STARTUP_MS, now, {
      begins: () => ({
        level: 'warn',
        event: 'copies-missing',
        message: copies === undefined ? '' : copiesText(copies),
        remedy: `${remedyOf(snapshot)}. Stop no other node until "halley health --before-stop" agrees`,
        details: { ...copies }
      }),
      ends: (lasted) => ({
        event: 'copies-complete',
        message: `all objects have their copies again, after ${lasted}`
      })
    })
    this.#track('leaving', snapshot.isLeaving, 0, now, {
      begins: () => ({
        level: 'info',
        event: 'leaving',
        message: 'this node leaves the ring, and moves its copies to other nodes'
      }),
      ends: () => ({ event: 'rejoined', message: 'this node is in the ring again' })
    })
    this.#track('repair', this.#growth(MOVED_COPIES, snapshot) >= REPAIR_THRESHOLD, 0, now, {
      begins: () => ({
        level: 'info',
        event: 'repair-begins',
        message: 'copies are repaired: some nodes lack what others have'
      }),
      ends: (lasted) => {
        const copies = this.#growth(MOVED_COPIES, snapshot, this.#countersAtBegin.get('repair'))
        const message = `${copies} copies were repaired in ${lasted}`
        return { event: 'repair-ends', message, details: { copies } }
      }
    })
  }

  /** A counter's help text says what it counts, and then what to do. */
  #checkCounter(name: CounterName, snapshot: Snapshot, now: Millis): void {
    const isGrowing = this.#growth([name], snapshot) > 0
    if (!isGrowing && !this.#conditions.has(name)) return
    const [what = '', ...remedy] = COUNTERS[name].split('. ')
    this.#track(name, isGrowing, 0, now, {
      isCounted: true,
      begins: () => ({
        level: 'warn',
        event: 'trouble',
        message: `${name} grows: ${what}`,
        ...(remedy.length > 0 && { remedy: remedy.join('. ') }),
        details: { counter: name }
      }),
      ends: (lasted) => {
        const count = this.#growth([name], snapshot, this.#countersAtBegin.get(name))
        const message = `${name} has stopped growing: it counted ${count} in ${lasted}`
        return { event: 'trouble-over', message, details: { counter: name, count } }
      }
    })
  }

  /** By how much the counters have grown since the last check, or since `before`. */
  #growth(names: readonly string[], { counters }: Snapshot, before = this.#counters): number {
    let growth = 0
    for (const name of names) growth += (counters[name] ?? 0) - (before?.[name] ?? 0)
    return growth
  }

  /** Logs when a condition begins, which is when it has held for `afterMs`, and when it is over. Meanwhile its message is among the warnings. */
  #track(name: string, holds: boolean, afterMs: Millis, now: Millis, messages: Messages): void {
    const { begins, ends, isCounted } = messages
    let condition = this.#conditions.get(name)
    if (condition === undefined) {
      if (!holds) return
      condition = new DebouncedCondition(afterMs, CLEAR_MS)
      this.#conditions.set(name, condition)
    }
    const change = condition.check(holds, now)
    if (change === 'ends') this.#log({ level: 'info', ...ends(showDuration(condition.lastedMs)) })
    if (!holds && !(isCounted && condition.hasHeldWithin(CLEAR_MS, now))) this.#warnings.delete(name)
    if (!holds || !condition.isReported) return
    const entry = begins()
    // The numbers in the message may have changed.
    if (entry.level !== 'info') this.#warnings.set(name, entry.message)
    if (change !== 'begins') return
    this.#countersAtBegin.set(name, this.#counters ?? {})
    this.#log(entry)
  }
}

/** A message if this node refuses keys whose homes are missing. */
export function refusedKeys({ missingHomes, wall = wallMs() }: Snapshot): string | undefined {
  if (missingHomes === undefined) return undefined
  const until = new Date(missingHomes.until).toJSON()
  return `some keys are refused until ${until}, because their only copies may be at ${describeWait(missingHomes, wall)}`
}

/** `12D3KooWA is`, `12D3KooWA, 12D3KooWB are`, `12D3KooWA, 12D3KooWB, 12D3KooWC and 14 more are` */
function nodesAre(ids: readonly string[]): string {
  return `${someOf(ids)} ${ids.length === 1 ? 'is' : 'are'}`
}

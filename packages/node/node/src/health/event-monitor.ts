// Writes the node's event log: which nodes are down or back, whether the disk accepts writes,
// whether requests reach their quorums, which nodes join and leave, and when copies are repaired.
// At each check, health.ts passes it a snapshot of the node, and it logs what has changed. A
// lasting condition is logged when it begins and when it is over, and in between only if it spreads
// to another node (condition.ts).

import { defined, type Millis } from '@halley/basics'
import { showDuration } from '@halley/model'
import { DebouncedCondition } from './condition.ts'
import { COUNTERS, type CounterName } from './counters.ts'
import { adviceOnDisks, adviceOnDown, countUp, nodesAre, quorumShortage } from './diagnosis.ts'
import type { Finding } from './findings.ts'
import {
  DOWN_MS,
  LASTING_PROBLEMS,
  type LastingProblem,
  type LoggedFinding
} from './lasting-problems.ts'
import type { Snapshot } from './snapshot.ts'
import { TROUBLE } from './trouble.ts'

export { quorumShortageWithoutOne } from './diagnosis.ts'

/** One line in the log of a node. */
export interface LogEvent {
  /** Milliseconds since the epoch. */
  readonly at: Millis
  /** How serious the event is. */
  readonly level: 'info' | 'warn' | 'error'
  /** The kind of event, such as `node-down`. */
  readonly event: string
  /** What has happened, in words. */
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

/** A condition is over when it has not held for this long. */
const CLEAR_MS = 5_000

/**
 * Anti-entropy always moves a few copies, those of writes in flight. It takes this many to report a
 * repair.
 */
const REPAIR_THRESHOLD = 10

/** The maximum number of peers that are remembered. */
const PEERS = 4_096

const MISSED_QUORUMS = ['readQuorumsUnmet', 'writeQuorumsUnmet', 'replicasAbsent'] as const

const TOO_FEW_NODES = {
  message: 'requests fail, because too few nodes answer in time',
  remedy:
    'See which nodes are down or slow: "halley peers", "halley status". If all are up, look for a busy CPU or a full link'
}

/**
 * For failures without a missed quorum. All nodes may be well then: one instance with long calls is
 * enough for a timeout.
 */
const TOO_SLOW = {
  message: 'requests fail, because an object is too busy, or its nodes do not answer in time',
  remedy:
    'The warnings about single requests name their keys; "halley status" shows whether nodes are down or slow'
}

const OWN_PAUSE =
  'This node itself was paused. Look for swapping, a suspended machine, or code that blocks its event loop'

/** Requests that were in flight during a pause fail within this time of its end. */
const AFTER_PAUSE_MS = 3_000

const FAILED_REQUESTS = [...MISSED_QUORUMS, 'requestsTimedOut', 'orderedRefusals'] as const
const MOVED_COPIES = ['transfers', 'hintsDelivered', 'hintsRehomed'] as const

/** The fault counters that no other event covers. */
const OTHER_FAULT_COUNTERS = (Object.keys(COUNTERS) as CounterName[]).filter(
  (name) =>
    TROUBLE.has(name) && name !== 'storesRefused' && !FAILED_REQUESTS.some((one) => one === name)
)

const REPAIR: LoggedFinding = {
  kind: 'repair-begins',
  level: 'info',
  message: 'copies are repaired: some nodes lack what others have',
  remedy: 'Wait'
}

interface Tracking extends Omit<LastingProblem, 'find' | 'isInDoubt'> {
  /**
   * The condition is that a counter grows. A counter need not grow between every two checks, so the
   * warning stays for CLEAR_MS after its last growth.
   */
  readonly isCounted?: boolean
}

export class EventMonitor {
  readonly #log: (event: UntimedEvent) => void
  /** For each peer, the condition that it is down. */
  readonly #peers = new Map<string, DebouncedCondition>()
  /** The peers that were reported as down, and have neither returned nor been replaced. */
  readonly #down = new Set<string>()
  /**
   * The peers of the last check, if none of them was down or had yet to be reported as back.
   * Checking them again would find nothing.
   */
  #settledPeers: Snapshot['peers'] | undefined
  readonly #conditions = new Map<string, DebouncedCondition>()
  /** The warnings that hold now, by the names of their conditions. */
  readonly #warnings = new Map<string, Finding>()
  /**
   * The counters at the last check, and their values when each condition began. Undefined before
   * the first check.
   */
  #counters: Snapshot['counters'] | undefined
  readonly #countersAtBegin = new Map<string, Snapshot['counters']>()
  /**
   * For each condition that is logged per node, the nodes that the log has named since it began.
   */
  readonly #named = new Map<string, readonly string[]>()

  constructor(log: (event: UntimedEvent) => void) {
    this.#log = log
  }

  /**
   * A sentence for each condition that holds, by its name. A warning ends with its condition,
   * although the log waits before it reports that end.
   */
  get warnings(): ReadonlyMap<string, string> {
    const down = [...this.#down]
    return new Map([
      ...(down.length === 0 ? [] : [['nodes', `${nodesAre(down)} down`] as const]),
      ...this.#warnings.entries().map(([name, { message }]) => [name, message] as const)
    ])
  }

  get down(): ReadonlySet<string> {
    return this.#down
  }

  /** The problems of counters that have grown lately, which a single snapshot cannot show. */
  get growing(): Finding[] {
    return [...this.#warnings].flatMap(([name, found]) =>
      name in LASTING_PROBLEMS ? [] : { ...found, warning: found.message }
    )
  }

  /**
   * Whether a node is down, or a condition has yet to end. A later check may then have something to
   * log, even if nothing changes.
   */
  get isAlert(): boolean {
    return (
      this.#settledPeers === undefined || this.#conditions.values().some(({ isOpen }) => isOpen)
    )
  }

  check(snapshot: Snapshot, now: Millis): void {
    this.#checkPeers(snapshot, now)
    for (const [name, problem] of Object.entries(LASTING_PROBLEMS)) {
      const found = problem.find(snapshot)
      const mayLast = this.#conditions.get(name)?.isReported && problem.isInDoubt?.(snapshot)
      // If the snapshot cannot show that a reported problem is over, its warning goes, but the log
      // does not report its end yet.
      if (found === undefined && mayLast) this.#warnings.delete(name)
      else this.#track(name, found, now, problem)
    }
    this.#checkRequests(snapshot, now)
    this.#checkRepair(snapshot, now)
    for (const name of OTHER_FAULT_COUNTERS)
      if (name in snapshot.counters) this.#checkCounter(name, snapshot, now)
    this.#counters = snapshot.counters
  }

  /** Logs the peers that have joined, left, gone down or come back. */
  #checkPeers(snapshot: Snapshot, now: Millis): void {
    const { peers, isRing } = snapshot
    if (peers === this.#settledPeers) return
    const { joined, down, back, awayMs, isSettled } = this.#trackPeers(snapshot, now)
    const known = new Set(peers.map(({ id }) => id))
    const departed = isRing ? [...this.#peers.keys()].filter((id) => !known.has(id)) : []
    // Forget the members that have left, and the oldest peers beyond the limit.
    for (const id of [...departed, ...[...this.#peers.keys()].slice(0, -PEERS)])
      this.#peers.delete(id)

    const up = countUp(snapshot)
    // A node that is no longer among the peers stops counting as down, in a ring at once, and in
    // the overlay when N nodes are up, which can take its copies.
    if (isRing || up >= snapshot.quorum.n)
      for (const id of this.#down.difference(known)) this.#down.delete(id)
    this.#settledPeers = isSettled && this.#down.size === 0 ? peers : undefined
    const log = (
      event: string,
      ids: readonly string[],
      what: string,
      rest?: Partial<UntimedEvent>
    ): void => {
      if (ids.length === 0) return
      const message = `${nodesAre(ids)} ${what}; ${up} ${up === 1 ? 'node is' : 'nodes are'} up`
      this.#log({ level: 'info', event, message, details: { nodes: ids, up }, ...rest })
    }
    // Nodes that are present at the first check are not reported as new.
    if (this.#counters !== undefined)
      log('node-joined', joined, isRing ? 'new in the ring' : 'connected')
    log('node-left', departed, 'out of the ring for good')
    const isConnected = peers.some(({ id, connected }) => connected && down.includes(id))
    log('node-down', down, 'down', {
      level: 'warn',
      cause: isConnected ? 'no answer' : 'the connection is gone',
      remedy: adviceOnDown(snapshot, down.length === 1 ? 'it' : 'them')
    })
    log('node-up', back, `back after ${showDuration(awayMs)}`)
  }

  /**
   * Updates the condition of each peer, and `#down`. Returns the changes since the last check.
   * `awayMs` is the longest absence among the peers that are back. `isSettled` says that no peer is
   * down, or still reported as down.
   */
  #trackPeers({ peers, isRing }: Snapshot, now: Millis) {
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
      // The condition is "this peer is down". `up` is undefined while that is unknown.
      const change = condition.check(up === undefined ? undefined : !up, now)
      if (up === false || condition.isReported) isSettled = false
      if (up === true) this.#down.delete(id)
      else if (up === false && condition.isReported) this.#down.add(id)
      if (change === 'begins') down.push(id)
      if (change === 'ends') {
        back.push(id)
        awayMs = Math.max(awayMs, condition.lastedMs)
      }
    }
    return { joined, down, back, awayMs, isSettled }
  }

  /** Tracks the condition that requests fail, from the counters of failed ones. */
  #checkRequests(snapshot: Snapshot, now: Millis): void {
    const missing = quorumShortage(snapshot)
    const failed = this.#growth(FAILED_REQUESTS, snapshot)
    const lacksNodes = missing !== undefined || this.#growth(MISSED_QUORUMS, snapshot) > 0
    // Without a quorum, a pause in the failures means only that no client has asked.
    const isStillFailing =
      missing !== undefined && this.#conditions.get('unserved')?.isReported === true
    const { sincePauseMs = Number.POSITIVE_INFINITY } = snapshot
    const isOwnFault = missing === undefined && sincePauseMs < AFTER_PAUSE_MS
    const found: LoggedFinding = {
      kind: 'requests-fail',
      level: 'error',
      nodes: [],
      ...(lacksNodes ? TOO_FEW_NODES : TOO_SLOW),
      ...(isOwnFault && { remedy: OWN_PAUSE }),
      ...defined({ remedy: adviceOnDisks(snapshot) }),
      details: { failed },
      repeats: ['quorums-lost', 'quorums-unmet', 'groups-lost']
    }
    this.#track('unserved', failed > 0 || isStillFailing ? found : undefined, now, {
      isCounted: true,
      ends: (lasted) => {
        const all = this.#growth(FAILED_REQUESTS, snapshot, this.#countersAtBegin.get('unserved'))
        const message = `no more requests fail; ${all} failed in ${lasted}`
        return { event: 'requests-served', message, details: { failed: all } }
      }
    })
  }

  /** Tracks the condition that many copies are being repaired. */
  #checkRepair(snapshot: Snapshot, now: Millis): void {
    const isRepairing = this.#growth(MOVED_COPIES, snapshot) >= REPAIR_THRESHOLD
    this.#track('repair', isRepairing ? REPAIR : undefined, now, {
      ends: (lasted) => {
        const copies = this.#growth(MOVED_COPIES, snapshot, this.#countersAtBegin.get('repair'))
        const message = `${copies} copies were repaired in ${lasted}`
        return { event: 'repair-ends', message, details: { copies } }
      }
    })
  }

  /**
   * Tracks the condition that a fault counter grows. The words come from its help text, whose first
   * sentence says what it counts, and the rest what to do.
   */
  #checkCounter(name: CounterName, snapshot: Snapshot, now: Millis): void {
    const isGrowing = this.#growth([name], snapshot) > 0
    if (!isGrowing && !this.#conditions.has(name)) return
    const [what = '', ...remedy] = COUNTERS[name].split('. ')
    const found: LoggedFinding = {
      kind: 'trouble',
      message: `${name} grows: ${what}`,
      remedy: remedy.join('. ') || `Watch ${name} in "halley status"`,
      details: { counter: name },
      repeats: name === 'busyClients' ? ['overloaded'] : []
    }
    this.#track(name, isGrowing ? found : undefined, now, {
      isCounted: true,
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

  /**
   * Logs when a condition begins, which is when it has held for `afterMs`, and when it is over.
   * Meanwhile its message is among the warnings.
   */
  #track(name: string, found: LoggedFinding | undefined, now: Millis, tracking: Tracking): void {
    const { afterMs = 0, ends, isCounted, isPerNode } = tracking
    const holds = found !== undefined
    let condition = this.#conditions.get(name)
    if (condition === undefined) {
      if (!holds) return
      condition = new DebouncedCondition(afterMs, CLEAR_MS)
      this.#conditions.set(name, condition)
    }
    const change = condition.check(holds, now)
    if (change === 'ends') this.#log({ level: 'info', ...ends(showDuration(condition.lastedMs)) })
    if (!holds) {
      // A counter does not grow at every check, so its warning outlasts the last growth.
      const lingers = isCounted && condition.hasHeldWithin(CLEAR_MS, now)
      if (!lingers) this.#warnings.delete(name)
      return
    }
    if (!condition.isReported) return
    const { kind, level = 'warn', message, cause, details } = found
    // The numbers in the message may have changed.
    if (level !== 'info') this.#warnings.set(name, found)
    if (change === 'begins') {
      this.#countersAtBegin.set(name, this.#counters ?? {})
      this.#named.delete(name)
    }
    const hasSpread = isPerNode && this.#noteNodes(name, found)
    if (change !== 'begins' && !hasSpread) return
    const remedy = level === 'info' ? undefined : found.remedy
    this.#log({ level, event: kind, message, ...defined({ cause, remedy, details }) })
  }

  /** Returns whether the log has yet to name one of the finding's nodes. */
  #noteNodes(name: string, { nodes = [] }: LoggedFinding): boolean {
    const named = new Set(this.#named.get(name))
    const added = nodes.filter((node) => !named.has(node))
    this.#named.set(name, [...named, ...added].slice(-PEERS))
    return added.length > 0
  }
}

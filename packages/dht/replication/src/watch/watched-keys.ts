// For the keys that this node's clients watch: subscribes to each key's replicas (its homes), and
// tracks which versions they report. subscribers.ts is the other end.
//
//   follow ──► every home is asked to report its versions, and each change
//          ──► asked again every RENEW_MS ──► … ──► unfollow
//
// A write is noticed at once, because a home sends a notice. The renewal is also the version check:
// its answer says what the home has. So if a notice is lost, or a coordinator crashes before it
// sends one, the change is noticed by the next renewal.
//
// The node that coordinated a change sends its copy along. If it covers every version that the
// homes report, watchers get it without a quorum read.
//
// If a home is down, the next node of the preference list is asked, because writes go there
// meanwhile.
//
// With many keys, routine renewals are rare. So whatever may have cost a subscription or a notice
// makes the affected keys due: a restart, a broken channel, a pause, or a renewal that has failed.
// Due keys wait in a queue, which moves as fast as the homes answer.
import { type Cancel, type Deadline, Deadlines, type Millis } from '@halley/basics'
import {
  type CopySummary,
  descends,
  EMPTY_VECTOR,
  join,
  type Key,
  type Message,
  type NodeId,
  type ObjectRecord,
  ownQuorum
} from '@halley/model'
import type { Parts } from '../parts.ts'
import type { PreferenceList } from '../preference-lists.ts'
import { isNewer, isSameSummary, type SeenVersions, summarize } from './copy-summary.ts'

interface WatchedKey {
  readonly key: Key
  /** The nodes responsible for the key when it was renewed last. */
  list: PreferenceList
  /** The latest report of each node that was asked. */
  reports: Map<NodeId, CopySummary | undefined>
  /** The latest copy that came with a notice, until the next renewal. */
  copy: ObjectRecord | undefined
  /** When it is renewed next. */
  renewAt: Millis
  cancel: Cancel
}

/** Each key is renewed this often. Its subscriptions last three times as long. */
const RENEW_MS = 5_000

/**
 * The minimum average time between two routine renewals. With many keys, each is therefore renewed
 * less often than RENEW_MS.
 */
const RENEWAL_SPACING_MS = 10

/** Renewals in flight. With a round trip of 100 ms, 10,000 keys take 4 s. */
const MAX_RENEWALS = 256

/**
 * A node that connects causes several changes in a row. One renewal follows them after this time.
 */
const GATHER_MS = 10

/** How soon a home whose clock is behind is asked again whether a version has expired. */
const EXPIRY_RETRY_MS = 1_000

export class WatchedKeys {
  readonly #init: Parts
  readonly #keys = new Map<Key, WatchedKey>()
  readonly #deadlines = new Deadlines<WatchedKey>()
  /** The keys that wait for their renewal, in order. */
  readonly #due = new Set<WatchedKey>()
  #renewals = 0
  #isStarting = false

  constructor(init: Parts) {
    this.#init = init
  }

  follow(key: Key): void {
    const watched = {
      key,
      list: [],
      reports: new Map(),
      copy: undefined,
      renewAt: 0,
      cancel: () => {}
    }
    this.#keys.set(key, watched)
    this.#renewSoon([watched])
  }

  unfollow(key: Key): void {
    const watched = this.#keys.get(key)
    if (watched === undefined) return
    watched.cancel()
    this.#due.delete(watched)
    this.#keys.delete(key)
  }

  /**
   * Whether the homes report a change that a watcher has not seen (`seen`). `settled`: enough of
   * them have it that a read must find it.
   *
   * It also counts as a change if no home has all that the watcher has seen: the object was lost,
   * or deleted and then purged.
   */
  changeSince(key: Key, seen: SeenVersions): 'none' | 'unsettled' | 'settled' {
    const reports = [...(this.#keys.get(key)?.reports.values() ?? [])]
    const newer = reports.filter(
      (summary) => summary !== undefined && isNewer(summary, seen)
    ).length
    if (newer === 0) {
      const isLost = reports.every((summary) => summary && !descends(summary.context, seen.context))
      return isLost && reports.length > 0 ? 'unsettled' : 'none'
    }
    const isSettled = newer >= Math.min(this.#init.options.quorum.w, reports.length)
    return isSettled || this.copyOf(key) !== undefined ? 'settled' : 'unsettled'
  }

  /**
   * The object as a quorum would answer now: a copy that has all that the homes have, if enough of
   * them have reported.
   */
  copyOf(key: Key): ObjectRecord | undefined {
    const { quorum, strict } = this.#init.options
    const { copy, reports } = this.#keys.get(key) ?? {}
    // Some of the nodes that reported may be unreachable by now. A strict read must not count them.
    if (copy === undefined || reports === undefined || strict) return undefined
    const summary = [...reports.values()].filter((one) => one !== undefined)
    const coversAll = summary.every(({ context }) => descends(copy.context, context))
    return coversAll && summary.length >= (ownQuorum(copy) ?? quorum).r ? copy : undefined
  }

  /** The union of the homes' reports for the key. */
  knownOf(key: Key): SeenVersions {
    const reports = [...(this.#keys.get(key)?.reports.values() ?? [])].filter(
      (summary) => summary !== undefined
    )
    const context = reports.reduce((all, summary) => join(all, summary.context), EMPTY_VECTOR)
    return reports.length === 0
      ? { context }
      : { context, versions: Math.max(...reports.map((one) => one.versions)) }
  }

  /** A home reports its versions. */
  onReport(
    from: NodeId,
    { key, context, versions, expiresAt, record }: Message & { type: 'present' }
  ): void {
    const summary = { context, versions, ...(expiresAt === undefined ? {} : { expiresAt }) }
    this.#recordReport(from, key, summary, record)
  }

  /** This node's own copy has changed. */
  changed(key: Key, record: ObjectRecord, isOwn: boolean): void {
    if (!this.#keys.has(key)) return
    this.#recordReport(
      this.#init.self,
      key,
      summarize(record, this.#init.wall()),
      isOwn ? record : undefined
    )
  }

  /**
   * Renews the subscriptions at a node that went down (another takes its place) or came back (it
   * may have lost them).
   */
  livenessChanged(node: NodeId): void {
    const { n } = this.#init.options.quorum
    this.#renewAll(({ reports, list }) => reports.has(node) || list.slice(0, n).includes(node))
  }

  /** The channel to a node broke, which may have lost notices. */
  lost(node: NodeId): void {
    for (const watched of this.#keys.values()) if (watched.reports.has(node)) this.#retry(watched)
  }

  /** This node was paused. Its homes may have taken it for dead, and ended its subscriptions. */
  paused(): void {
    for (const watched of this.#keys.values()) this.#retry(watched)
  }

  /** The placement of keys has changed. */
  moved(): void {
    this.#renewAll(() => true)
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    this.#renewSoon([...this.#deadlines.due(now)])
  }

  #renewAll(isAffected: (watched: WatchedKey) => boolean): void {
    const at = this.#init.now() + GATHER_MS
    for (const watched of this.#keys.values()) if (isAffected(watched)) this.#renewBy(watched, at)
  }

  #retry(watched: WatchedKey): void {
    if (this.#keys.get(watched.key) === watched) this.#renewBy(watched, this.#init.now() + RENEW_MS)
  }

  /** Brings the next renewal forward to `at`, but never postpones it. */
  #renewBy(watched: WatchedKey, at: Millis): void {
    if (watched.renewAt <= at) return
    watched.cancel()
    watched.renewAt = at
    watched.cancel = this.#deadlines.set(at, 'a watched key is checked', watched)
  }

  /** Queues these keys, and starts as many renewals as may be in flight. */
  #renewSoon(keys: readonly WatchedKey[]): void {
    for (const watched of keys) this.#due.add(watched)
    // A renewal may end at once, and must not start the next one recursively.
    if (this.#isStarting) return
    this.#isStarting = true
    try {
      for (const watched of this.#due) {
        if (this.#renewals >= MAX_RENEWALS) break
        this.#due.delete(watched)
        this.#renew(watched)
      }
    } finally {
      this.#isStarting = false
    }
  }

  #renew(watched: WatchedKey): void {
    const { now, preferences } = this.#init
    this.#renewals++
    watched.renewAt = Number.POSITIVE_INFINITY
    watched.copy = undefined
    this.#renewBy(watched, now() + this.#renewMs)
    preferences.find(watched.key, now(), (list) => this.#ask(watched, list))
  }

  #endRenewal(): void {
    this.#renewals--
    this.#renewSoon([])
  }

  get #renewMs(): Millis {
    return Math.max(RENEW_MS, RENEWAL_SPACING_MS * this.#keys.size)
  }

  #ask(watched: WatchedKey, list: PreferenceList): void {
    const { self, options, isDown } = this.#init
    const { key, reports } = watched
    if (this.#keys.get(key) !== watched) return this.#endRenewal()
    const nodes = list.filter((node) => node === self || !isDown(node)).slice(0, options.quorum.n)
    watched.list = list
    watched.reports = new Map(nodes.map((node) => [node, reports.get(node)]))
    let awaited = nodes.length
    if (awaited === 0) return this.#endRenewal()
    const done = (hasReported: boolean): void => {
      if (!hasReported) this.#retry(watched)
      if (--awaited === 0) this.#endRenewal()
    }
    for (const node of nodes) this.#askNode(node, key, done)
  }

  #askNode(node: NodeId, key: Key, done: (hasReported: boolean) => void): void {
    const { self, replica, rpcs, rpcDeadline, wall } = this.#init
    const onCopy = ({ record }: { readonly record: ObjectRecord }): void => {
      this.#recordReport(node, key, summarize(record, wall()))
      done(true)
    }
    if (node === self) return replica.read(key, { onCopy, refused: () => done(false) })
    const forMs = 3 * this.#renewMs
    // The answer also comes to `onReport`, like the notices.
    rpcs.query(node, rpcDeadline(), { type: 'watch', key, forMs }, (answer) =>
      done(answer?.type === 'present')
    )
  }

  #recordReport(from: NodeId, key: Key, summary: CopySummary, copy?: ObjectRecord): void {
    const watched = this.#keys.get(key)
    if (watched?.reports.has(from) !== true) return
    const before = watched.reports.get(from)
    watched.reports.set(from, summary)
    watched.copy = copy ?? watched.copy
    this.#awaitExpiry(watched, summary)
    if (before === undefined || !isSameSummary(before, summary))
      this.#init.emit({ type: 'news', key })
  }

  // A home sends no notice when a version expires. It is asked at that time.
  #awaitExpiry(watched: WatchedKey, { expiresAt }: CopySummary): void {
    if (expiresAt === undefined) return
    const { now, wall } = this.#init
    const leftMs = expiresAt - wall()
    this.#renewBy(watched, now() + (leftMs > 0 ? leftMs + 1 : EXPIRY_RETRY_MS))
  }
}

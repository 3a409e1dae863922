// Runs the health checks of a node, and builds its reports. Start reading this folder here.
//
//   halley health     GET /v1/health ──► `view`, which first counts copies and polls the groups
//   halley status     the getter `status`, from what the node knows without asking others
//   a load balancer   `readiness`
//   the log           `#check`, every 2 s while anything happens
//
// Each of them takes a `Snapshot` of the node (snapshot.ts). For a report, the files
// `*-problems.ts` and groups.ts turn the snapshot into a list of findings, and findings.ts derives
// the warnings and the other fields from that list. These parts keep state between checks:
//
//   #monitor         logs what has changed since the last snapshot, and knows which problems have
//                    lasted long enough for a warning (event-monitor.ts)
//   #groups          decides when to poll the status of all Raft groups, and keeps the result
//                    (groups-monitor.ts)
//   #countSchedule   decides when to count the missing copies (copies.ts)
//   disk, refusals   know whether this node's disk, or other nodes, refuse writes
//
// peer-faults.ts, refused-entries.ts and request-tracer.ts only write lines to the log. They take
// no part in the reports.

import { defined, type Millis } from '@halley/basics'
import type { LoadMeter } from '@halley/clock'
import { type Counters, HalleyError } from '@halley/local-client'
import type { Quorum } from '@halley/model'
import type { Network, PeerView } from '@halley/network'
import type { GroupView, Node } from '../cores/index.ts'
import type { AddressBook } from '../driver/disk/address-book.ts'
import type { OperatorRequests } from '../driver/operator-requests.ts'
import {
  copyFindings,
  nodeFindings,
  peerClockFindings,
  quorumFindings
} from './cluster-problems.ts'
import { type Copies, CountTimes, copiesText, isFullyReplicated } from './copies.ts'
import { downOf, type QuorumView, remedyOf } from './diagnosis.ts'
import type { DiskHealth } from './disk-health.ts'
import { EventMonitor, type LogEvent, type UntimedEvent } from './event-monitor.ts'
import { type Finding, problemsOf, sentencesOf } from './findings.ts'
import { groupFindings, judgeGroups, LOST_REMEDY } from './groups.ts'
import { GroupsMonitor } from './groups-monitor.ts'
import { type HealthClock, MACHINE_CLOCK } from './health-clock.ts'
import { lastingFindings } from './lasting-problems.ts'
import {
  isolationFinding,
  lossFindings,
  mismatchFindings,
  portFindings,
  SET_ASIDE,
  STOPPING,
  warningFindings
} from './part-problems.ts'
import { Refusals } from './refusals.ts'
import type { SeenPeer, Snapshot } from './snapshot.ts'
import { stuckNotices } from './stuck-objects.ts'
import type { BudgetsView, CopiesView, GroupsView, HealthView, Readiness, Status } from './views.ts'

const CHECK_MS = 2_000
/**
 * When nothing has happened for this long, the checks slow down from CHECK_MS to this interval.
 * They cannot stop, because counts of copies fall due without an event.
 */
const REST_MS = 20_000

/**
 * While a node serves requests that wait BUSY_MS for its CPU, it postpones the checks that ask
 * other nodes, by at most POSTPONED_MS.
 */
const BUSY_MS = 20
const POSTPONED_MS = 30_000

/**
 * A load balancer that has asked in the last minute will ask again, and needs several failed checks
 * before it takes the node out of rotation.
 */
const PROBED_WITHIN_MS = 60_000
const DRAIN_MS = 10_000

/**
 * The part of the network that the checks and the status read. It is all that a node of the test
 * network provides.
 */
export type ObservedNetwork = Omit<Network, 'send' | 'closest' | 'learn' | 'neighbours' | 'stop'>

export type ObservedDisk = Pick<
  DiskHealth,
  'refusal' | 'warnings' | 'space' | 'copiesWritten' | 'tryAgain'
>

/** The parts of the node that the checks read. They exist only once the node has started. */
interface MonitoredNode {
  readonly node: Node
  readonly network: ObservedNetwork
  /** Whether any node beyond this machine may join. */
  readonly isOpen: () => boolean
  /** Absent in the test network. */
  readonly lacksDescriptors?: () => boolean
  /** Absent in the test network. */
  readonly load?: LoadMeter
  readonly counters: Counters
  readonly quorum: Quorum
  readonly isStrict: boolean
  readonly copies: Copies
  /** Whether this node's disk has a version of the object. */
  readonly stores: (key: string) => boolean
  /** Whether its disk has records that no home has confirmed. */
  readonly hasSetAside?: () => boolean
  readonly addressBook: Pick<AddressBook, 'nodes'>
  /**
   * Registers a function to call whenever the node does more than an idle one would. If absent, the
   * checks never slow down.
   */
  readonly watch?: (onActivity: () => void) => void
  readonly requests: Pick<OperatorRequests, 'survey' | 'surveyInBackground'>
}

export class Health<Disk extends ObservedDisk = DiskHealth> {
  readonly disk: Disk
  readonly clock: HealthClock
  readonly refusals: Refusals
  /** Adds a line to the log. */
  readonly log: (event: UntimedEvent) => void
  /** The identity provider, whose problem with its keys is a warning. */
  provider: { readonly problem: string | undefined } | undefined
  /** The classes, whose unfinished migrations are warnings. */
  classes: { readonly warnings: readonly string[] } | undefined
  readonly #monitor: EventMonitor
  /** Objects whose only copy was damaged since the start, until they are written again. */
  readonly #lost = new Set<string>()
  #monitored: MonitoredNode | undefined
  readonly #countSchedule: CountTimes
  readonly #groups: GroupsMonitor
  /**
   * Cache of the peers that store, valid while the network's revision is the same. With many peers,
   * listing them was a quarter of an idle node's work.
   */
  #homes:
    | {
        readonly revision: number | undefined
        readonly all: readonly PeerView[]
        readonly connected: ReadonlySet<string>
      }
    | undefined
  /**
   * The peers of the last snapshot, and the list that they were made from (`of`). The same array is
   * used while they are unchanged, which lets the monitors skip them.
   */
  #seen: { readonly of: unknown; readonly peers: readonly SeenPeer[] } | undefined
  #checks: { readonly everyMs: Millis; readonly stop: () => void } | undefined
  /** Checks since the last activity. */
  #quietChecks = 0
  /** The used share of the storage limit at the last check. */
  #storageUsed = 0
  /** When a check last had the chance to ask other nodes. */
  #askedAt = Number.NEGATIVE_INFINITY
  #isDraining = false
  /** When readiness was last checked. */
  #probedAt = Number.NEGATIVE_INFINITY

  /** @param log gets each event */
  constructor(disk: Disk, log: (event: LogEvent) => void, clock = MACHINE_CLOCK) {
    this.clock = clock
    this.#countSchedule = new CountTimes(clock.jitter)
    this.#groups = new GroupsMonitor(clock.jitter())
    this.disk = disk
    this.refusals = new Refusals(disk, clock.steady)
    this.log = (entry) => {
      if (entry.event === 'object-lost') this.#lost.add(String(entry.details?.key))
      log({ at: this.clock.wall(), ...entry })
    }
    this.#monitor = new EventMonitor((entry) => {
      if (entry.event === 'node-joined') this.#countSchedule.joined(this.clock.steady())
      else if (entry.event.startsWith('node-'))
        this.#countSchedule.changed(this.clock.steady(), this.#monitored?.node.isServing)
      this.log(entry)
    })
  }

  /** Begins the checks. Returns a function that stops them. */
  begin(monitored: MonitoredNode): () => void {
    this.#monitored = monitored
    this.#countSchedule.changed(this.clock.steady())
    this.#checkEvery(CHECK_MS)
    monitored.watch?.(() => this.#wake())
    return () => {
      this.#checks?.stop()
      this.#checks = undefined
    }
  }

  // ── for operators ──

  /** Current warnings for the operator, a sentence each. */
  get warnings(): readonly string[] {
    return this.status.warnings
  }

  /** The problems that this node knows of without asking others. */
  get status(): Pick<Status, 'warnings' | 'problems' | 'notices'> {
    const monitored = this.#monitored
    if (monitored === undefined)
      return { warnings: sentencesOf(this.#partFindings(), 'warning'), problems: [] }
    const snapshot = this.#snapshotOf(monitored)
    const findings = this.#findings(monitored, snapshot, new Set(this.#monitor.warnings.keys()))
    // A count that found all copies is ignored. It may be older than a node's failure, so it cannot
    // show that other nodes have taken that node's place.
    const copies = snapshot.copies?.short.length === 0 ? undefined : snapshot.copies
    return {
      warnings: sentencesOf(findings, 'warning'),
      problems: problemsOf(findings, monitored.network.self, remedyOf({ ...snapshot, copies })),
      ...stuckNotices(monitored.node.stuckObjects(), { withKeys: false })
    }
  }

  /** Why this node has no peers, if it has none and should. */
  get whyAlone(): string | undefined {
    return this.#monitored && this.#isolation(this.#monitored)?.warning
  }

  /** The result of the last count of copies. */
  get copies(): CopiesView | undefined {
    return this.#monitored?.copies.last
  }

  /**
   * The parts of the status that show the use of budgets and storage, and the state of the Raft
   * groups.
   */
  usageOf(node: Node): { readonly budgets: BudgetsView; readonly groups?: GroupsView } {
    const plain = node.budgets(this.clock.steady())
    if (node.groups === undefined) return { budgets: plain }
    const { storedBytes, receiptBytes, storageUsed, ownersFull, short, lateMs } =
      node.groupsCondition
    return {
      budgets: {
        ...plain,
        storedBytes: plain.storedBytes + storedBytes,
        storageUsed: Math.max(plain.storageUsed, storageUsed),
        ownersFull: plain.ownersFull + ownersFull
      },
      groups: {
        states: this.#groups.counts,
        leaderless: node.leaderless,
        short,
        lateMs,
        storedBytes,
        receiptBytes
      }
    }
  }

  /** Counts the copies of all objects now, and the members of all groups. */
  async view(): Promise<HealthView> {
    const monitored = this.#monitored as MonitoredNode
    const { node, network, quorum, requests } = monitored
    const [copies, groups] = await Promise.all([
      monitored.copies.check(),
      this.#polled(requests.survey('order.survey'))
    ])
    const verdict =
      groups.length === 0 ? undefined : judgeGroups(groups, (id) => node.isDown(id), quorum.n)
    const snapshot = this.#snapshotOf(monitored)
    const text = copiesText(copies)
    const logged = new Set(this.#monitor.warnings.keys())
    const refusing = copies.refusing?.map((one) => one.node) ?? []
    if (snapshot.disk !== undefined || logged.has('storageFull')) refusing.push(network.self)
    const isLeaderless = logged.has('groups') && this.#groups.unavailable > 0
    // The names are those of LASTING_PROBLEMS. `copies` and `groups` get no warning from the log,
    // because the fresh count and poll replace them. `homes` (keys that are refused) gets one at
    // once, however briefly it has lasted.
    const warned = logged.difference(new Set(['copies', 'groups'])).add('homes')
    const findings = [
      ...copyFindings(snapshot, copies),
      ...quorumFindings(snapshot, refusing),
      ...this.#findings(monitored, snapshot, warned),
      ...peerClockFindings(
        snapshot,
        node.peers.clocks.wrongPeers(this.clock.steady(), this.clock.wall())
      ),
      ...groupFindings(verdict, [...this.#monitor.down, ...downOf(snapshot)], isLeaderless)
    ]
    const failing = sentencesOf(findings, 'failing')
    const isLost = groups.some(({ state }) => state === 'lost')
    const remedy = isLost ? LOST_REMEDY : remedyOf(snapshot)
    const hasOnlyOrdered = copies.objects === 0 && isFullyReplicated(copies)
    return {
      summary:
        verdict === undefined ? text : `${hasOnlyOrdered ? '' : `${text}; `}${verdict.summary}`,
      copies,
      ...(verdict === undefined ? {} : { groups }),
      ...(failing.length > 0 && { failing }),
      // The warning about a lost majority includes its remedy.
      ...(!isLost && defined({ remedy })),
      beforeStop: sentencesOf(findings, 'beforeStop'),
      warnings: sentencesOf(findings, 'warning'),
      problems: problemsOf(findings, network.self, remedy),
      // During the count, the other nodes have reported their stuck objects too.
      ...stuckNotices(node.stuckObjects(monitored.copies.begunAt), { withKeys: true })
    }
  }

  // ── for load balancers ──

  /**
   * Whether a load balancer should send requests to this node. The Raft groups count only with
   * `ordered`. All nodes see a lost majority, so all would be taken out of rotation, and the
   * always-writable objects would become unavailable too.
   */
  readiness(ordered: boolean): Readiness {
    this.#probedAt = this.clock.steady()
    const monitored = this.#monitored as MonitoredNode
    const findings = this.#probedFindings(monitored, this.#snapshotOf(monitored), new Set())
    const reasons = sentencesOf(findings, 'unready')
    if (ordered && this.#groups.unavailable > this.#groups.counts.serving)
      reasons.push('most groups of ordered objects have no leader that this node reaches')
    return { ready: reasons.length === 0, reasons }
  }

  /** From now on the node is not ready. Resolves when load balancers have had time to notice. */
  async drain(ms: Millis | undefined): Promise<void> {
    this.#isDraining = true
    const isProbed = this.clock.steady() - this.#probedAt < PROBED_WITHIN_MS
    await this.clock.sleep(ms ?? (isProbed ? DRAIN_MS : 0))
  }

  // ── findings ──

  /**
   * All findings that need no request to another node.
   * @param warned the names of the entries of LASTING_PROBLEMS that get a warning
   */
  #findings(monitored: MonitoredNode, snapshot: Snapshot, warned: ReadonlySet<string>): Finding[] {
    return nodeFindings(snapshot, this.#monitor.down).concat(
      this.#probedFindings(monitored, snapshot, warned),
      this.#monitor.growing,
      portFindings(monitored.network),
      this.#isolation(monitored) ?? [],
      this.#partFindings()
    )
  }

  /**
   * The findings that can make the node unready. None reads the disk, because anybody may send a
   * probe.
   */
  #probedFindings(
    { network }: MonitoredNode,
    snapshot: Snapshot,
    warned: ReadonlySet<string>
  ): Finding[] {
    return [
      ...(this.#isDraining ? [STOPPING] : []),
      ...lastingFindings(snapshot, warned),
      ...mismatchFindings(network)
    ]
  }

  /** Why the node is connected to no peer. Undefined if it has one, or is meant to run alone. */
  #isolation(monitored: MonitoredNode): Finding | undefined {
    const { network, addressBook } = monitored
    if (network.peers().some(({ connected }) => connected)) return undefined
    return isolationFinding(network, this.#quorumView(monitored), [...addressBook.nodes.keys()])
  }

  #partFindings(): Finding[] {
    for (const key of this.#lost) if (this.#monitored?.stores(key)) this.#lost.delete(key)
    return [
      ...lossFindings(this.#lost),
      ...(this.#monitored?.hasSetAside?.() ? [SET_ASIDE] : []),
      ...warningFindings('jwt-keys-unavailable', this.provider?.problem),
      ...warningFindings('folder-set-aside', this.disk.warnings),
      ...warningFindings('class-migrating', this.classes?.warnings)
    ]
  }

  // ── checks ──

  #checkEvery(everyMs: Millis): void {
    this.#checks?.stop()
    const stop = this.clock.every(everyMs, () => this.#check(this.#monitored as MonitoredNode))
    this.#checks = { everyMs, stop }
  }

  /** Returns to frequent checks. */
  #wake(): void {
    this.#quietChecks = 0
    if (this.#checks?.everyMs === REST_MS) this.#checkEvery(CHECK_MS)
  }

  /**
   * One periodic check: updates the log, probes a disk that refuses writes, and asks other nodes if
   * that is due.
   */
  #check(monitored: MonitoredNode): void {
    const now = this.clock.steady()
    this.#storageUsed = monitored.node.storageUsed(now)
    const snapshot = this.#snapshotOf(monitored)
    this.#monitor.check(snapshot, now)
    if (monitored.watch === undefined || this.#monitor.isAlert) this.#wake()
    else if (++this.#quietChecks === REST_MS / CHECK_MS) this.#checkEvery(REST_MS)
    void this.disk.tryAgain(now)
    const isBusy = monitored.node.isServing && (snapshot.waitMs ?? 0) >= BUSY_MS
    if (!isBusy || now - this.#askedAt >= POSTPONED_MS) this.#askOthers(monitored, snapshot, now)
  }

  /** Starts the status poll and the count of copies, if they are due. */
  #askOthers(monitored: MonitoredNode, snapshot: Snapshot, now: Millis): void {
    this.#askedAt = now
    if (
      this.#groups.begins(snapshot, monitored.node.groups !== undefined, now, monitored.node.groups)
    )
      this.#polled(monitored.requests.surveyInBackground()).catch(unlessStopping)
    // A count would make a visiting node dial every home whose connection is idle. So that node
    // counts only to see whether a shortage of copies has ended.
    const isShort = snapshot.copies !== undefined && snapshot.copies.short.length > 0
    if (snapshot.isVisitor && !isShort && this.#homes?.all.some(({ idle }) => idle)) return
    if (monitored.node.isServing && this.#countSchedule.isResting(now)) return
    if (this.#countSchedule.isDue(now, this.disk.copiesWritten, snapshot.peers.length))
      this.#count(monitored).catch(unlessStopping)
  }

  /** Gives the monitor of the groups the result of a status poll. */
  async #polled(poll: Promise<readonly GroupView[]>): Promise<readonly GroupView[]> {
    const groups = await poll
    this.#groups.polled(groups)
    return groups
  }

  async #count({ copies, network }: MonitoredNode): Promise<void> {
    this.#countSchedule.begun(this.disk.copiesWritten)
    const counted = await copies.check()
    this.#countSchedule.ended(counted, this.clock.steady(), network.peers().length, copies.tookMs)
  }

  /** The peers that store, whether each is up, and the quorum that they have to meet. */
  #quorumView({ node, network, quorum }: MonitoredNode): QuorumView {
    const { membership } = node
    const { revision } = network
    if (revision === undefined || revision !== this.#homes?.revision) {
      const all = network.peers().filter(({ visitor }) => !visitor)
      this.#homes = {
        revision,
        all,
        connected: new Set(all.flatMap(({ id, connected }) => (connected ? id : [])))
      }
    }
    const { all, connected } = this.#homes
    const members = membership?.members.filter(
      ({ id, status }) => status === 'joined' && id !== network.self
    )
    const listed = members ?? all
    // A connected peer whose disk hangs counts as up. The core considers it down whenever a write
    // times out, and up again at the next ping, and the reports must not flap with that.
    const isDown = (id: string): boolean =>
      node.isDown(id) && !(connected.has(id) && node.stalls.of(id) === 'disk')
    const isCurrent = ({ id, up }: SeenPeer): boolean => isDown(id) === (up === false)
    // `up` is undefined for a peer that is neither connected nor known to be down (snapshot.ts).
    if (this.#seen?.of !== listed || !this.#seen.peers.every(isCurrent)) {
      const peers = listed.map(({ id }) => ({
        id,
        connected: connected.has(id),
        up: isDown(id) ? false : connected.has(id) || undefined
      }))
      this.#seen = { of: listed, peers }
    }
    return {
      peers: this.#seen.peers,
      isVisitor: node.standing?.isVisitor(network.self),
      quorum: node.standing?.smallerQuorum ?? quorum
    }
  }

  #snapshotOf(monitored: MonitoredNode): Snapshot {
    const { node, network, copies, isStrict } = monitored
    const counters = {}
    node.addCountsTo(counters)
    monitored.counters.addTo(counters)
    const view = this.#quorumView(monitored)
    return {
      ...view,
      self: network.self,
      symptoms: node.stalls.bySymptom((peer) => view.peers.some(({ id }) => id === peer)),
      lacksDescriptors: monitored.lacksDescriptors?.(),
      waitMs: monitored.load?.waitMs,
      sinceRefusalMs: monitored.load?.sinceRefusalMs,
      sincePauseMs: monitored.load?.sincePauseMs,
      isRing: node.membership !== undefined,
      isLeaving: node.membership?.leaving !== undefined,
      isStrict,
      disk: this.disk.refusal,
      // The core says how far the other nodes are ahead of this one, so the sign is reversed.
      clockAheadMs: -node.clockAhead(this.clock.steady(), this.clock.wall()),
      wall: this.clock.wall(),
      counters,
      copies: copies.last,
      storageUsed: this.#storageUsed,
      missingHomes: node.missingHomes,
      leaderless: node.leaderless,
      unavailable: this.#groups.unavailable,
      isExposed: node.groups !== undefined && monitored.isOpen(),
      cutOffFrom: network.cutOffFrom
    }
  }
}

/** Requests of a node that is stopping fail with a HalleyError. */
function unlessStopping(error: unknown): void {
  if (!(error instanceof HalleyError)) throw error
}

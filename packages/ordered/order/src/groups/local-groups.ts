// Manages this node's members, from their creation to their removal from the disk. A member is a
// node's part in one Raft group. A recovery epoch counts a group's forced recoveries. "Remains" are
// a group's data at a node that no longer has a member in it.
//
//   nothing ──creation, invitation──► member ──dismissed──► purged ──► nothing
//                                      │ ▲
//      a later epoch, a damaged log,   │ │ an operator's recovery
//      a restored backup               ▼ │
//                                    remains ──an invitation, or the group serves──► purged
//
// A group comes into being only when the cluster creates its groups, or by a recovery. An
// invitation creates an empty member, which has no vote until the leader gives it one.
import { LruMap, type Millis } from '@halley/basics'
import { type NodeId, StorageShares, sha256, under } from '@halley/model'
import { type Change, type Disk, Journal } from '../disk/journal.ts'
import {
  FEW_GROUPS,
  GROUP_SET,
  GROUP_SET_KEY,
  type GroupSet,
  groupKeys,
  LOG_START,
  MEMBER,
  SPARE_GROUP_SET_KEY,
  storedGroupSet,
  unlessDamaged,
  VOTE
} from '../disk/layout.ts'
import { withoutMembers } from '../disk/members.ts'
import type { GroupMessageBody, GroupMessageOf, GroupStatus } from '../group-messages.ts'
import { UsageBounds } from '../objects/usage-bounds.ts'
import { resignedSoleVoter } from '../old-data/sole-voter.ts'
import { Log } from '../raft/log.ts'
import { allVoters, type MemberId, NO_MEMBERS, NONCE_DIGITS, nodeOf } from '../raft/members.ts'
import { type Checkpoint, HIGHEST_ADOPTED } from '../raft/messages.ts'
import type { Raft } from '../raft/raft.ts'
import { Assignment } from './assignment.ts'
import { Campaigns } from './campaigns.ts'
import { Group, type SharedParts } from './group.ts'
import { GroupQueue } from './group-queue.ts'

export interface LocalGroupsInit extends SharedParts {
  readonly disk: Disk
  /** Differs from call to call and from start to start, and no other node can guess it. */
  readonly unique: () => string
  /**
   * Asks other nodes about a group in which this node hears from no leader. `stray` names this
   * node's member, if it has one.
   */
  readonly seek: (group: number, stray: GroupMessageOf<'find'>['stray']) => void
  /** @param unreadable why an intact entry of the log cannot be read, if that is the damage */
  readonly damaged: (group: number, unreadable: string | undefined) => void
}

/** What the node has of a group. */
type Place =
  | {
      readonly is: 'member'
      readonly epoch: number
      readonly group: Group
      leaderlessBeats: number
    }
  | {
      readonly is: 'remains'
      readonly epoch: number
      readonly log: Log | undefined
      leaderlessBeats: number
    }
  /** The writes that create or remove the member are not durable yet. */
  | { readonly is: 'changing'; readonly epoch: number }

/**
 * The messages that concern this node's member of a group. A Raft message or an invitation from an
 * earlier epoch gets `found`, which names the later one.
 *
 *   raft ──► vacant     if this node lacks the addressed member
 *   invite ──► joined   a leader adds a member here. With `dismiss` it removes one
 *   find ──► found      who leads? `creates`: a client waits. `stray`: the sender's member, which
 *                       hears from no leader
 */
type MemberMessage = GroupMessageOf<
  'raft' | 'vacant' | 'invite' | 'joined' | 'dismiss' | 'find' | 'found' | 'recover' | 'stopping'
>

/** The most keys that one write of a purge removes. */
const PURGE_BATCH = 2_000

/** How often a group whose election is queued (campaigns.ts) asks for its turn. */
const QUEUE_MS = 100

/**
 * How many keys `#elsewhere` caches. The keys are storage counters, one for each node that has
 * objects charged to it.
 */
const READINGS = 256

function recordsOf(groupSet: GroupSet): Change[] {
  return [GROUP_SET_KEY, SPARE_GROUP_SET_KEY].map((key) => [key, GROUP_SET.encode(groupSet)])
}

export class LocalGroups {
  readonly journal: Journal
  readonly #init: LocalGroupsInit
  /**
   * The bytes that each visitor has added. All groups share this and `#usage` (the cached bounds of
   * their storage), because the limits count all groups together.
   */
  readonly #visitors = new StorageShares()
  readonly #places = new Map<number, Place>()
  /**
   * The groups that were not quiescent (idle) at their last flush, and so need every heartbeat.
   * Quiescent groups cost nothing between their own rare heartbeats.
   */
  readonly #awake = new Set<number>()
  /** The deadline of each group, as of its last flush. */
  readonly #dueAt: Millis[] = []
  /** What `#elsewhere` has read lately, by key and group. */
  readonly #readings = new LruMap<string, { at: Millis; values: [number, Uint8Array][] }>(READINGS)
  readonly #usage = new UsageBounds()
  readonly #campaigns: Campaigns
  /** Groups whose elections wait for their turn. */
  readonly #queued = new Set<number>()
  /** Groups that the next `flush` visits. */
  readonly #touched = new GroupQueue()
  /**
   * Groups whose leaders were flushed while the disk was busy. Their new entries are sent when the
   * disk takes its next batch.
   */
  readonly #behindWrite = new GroupQueue()
  /**
   * The latest epoch that this node has begun in each group. A purge does not erase it, so a
   * repeated `recover` begins none twice.
   */
  readonly #recovered = new Map<number, number>()
  #groupSet: GroupSet | undefined
  #assignment: Assignment | undefined
  #isCreating = false
  #beatAt: Millis = 0
  /** All quiescent groups beat at the same time, so that their heartbeats share packets. */
  #quiescentBeatAt: Millis = 0
  #tickAt: Millis = Number.POSITIVE_INFINITY

  constructor(init: LocalGroupsInit) {
    const { disk } = init
    this.#init = init
    this.#campaigns = new Campaigns(init.options.electionMs)
    this.journal = new Journal(disk)
    // If both copies of the record are damaged, it is learned again from other nodes.
    const groupSet = GROUP_SET.tryDecode(storedGroupSet(disk))
    if (groupSet === undefined) return
    const repairs = recordsOf(groupSet).filter(
      ([key]) => GROUP_SET.tryDecode(disk.read(key))?.id !== groupSet.id
    )
    if (repairs.length > 0) this.journal.write(repairs)
    this.#open(groupSet)
  }

  get groupSet(): GroupSet | undefined {
    return this.#groupSet
  }

  /** The number of this node's members, including those that are being created or removed. */
  get size(): number {
    if (this.#isCreating && this.#groupSet === undefined) return this.#init.options.orderedGroups
    return [...this.#places.values()].filter(({ is }) => is !== 'remains').length
  }

  /** Groups in which this node heard no leader at the last heartbeat. */
  get leaderless(): number {
    return [...this.#places.values()].filter(
      (place) => place.is !== 'changing' && place.leaderlessBeats > 0
    ).length
  }

  get deadline(): Millis {
    if (this.#places.size === 0) return Number.POSITIVE_INFINITY
    if (this.#awake.size > 0) return Math.min(this.#beatAt, this.#tickAt)
    return Math.min(Math.max(this.#beatAt, this.#quiescentBeatAt), this.#tickAt)
  }

  groupOf(index: number): Group | undefined {
    const place = this.#places.get(index)
    return place?.is === 'member' ? place.group : undefined
  }

  /** For how long the node has had data of the group, and has heard no leader. */
  leaderlessMs(index: number): Millis {
    const place = this.#places.get(index)
    return place === undefined || place.is === 'changing'
      ? 0
      : place.leaderlessBeats * this.#init.options.heartbeatMs
  }

  epochOf(index: number): number | undefined {
    return this.#places.get(index)?.epoch
  }

  /**
   * The node's member in a group. If a peer names a later `epoch`, the group was recovered without
   * this member, which then resigns.
   */
  groupAt(index: number, epoch: number): Group | undefined {
    if (epoch > (this.#places.get(index)?.epoch ?? epoch)) this.#resign(index)
    return this.groupOf(index)
  }

  /**
   * Creates all groups, with this node as their only member. Nobody hears of them before they are
   * durable.
   */
  create(): void {
    if (this.#groupSet !== undefined || this.#isCreating) return
    // A node that has left may stop at any moment, and take the only members with it.
    if (this.#init.placement.hasLeft(this.#init.self)) return
    // If the group set's record is there but damaged, nothing is created. New groups would
    // overwrite the logs of the old ones, which `halley restore` can still read.
    if (this.#init.disk.read(GROUP_SET_KEY) !== undefined) return
    this.#isCreating = true
    const groupSet = { id: this.#nonce(), groups: this.#init.options.orderedGroups }
    for (let index = 0; index < groupSet.groups; index++) this.#storeFirstMember(index, 0, 1, 1)
    // The journal is empty until then, so all this is one atomic write.
    this.journal.after(this.journal.write(recordsOf(groupSet)), () => this.#open(groupSet))
  }

  /** Adopts the group set that another node has reported. */
  adopt(groupSet: GroupSet): void {
    if (this.#groupSet !== undefined || this.#isCreating) return
    const { disk } = this.#init
    const records = recordsOf(groupSet)
    if (disk.read(GROUP_SET_KEY) === undefined) {
      this.journal.write(records)
      return this.#open(groupSet)
    }
    // The stored record is damaged, so this node's members may belong to an earlier group set. They
    // are removed, or they would lead groups of their own under the new set's id.
    this.#isCreating = true
    this.journal.after(this.journal.write([...records, ...withoutMembers(disk)]), () =>
      this.#open(groupSet)
    )
  }

  /**
   * Runs the elections, timers and heartbeats that are due. Returns whether it was time for a
   * heartbeat.
   */
  tick(): boolean {
    const { now, options } = this.#init
    if (now() < this.deadline) return false
    const isBeat = now() >= this.#beatAt
    const isQuiescentBeat = isBeat && now() >= this.#quiescentBeatAt
    if (isBeat) this.#beatAt = now() + options.heartbeatMs
    if (isQuiescentBeat) this.#quiescentBeatAt = now() + options.restMs
    this.#tickAt = Number.POSITIVE_INFINITY
    for (const [index, place] of this.#places) {
      const dueAt = this.#dueAt[index] ?? 0
      // The rare quiescent heartbeat visits every group, and the others only those that are awake.
      const needsBeat = isQuiescentBeat || (isBeat && this.#awake.has(index))
      if (dueAt > now() && !needsBeat) {
        this.#tickAt = Math.min(this.#tickAt, dueAt)
        continue
      }
      const group = this.groupOf(index)
      // A member whose election is due waits in a queue until `#campaigns` admits it.
      const isQueued =
        group !== undefined && group.raft.deadline <= now() && !this.#campaigns.admits(index, now())
      if (isQueued) this.#queued.add(index)
      else this.#queued.delete(index)
      group?.tick(!isQueued)
      if (group?.raft.isQuiescent ? isQuiescentBeat : isBeat) group?.beat()
      if (isBeat && place.is !== 'changing') this.#seekIfLeaderless(index, place)
      this.#touched.add(index)
    }
    return isBeat
  }

  /** Has the groups send what is due. */
  flush(): void {
    if (!this.journal.isWriting) this.#behindWrite.drain(this.#touch)
    this.#touched.drain(this.#flushGroup)
  }

  readonly #touch = (index: number): void => this.#touched.add(index)

  readonly #flushGroup = (index: number): void => {
    const group = this.groupOf(index)
    group?.flush()
    const raft = group?.raft
    if (raft?.leaderId !== undefined && !raft.log.configuration.members.isForming)
      this.#campaigns.ended(index)
    const earliest = this.#queued.has(index) ? this.#init.now() + QUEUE_MS : 0
    const dueAt = Math.max(earliest, group?.deadline ?? Number.POSITIVE_INFINITY)
    this.#dueAt[index] = dueAt
    this.#tickAt = Math.min(this.#tickAt, dueAt)
    if (this.#places.has(index) && !raft?.isQuiescent) this.#awake.add(index)
    else this.#awake.delete(index)
    if (this.journal.isWriting && raft?.leader !== undefined) this.#behindWrite.add(index)
  }

  met(node: NodeId): void {
    for (const raft of this.#withVoterAt(node)) raft.voterMet()
  }

  /** The connection to a node broke. */
  lost(node: NodeId): void {
    this.wake(node)
    for (const raft of this.#rafts())
      if (raft.leaderId !== undefined && nodeOf(raft.leaderId) === node) raft.leaderLost()
  }

  /** Unquiesces the groups in which the node votes. */
  wake(node: NodeId): void {
    for (const raft of this.#withVoterAt(node)) raft.unquiesce()
  }

  *#rafts(): Generator<Raft> {
    for (const place of this.#places.values()) if (place.is === 'member') yield place.group.raft
  }

  #withVoterAt(node: NodeId): Iterable<Raft> {
    return this.#rafts().filter(({ log }) =>
      allVoters(log.configuration.members).map(nodeOf).includes(node)
    )
  }

  /** Ends all leaderships, as a crash would. */
  close(): void {
    for (const raft of this.#rafts()) raft.stepDown()
  }

  receive(from: NodeId, message: MemberMessage): void {
    const { group: index, epoch } = message
    if (message.type === 'recover') return this.#recover(from, index, epoch)
    // `joined` is this node's member, if it has one. `group` is the same member, but only if the
    // message belongs to the member's epoch.
    const joined = this.groupAt(index, epoch)
    const place = this.#places.get(index)
    const group = epoch === place?.epoch ? joined : undefined
    if (message.type === 'raft' && message.to === group?.raft.id)
      return this.#deliver(from, group, message)
    const answer = (body: GroupMessageBody, inEpoch = epoch): void =>
      this.#init.send(from, { ...body, group: index, epoch: inEpoch })
    const reportStatus = (): void =>
      answer({ type: 'found', status: statusOf(place) }, place?.epoch ?? 0)
    const isFromEarlierEpoch = place !== undefined && epoch < place.epoch
    if (message.type === 'found') {
      // What remains of a member is no longer needed once the group has a leader that serves.
      if (place?.is === 'remains' && epoch >= place.epoch && message.status?.leading?.isServing)
        this.#purge(index, epoch)
      // A node without data of the group reports epoch 0.
      joined?.heard(from, epoch === place?.epoch ? message.status : undefined)
      if (joined !== undefined) this.#touched.add(index)
    } else if (message.type === 'find') {
      joined?.raft.unquiesce()
      if (message.creates && joined?.raft.leaderId === undefined) this.#campaigns.need(index)
      if (message.stray !== undefined && nodeOf(message.stray.member) === from) {
        group?.raft.observe(message.stray.term)
        group?.reconfiguration?.stray(message.stray.member)
      }
      reportStatus()
    } else if (isFromEarlierEpoch) reportStatus()
    else if (message.type === 'invite')
      this.#invited(message, (member) => answer({ type: 'joined', member }))
    else if (message.type === 'raft')
      // Until a purge is durable, a crash brings the member back.
      this.#afterWrites(() => answer({ type: 'vacant', member: message.to }))
    else if (group !== undefined) this.#deliver(from, group, message)
  }

  #deliver(
    from: NodeId,
    group: Group,
    message: GroupMessageOf<'raft' | 'vacant' | 'joined' | 'dismiss' | 'stopping'>
  ): void {
    const { raft, reconfiguration } = group
    this.#touched.add(message.group)
    if (message.type === 'stopping') reconfiguration?.stopping(from)
    else if (message.type === 'dismiss') {
      // A later term may have given the member a vote again.
      if (message.member === raft.id && message.term >= raft.term)
        this.#purge(message.group, message.epoch)
    } else if (nodeOf(message.type === 'raft' ? message.from : message.member) !== from) return
    else if (message.type === 'raft') group.receive(message.from, message.rpc)
    else reconfiguration?.[message.type](message.member)
  }

  #invited(
    { group: index, epoch, term }: GroupMessageOf<'invite'>,
    joined: (member: MemberId) => void
  ): void {
    const { self, placement } = this.#init
    const place = this.#places.get(index)
    if (place?.is === 'member') {
      const { raft } = place.group
      raft.observe(term)
      return raft.whenDurable(() => joined(raft.id))
    }
    // The remains are purged first. The leader will repeat its invitation.
    if (place?.is === 'remains') return this.#purge(index, epoch)
    if (place !== undefined || placement.hasLeft(self) || term > HIGHEST_ADOPTED) return
    const member = this.#nonce() + self
    this.#storeMember(index, epoch, member, term, { index: 0, term: 0, members: NO_MEMBERS })
    this.#reload(index, epoch, () => joined(member))
  }

  /**
   * Begins a new epoch from all that this node has of the group, committed or not. Revisions jump
   * far ahead: members that are gone may have handed out later ones than this node knows, and a
   * fencing token must not be issued twice.
   */
  #recover(from: NodeId, index: number, epoch: number): void {
    const place = this.#places.get(index)
    const raft = this.groupOf(index)?.raft
    // The request is ignored while the member is being created or removed, if its epoch is not a
    // later one, or if the member still hears a leader.
    if (place?.is === 'changing' || epoch <= (place?.epoch ?? 0) || raft?.leaderId !== undefined)
      return
    if (epoch <= (this.#recovered.get(index) ?? 0)) return
    // If another node sent the request, it chose this node for its log. If that log is gone, the
    // request is out of date, and recovering from nothing would wipe the group.
    if (from !== this.#init.self && (statusOf(place)?.last.index ?? 0) === 0) return
    this.#recovered.set(index, epoch)
    this.#resign(index)
    this.#places.set(index, { is: 'changing', epoch })
    this.#afterWrites(() => {
      const keys = groupKeys(index)
      const log = this.#readLog(index)
      const last = log?.last ?? { index: 0, term: 0 }
      // Applies all entries after the checkpoint to the state, since the new log begins beyond
      // them.
      for (let at = (log?.checkpoint.index ?? 0) + 1; log !== undefined && at <= last.index; at++)
        this.journal.write(
          log.entry(at).changes.map(([key, value]): Change => [keys.state + key, value])
        )
      // The index jumps by 2^32. In case this node's log is far behind or empty, it is also at
      // least 2^15 for each second since 1970.
      const first = Math.max(last.index + 2 ** 32, Math.floor(this.#init.wall() / 1_000) * 2 ** 15)
      this.#storeFirstMember(index, epoch, last.term + 1, first)
      this.#reload(index, epoch)
    })
  }

  #open(groupSet: GroupSet): void {
    this.#assignment = new Assignment(this.#init, groupSet.groups)
    this.#groupSet = groupSet
    for (let index = 0; index < groupSet.groups; index++) this.#load(index)
  }

  /** Reads from the disk what the node has of a group: a member, remains, or nothing. */
  #load(index: number): void {
    const { disk, counts, damaged } = this.#init
    const keys = groupKeys(index)
    const stored = disk.read(keys.member)
    this.#places.delete(index)
    // A purge removes the member first, and may not have finished.
    if (stored === undefined) return this.#purgeRest(index, 0)
    const found = MEMBER.tryDecode(stored)
    const log = this.#readLog(index)
    const epoch = found?.epoch ?? 0
    const member = found && (found.member ?? this.#reinstate(index, epoch, log))
    const isWhole = member !== undefined && log !== undefined && !log.isCutShort
    const group = isWhole ? unlessDamaged(() => this.#build(index, epoch, member, log)) : undefined
    this.#touched.add(index)
    if (group !== undefined)
      return void this.#places.set(index, { is: 'member', epoch, group, leaderlessBeats: 0 })
    this.#places.set(index, { is: 'remains', epoch, log, leaderlessBeats: 0 })
    // Without a member, the node had resigned before. With one, its data has turned out damaged.
    if (member === undefined) return
    // If the log is intact but unreadable here, the member stays on the disk, so that a release
    // that can read the log continues with it.
    if (log?.unreadable === undefined) this.journal.write([[keys.member, MEMBER.encode({ epoch })]])
    counts.add('seatsLost')
    damaged(index, log?.unreadable)
  }

  /** Restores a membership that this node gave up by mistake (../old-data/sole-voter.ts). */
  #reinstate(index: number, epoch: number, log: Log | undefined): MemberId | undefined {
    const member = resignedSoleVoter(log, this.#init.self)
    if (member !== undefined)
      this.journal.write([[groupKeys(index).member, MEMBER.encode({ epoch, member })]])
    return member
  }

  #readLog(index: number): Log | undefined {
    return unlessDamaged(() => new Log(this.journal, groupKeys(index), this.#init.options))
  }

  #build(index: number, epoch: number, member: MemberId, log: Log): Group {
    const { id: actor, groups } = this.#groupSet as GroupSet
    return new Group({
      ...this.#init,
      actor,
      groups,
      assignment: this.#assignment as Assignment,
      group: index,
      epoch,
      member,
      log,
      journal: this.journal,
      usage: this.#usage,
      visitors: this.#visitors,
      elsewhere: (key) => this.#elsewhere(index, key),
      touched: () => this.#touched.add(index)
    })
  }

  /**
   * The values of a key in this node's other groups. With more than `FEW_GROUPS`, reading all
   * groups for each write is too slow, so the values come from a cache and may be a heartbeat old.
   */
  #elsewhere(index: number, key: string): Uint8Array[] {
    const { now, options } = this.#init
    const hasFewGroups = this.#places.size <= FEW_GROUPS
    let reading = this.#readings.get(key)
    if (reading === undefined || hasFewGroups || now() - reading.at >= options.heartbeatMs) {
      reading = { at: now(), values: [] }
      for (const group of this.#places.keys()) {
        const value = this.groupOf(group)?.read(key)
        if (value !== undefined) reading.values.push([group, value.slice()])
      }
      this.#readings.set(key, reading)
    }
    return reading.values.filter(([group]) => group !== index).map(([, value]) => value)
  }

  /** Loads the group from the disk when the writes so far are durable. */
  #reload(index: number, epoch: number, then = (): void => {}): void {
    this.#places.set(index, { is: 'changing', epoch })
    this.#afterWrites(() => {
      this.#load(index)
      then()
    })
  }

  #afterWrites(then: () => void): void {
    this.journal.after(this.journal.write([]), then)
  }

  /** Stores this node as the only member of a group, whose log begins at the index `first`. */
  #storeFirstMember(index: number, epoch: number, term: number, first: number): void {
    const member = this.#nonce() + this.#init.self
    this.#storeMember(index, epoch, member, term, {
      index: first,
      term,
      members: { voters: [member], isForming: true }
    })
  }

  #storeMember(
    index: number,
    epoch: number,
    member: MemberId,
    term: number,
    checkpoint: Checkpoint
  ): void {
    const keys = groupKeys(index)
    this.journal.write([
      [keys.vote, VOTE.encode({ term, votedFor: undefined })],
      [keys.checkpoint, LOG_START.encode({ checkpoint, base: checkpoint })],
      [keys.member, MEMBER.encode({ epoch, member })]
    ])
  }

  /** Gives up the membership, and keeps the data. */
  #resign(index: number): void {
    const place = this.#places.get(index)
    if (place?.is !== 'member') return
    const { epoch, group } = place
    group.raft.stepDown()
    this.journal.write([[groupKeys(index).member, MEMBER.encode({ epoch })]])
    this.#places.set(index, { is: 'remains', epoch, log: group.raft.log, leaderlessBeats: 0 })
    this.#touched.add(index)
  }

  #purge(index: number, epoch: number): void {
    this.groupOf(index)?.raft.stepDown()
    this.#places.set(index, { is: 'changing', epoch })
    this.journal.write([[groupKeys(index).member, null]])
    this.#afterWrites(() => this.#purgeRest(index, epoch))
  }

  #purgeRest(index: number, epoch: number): void {
    const changes: Change[] = []
    for (const [key] of this.#init.disk.scan(under(groupKeys(index).all)))
      if (changes.push([key, null]) === PURGE_BATCH) break
    this.#touched.add(index)
    if (changes.length === 0) return void this.#places.delete(index)
    this.#places.set(index, { is: 'changing', epoch })
    this.journal.after(this.journal.write(changes), () => this.#purgeRest(index, epoch))
  }

  /**
   * Asks other nodes about a group without a leader, with backoff. Only by asking does a member
   * learn that it was removed while it was away.
   */
  #seekIfLeaderless(index: number, place: Place & { leaderlessBeats: number }): void {
    const raft = this.groupOf(index)?.raft
    const beats = raft?.leaderId === undefined ? place.leaderlessBeats + 1 : 0
    place.leaderlessBeats = beats
    // It asks at every second heartbeat for the first 32, and then at every 16th. A node with many
    // groups takes the slower pace from the start.
    const everyBeats = beats < 32 && this.#places.size <= FEW_GROUPS ? 2 : 16
    if (beats > 0 && beats % everyBeats === 0)
      this.#init.seek(index, raft && { member: raft.id, term: raft.term })
  }

  #nonce(): string {
    return sha256(this.#init.unique()).slice(0, NONCE_DIGITS)
  }
}

function statusOf(place: Place | undefined): GroupStatus | undefined {
  if (place?.is !== 'remains') return place?.is === 'member' ? place.group.status : undefined
  const last = place.log?.last ?? { index: 0, term: 0 }
  return { term: last.term, last, members: place.log?.configuration.members ?? NO_MEMBERS }
}

// Counts the bytes that each user of a tracker has uploaded and downloaded. A user is identified by
// a key (passkey). The counts are kept in tables of the ledger, which replicates them between the
// gateways (../ledger/ledger.ts). Each credit also goes into the feed (../feed/feed.ts).
//
// A client reports totals since it started a torrent (BEP 3). So its last report is kept, as a
// session (sessions.ts), and only the increase is credited. A session is named by key, torrent and
// peer id. The address is left out, because a client with several addresses sends the same report
// from each. The first report of a session is credited nothing, as in Ocelot and UNIT3D-Announce:
// its totals may be saved ones, which were credited before.
//
// Each of these addresses, with its port, is a channel. One channel may lag behind the others, even
// across a restart of the client, and its lower totals must not be mistaken for another restart. So
// the last report of each channel is kept too, in the same table. A channel is named without the
// key, so a client that gets a new key continues from its totals. Other users may know its peer id,
// but cannot report from its address.
//
// A client reports a hybrid torrent (BEP 52) under both its info-hashes, with one peer id and the
// same totals. libtorrent has a peer id for each torrent, so both info-hashes share one session.
// For other clients, nothing but the totals shows that the two belong together. So an increase is
// not credited if the client has just reported its twin: the same increase of another torrent.
//
// A session holds the last step of the totals, `from` → `to`, each as [uploaded, downloaded].
// `start` counts the client's restarts, `at` is the second in which its totals last began again,
// and `age` the seconds since its last report. `write` stores a session, and `raise` also credits
// its increase. If two gateways credit the same increase, one of them takes it back later. Until
// then it is the key's excess, which `of` subtracts.
import { crc32 } from 'node:zlib'
import { BittorrentError } from '../errors.ts'
import type { Feed } from '../feed/feed.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { NEVER, Table } from '../ledger/table.ts'
import { KEY_BYTES, keyBytes, keyText } from '../policy/keys.ts'
import type { Report } from '../swarms.ts'
import { creditSeeding } from './seeding.ts'
import {
  each,
  increaseOf,
  isZero,
  NOTHING,
  type Session,
  Sessions,
  sum,
  type Totals,
  totalsAt,
  writeTotals
} from './sessions.ts'

/**
 * Byte offsets in the record of what one gateway has credited to a key. `changes` is its version:
 * it also grows when bytes are taken back.
 */
const CREDIT = {
  gateway: KEY_BYTES,
  changes: KEY_BYTES + 4,
  bytes: KEY_BYTES + 12,
  expiry: KEY_BYTES + 28
} as const

/**
 * A client that was silent for longer than this, as on a sleeping laptop, loses the increase that
 * it reports next.
 */
const SESSION_SECONDS = 3 * 86_400
/**
 * Within this time, a lower report was overtaken by a later one. After it, the client has restarted
 * without saying so.
 */
const OVERTAKEN_SECONDS = 60
/** Sessions and channels of the whole network: 80 bytes each. */
const MAX_SESSIONS = 8_000_000
/** The value of a session's `at` once the client has stopped. */
const STOPPED = NEVER
/** Twins arrive within this time. */
const TWIN_SECONDS = 60
/**
 * The peer ids of µTorrent, BitTorrent and aria2. They use one id for all torrents and lack BEP 52,
 * so their equal increases are chance.
 */
const HAS_NO_TWINS = /^(?:-(?:U[TMW]|BT)|A2-)/
/**
 * The peer ids of libtorrent 2, qBittorrent from 4.3, and Deluge 2. libtorrent makes an id for each
 * torrent.
 */
const HAS_ID_PER_TORRENT = /^-(?:LT2|qB(?:4[3-9]|[5-9])|DE2)/

export class Traffic {
  readonly #ledger: Ledger
  readonly #sessions: Sessions
  /**
   * The increases of the last minute, to recognize twins. Each is a session of its own, whose `at`
   * holds a checksum of the info-hash.
   */
  readonly #twins: Sessions
  /** Seeding times and completed downloads (seeding.ts). */
  readonly #seeding: Sessions
  readonly #credits: Credits
  readonly #feed: Feed

  constructor(ledger: Ledger, feed: Feed) {
    // A report adds its credits to the feed itself, as one entry. What is taken back later needs an
    // entry of its own.
    const credit = (key: string, change: Totals, torrent: string) => {
      this.#credit(key, change)
      if (isTakenBack(change)) feed.add(key, Buffer.from(torrent, 'latin1'), change, NOTHING)
    }
    this.#ledger = ledger
    this.#feed = feed
    this.#sessions = ledger.add(new Sessions(ledger, { type: 3, seconds: SESSION_SECONDS, credit }))
    this.#credits = ledger.add(new Credits())
    this.#twins = ledger.add(
      new Sessions(ledger, {
        type: 10,
        seconds: TWIN_SECONDS,
        // This table only takes back twins that two gateways have credited at the same moment. The
        // sessions do everything else.
        credit: (key, change, torrent) => isTakenBack(change) && credit(key, change, torrent),
        canOverlap: (a, b) => a.at !== b.at
      })
    )
    const creditTime = (key: string, change: Totals, torrent: string) =>
      isTakenBack(change) && feed.add(key, Buffer.from(torrent, 'latin1'), NOTHING, change)
    this.#seeding = ledger.add(
      new Sessions(ledger, { type: 7, seconds: SESSION_SECONDS, credit: creditTime })
    )
  }

  /** Uploaded and downloaded. */
  of(key: string): Totals {
    const [credited, excess] = [
      this.#credits.totals.get(key) ?? NOTHING,
      this.#sessions.excessOf(key)
    ]
    const twins = this.#twins.excessOf(key)
    return each((index) => Math.max(0, credited[index] - excess[index] - twins[index]))
  }

  /** Resolves when the bytes are durable. @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE */
  report(report: Report): Promise<void> {
    const client = Buffer.concat([report.infoHash, report.peerId]).toString('latin1')
    const name = Sessions.nameOf(report.key, client)
    const channel = Sessions.nameOf('', client + report.channel)
    if (this.#sessions.size >= MAX_SESSIONS && this.#sessions.read(channel) === undefined)
      throw new BittorrentError('SWARM_BUSY', 'the tracker is full', { allowed: MAX_SESSIONS })
    if (this.#feed.isFull) throw new BittorrentError('SWARM_BUSY', 'the feed cannot be written')
    return this.#ledger.commit(() => {
      const bytes = this.#report(report, name, channel)
      const seeding = creditSeeding(this.#seeding, report, this.#ledger.now)
      if (!isZero(bytes) || !isZero(seeding))
        this.#feed.add(report.key, report.infoHash, bytes, seeding)
    })
  }

  /**
   * Finds the client's last totals, detects a restart, and credits the increase unless it is a
   * twin.
   * @returns the bytes that it has credited
   */
  #report(report: Report, name: string, channel: string): Totals {
    const { key, bytes: given, event } = report
    const { seconds } = this.#ledger
    const [torrent, id] = [textOf(report.infoHash), textOf(report.peerId)]
    // libtorrent has a peer id for each torrent, so both info-hashes share a joint session, and may
    // report at different times. Other clients borrow such an id for all their torrents. So unless
    // the request has libtorrent's form, only a first twin creates the joint session.
    const jointName = HAS_ID_PER_TORRENT.test(id) ? Sessions.nameOf(key, id) : undefined
    const joint = jointName === undefined ? undefined : this.#sessions.read(jointName)
    const ofChannel = this.#sessions.read(channel)
    // Stands in for a missing last report. It has this report's totals, so nothing is credited.
    const first = { start: 0, to: each((index) => given[index] ?? 0), at: seconds, age: 0 }
    const last = laterOf(joint ?? this.#sessions.read(name), ofChannel) ?? first
    const reported = each((index) => given[index] ?? last.to[index])
    const isBelow = ({ to }: { to: Totals }) => reported[0] < to[0] || reported[1] < to[1]
    const isStart = event === 'started'
    // The channel is behind if another channel has reported a restart since. It may then still
    // report the totals from before that.
    const isBehind = ofChannel !== undefined && ofChannel.start < last.start
    const isJustRestarted = last.at !== STOPPED && seconds - last.at <= OVERTAKEN_SECONDS
    if (isBehind && isJustRestarted && !isStart && !isBelow(ofChannel)) return NOTHING
    // Lower totals mean a restart, unless a later report has merely overtaken this one. Counting
    // then begins again from them.
    const hasRestartedHere =
      ofChannel !== undefined &&
      !isBehind &&
      isBelow(ofChannel) &&
      (isStart || ofChannel.age > OVERTAKEN_SECONDS)
    // The whole session is over: it has long been silent, or was stopped and now starts again.
    const hasEnded = last.age > OVERTAKEN_SECONDS || (isStart && last.at === STOPPED)
    const isRestart = hasRestartedHere || (hasEnded && isBelow(last))
    // After a restart, `from` is the reported totals, so this report is credited nothing. Otherwise
    // `to` never falls, so a report that was overtaken is credited nothing either.
    const start = last.start + (isRestart ? 1 : 0)
    const beganAt = isRestart || last.at === STOPPED ? seconds : last.at
    const at = event === 'stopped' ? STOPPED : beganAt
    const from = each((index) => (isRestart ? reported[index] : last.to[index]))
    const to = each((index) => Math.max(from[index], reported[index]))
    this.#sessions.write(channel, { start, from: reported, to: reported, at })
    const session = { start, from, to, at }
    // `isJoined`: both info-hashes count in the joint session, so there is no twin to look for. A
    // twin is stored with `from: to`, which credits nothing.
    const isJoined =
      jointName !== undefined && (joint !== undefined || report.isLibtorrent === true)
    if (!isJoined && this.#isTwin(report, session)) {
      this.#sessions.write(jointName ?? name, { ...session, from: to })
      return NOTHING
    }
    this.#sessions.raise(isJoined ? jointName : name, key, session, torrent)
    return increaseOf(session)
  }

  /** Whether the increase was credited under another info-hash. If not, it is remembered. */
  #isTwin({ key, infoHash, peerId }: Report, { from, to }: Session): boolean {
    const id = textOf(peerId)
    if (isZero(increaseOf({ from, to })) || HAS_NO_TWINS.test(id)) return false
    const name = Sessions.nameOf(key, `${id} ${from} ${to}`)
    // In this table, `at` is no time but a checksum of the info-hash that got the credit.
    const [twin, at] = [this.#twins.read(name), crc32(infoHash)]
    if (twin !== undefined && twin.age <= TWIN_SECONDS) return twin.at !== at
    this.#twins.raise(name, key, { start: 0, from, to, at }, textOf(infoHash))
    return false
  }

  #credit(key: string, change: Totals): void {
    const { draft, bytes } = this.#credits
    draft.set(keyBytes(key))
    draft.writeUInt32BE(this.#ledger.gateway, CREDIT.gateway)
    // `draft` is the record that `write` stores, and `row` the offset of the present one. Without
    // one that is 0, where `bytes` has only zeros.
    const row = this.#credits.find(draft)
    const changes = bytes.readDoubleBE(row + CREDIT.changes) + Math.abs(change[0] + change[1])
    draft.writeDoubleBE(changes, CREDIT.changes)
    writeTotals(sum(totalsAt(bytes, row + CREDIT.bytes), change), draft, CREDIT.bytes)
    draft.writeUInt32BE(NEVER, CREDIT.expiry)
    this.#ledger.write(this.#credits)
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1')
}

function isTakenBack([first, second]: Totals): boolean {
  return first < 0 || second < 0
}

type Reported = ReturnType<Sessions['read']>

/**
 * The later of a session's totals and its channel's. The channel is ahead if the client has
 * reported with another key since.
 */
function laterOf(session: Reported, ofChannel: Reported): Reported {
  if (session === undefined || ofChannel === undefined) return session ?? ofChannel
  if (session.start !== ofChannel.start)
    return session.start > ofChannel.start ? session : ofChannel
  return { ...session, to: each((index) => Math.max(session.to[index], ofChannel.to[index])) }
}

class Credits extends Table {
  /** The sums of all gateways, by key. */
  readonly totals = new Map<string, Totals>()

  constructor() {
    super({ type: 4, keyBytes: CREDIT.changes, recordBytes: CREDIT.expiry + 4 })
  }

  protected override tally(row: number, sign: 1 | -1): void {
    const key = keyText(this.bytes.subarray(row, row + KEY_BYTES))
    const total = this.totals.get(key) ?? NOTHING
    this.totals.set(key, sum(total, totalsAt(this.bytes, row + CREDIT.bytes), sign))
  }
}

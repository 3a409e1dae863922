// Counts the bytes that the users of each key have uploaded and downloaded, in two tables of the ledger (../ledger/ledger.ts).
//
// A client reports totals since it started a torrent (BEP 3). So its last report is kept, as a session, and only the increase is credited.
// A session is named by key, torrent and peer id, and not by the address: clients send the same report by IPv4 and by IPv6.
// One of these channels may lag behind the other, even across a restart. So the last report of each channel is kept too, in the same form.
//
// Two gateways may credit the same increase, at the same moment or on both sides of a partition. When they read each other's logs, the one
// with the higher number takes it back.
import { hash } from 'node:crypto'
import { LruMap } from '@halley/model'
import { BittorrentError } from '../errors.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { NEVER, Table } from '../ledger/table.ts'
import { KEY_BYTES, keyBytes, keyText } from '../policy/keys.ts'

/** Uploaded and downloaded. */
export type Bytes = readonly [number, number]

export interface Report {
  readonly key: string
  readonly infoHash: Uint8Array
  readonly peerId: Uint8Array
  /** A total that is undefined stays as it was. */
  readonly bytes: readonly [number | undefined, number | undefined]
  readonly isStart: boolean
  /** Reports of the same channel arrive in order. */
  readonly channel: 4 | 6
}

/** Offsets in a session. `start` counts how often the client's totals began again, last `at`. The report raised them `from` … `to`. */
const SESSION = { start: 20, to: 24, from: 40, at: 56, gateway: 60, expiry: 64 } as const
/** Offsets in what one gateway has credited to a key. `changes` sums all changes, so it also grows when bytes are taken back. */
const CREDIT = {
  gateway: KEY_BYTES,
  changes: KEY_BYTES + 4,
  bytes: KEY_BYTES + 12,
  expiry: KEY_BYTES + 28
} as const

/** A client that was silent for longer than this, as on a sleeping laptop, is credited its totals again. */
const SESSION_SECONDS = 3 * 86_400
/** Within this time, a lower report was overtaken by a later one. After it, the client has restarted without saying so. */
const OVERTAKEN_SECONDS = 60
/** Sessions and channels of the whole network: 80 bytes each. */
const MAX_SESSIONS = 8_000_000
/** Increases that can be taken back: about 300 bytes each. */
const MAX_INCREASES = 50_000

interface Increase {
  readonly start: number
  readonly from: Bytes
  readonly to: Bytes
}

export class Traffic {
  readonly #ledger: Ledger
  readonly #sessions: Sessions
  readonly #credits: Credits
  /** The last increase that this gateway has credited, by session. */
  readonly #credited = new LruMap<string, Increase & { readonly key: string }>(MAX_INCREASES)

  constructor(ledger: Ledger) {
    this.#ledger = ledger
    this.#sessions = ledger.add(new Sessions((source, at) => this.#takeBack(source, at)))
    this.#credits = ledger.add(new Credits())
  }

  of(key: string): Bytes {
    return this.#credits.totals.get(key) ?? [0, 0]
  }

  /** Resolves when the bytes are durable. @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE */
  report(report: Report): Promise<void> {
    if (this.#sessions.size >= MAX_SESSIONS && this.#find(report, report.channel) === 0)
      throw new BittorrentError('SWARM_BUSY', 'the tracker is full', { allowed: MAX_SESSIONS })
    return this.#ledger.commit(() => this.#report(report))
  }

  /** The row of the report's session, or of one of its channels, or 0. Leaves its key in the draft. */
  #find({ key, infoHash, peerId }: Report, channel?: number): number {
    const { draft } = this.#sessions
    const name = Buffer.concat([infoHash, peerId, Buffer.from(`${key} ${channel}`)])
    hash('sha256', name, 'buffer').copy(draft, 0, 0, SESSION.start)
    return this.#sessions.find(draft)
  }

  #read(report: Report, channel?: number): (Increase & { at: number; isSilent: boolean }) | undefined {
    const row = this.#find(report, channel)
    if (row === 0) return undefined
    const { bytes } = this.#sessions
    const reportedAt = this.#sessions.expiryOf(row) - SESSION_SECONDS
    const isSilent = this.#ledger.seconds - reportedAt > OVERTAKEN_SECONDS
    return { ...increaseAt(bytes, row), at: bytes.readUInt32BE(row + SESSION.at), isSilent }
  }

  #write(report: Report, channel: number | undefined, { start, from, to }: Increase, at: number): void {
    const { draft } = this.#sessions
    this.#find(report, channel)
    draft.writeUInt32BE(start, SESSION.start)
    writeBytes(to, draft, SESSION.to)
    writeBytes(from, draft, SESSION.from)
    draft.writeUInt32BE(at, SESSION.at)
    draft.writeUInt32BE(this.#ledger.gateway, SESSION.gateway)
    draft.writeUInt32BE(this.#ledger.seconds + SESSION_SECONDS, SESSION.expiry)
    this.#ledger.write(this.#sessions)
  }

  #report(report: Report): void {
    const { key, bytes: given, isStart, channel } = report
    const { seconds } = this.#ledger
    const session = this.#read(report)
    const last = session ?? { start: 0, to: [0, 0] as const, at: seconds, isSilent: false }
    const own = this.#read(report, channel)
    const reported = each((way) => given[way] ?? last.to[way])
    const isBelow = ({ to }: { to: Bytes }) => reported[0] < to[0] || reported[1] < to[1]
    const isBehind = own !== undefined && own.start < last.start
    // This channel still reports the totals from before the restart.
    if (isBehind && !isStart && !isBelow(own) && seconds - last.at <= OVERTAKEN_SECONDS) return
    const hasRestartedHere = own !== undefined && !isBehind && isBelow(own) && (isStart || own.isSilent)
    const isRestart = hasRestartedHere || (last.isSilent && isBelow(last))
    const start = last.start + (isRestart ? 1 : 0)
    const at = isRestart ? seconds : last.at
    const from = each((way) => (isRestart && given[way] !== undefined ? 0 : last.to[way]))
    const to = each((way) => Math.max(from[way], reported[way]))
    this.#write(report, channel, { start, from: reported, to: reported }, at)
    if (session === undefined && isZero(reported)) return
    this.#write(report, undefined, { start, from, to }, at)
    const increase = each((way) => to[way] - from[way])
    if (isZero(increase)) return
    // Increases that follow each other here are one range, all of which the other side of a partition may credit too.
    const name = this.#sessions.draft.toString('latin1', 0, SESSION.start)
    const before = this.#credited.get(name)
    const isJoined = before?.start === start && before.to[0] === from[0] && before.to[1] === from[1]
    this.#credited.set(name, { key, start, from: isJoined ? before.from : from, to })
    this.#credit(key, increase)
  }

  /** Takes back what another gateway's session has credited too. */
  #takeBack(source: Buffer, at: number): void {
    if (this.#credited.size === 0 || source.readUInt32BE(at + SESSION.gateway) >= this.#ledger.gateway) return
    const name = source.toString('latin1', at, at + SESSION.start)
    const ours = this.#credited.peek(name)
    const theirs = increaseAt(source, at)
    if (ours?.start !== theirs.start) return
    const twice = each((way) =>
      Math.max(0, Math.min(ours.to[way], theirs.to[way]) - Math.max(ours.from[way], theirs.from[way]))
    )
    if (isZero(twice)) return
    const from = each((way) => (twice[way] > 0 ? Math.min(ours.to[way], theirs.to[way]) : ours.from[way]))
    this.#credited.set(name, { ...ours, from })
    // The ledger counts a failure, and writes the change with its next round.
    this.#ledger.commit(() => this.#credit(ours.key, [-twice[0], -twice[1]])).catch(() => {})
  }

  #credit(key: string, change: Bytes): void {
    const { draft, bytes } = this.#credits
    draft.set(keyBytes(key))
    draft.writeUInt32BE(this.#ledger.gateway, CREDIT.gateway)
    const row = this.#credits.find(draft)
    const before = bytesAt(bytes, row + CREDIT.bytes)
    draft.writeDoubleBE(
      bytes.readDoubleBE(row + CREDIT.changes) + Math.abs(change[0] + change[1]),
      CREDIT.changes
    )
    writeBytes(
      each((way) => before[way] + change[way]),
      draft,
      CREDIT.bytes
    )
    draft.writeUInt32BE(NEVER, CREDIT.expiry)
    this.#ledger.write(this.#credits)
  }
}

class Sessions extends Table {
  readonly #onRecord: (source: Buffer, at: number) => void

  /** @param onRecord sees each record, also one that loses */
  constructor(onRecord: (source: Buffer, at: number) => void) {
    super({ type: 3, keyBytes: SESSION.start, recordBytes: SESSION.expiry + 4 })
    this.#onRecord = onRecord
  }

  override merge(source: Buffer, at: number, isOurs: boolean, now: number): void {
    this.#onRecord(source, at)
    super.merge(source, at, isOurs, now)
  }
}

class Credits extends Table {
  /** The sums of all gateways, by key. */
  readonly totals = new Map<string, Bytes>()

  constructor() {
    super({ type: 4, keyBytes: CREDIT.changes, recordBytes: CREDIT.expiry + 4 })
  }

  protected override entered(row: number): void {
    this.#count(row, 1)
  }

  protected override leaving(row: number): void {
    this.#count(row, -1)
  }

  #count(row: number, sign: 1 | -1): void {
    const key = keyText(this.bytes.subarray(row, row + KEY_BYTES))
    const [total, bytes] = [this.totals.get(key) ?? [0, 0], bytesAt(this.bytes, row + CREDIT.bytes)]
    this.totals.set(
      key,
      each((way) => total[way] + sign * bytes[way])
    )
  }
}

function each(of: (way: 0 | 1) => number): Bytes {
  return [of(0), of(1)]
}

function isZero([uploaded, downloaded]: Bytes): boolean {
  return uploaded === 0 && downloaded === 0
}

function increaseAt(source: Buffer, at: number): Increase {
  const start = source.readUInt32BE(at + SESSION.start)
  return { start, from: bytesAt(source, at + SESSION.from), to: bytesAt(source, at + SESSION.to) }
}

// Doubles that are not negative have the same order as their bytes, which the tables compare.
function bytesAt(source: Buffer, at: number): Bytes {
  return [source.readDoubleBE(at), source.readDoubleBE(at + 8)]
}

function writeBytes([uploaded, downloaded]: Bytes, target: Buffer, at: number): void {
  target.writeDoubleBE(uploaded, at)
  target.writeDoubleBE(downloaded, at + 8)
}

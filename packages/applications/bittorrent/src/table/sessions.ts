// Ensures that the amounts that a BitTorrent client reports are counted once, even if it reports
// them to several gateways. This is a table of the ledger, which replicates it between the gateways
// (../ledger/ledger.ts).
//
// A client reports running totals. Its session holds the last ones, and only the increase is
// credited to an account: bytes to a user's key (traffic.ts), or a completed download to a swarm
// (swarm-table.ts).
//
// Two gateways may credit the same increase, at the same moment or on both sides of a partition.
// When they read each other's logs, the one with the higher gateway number takes the overlap back.
// Until then, the overlap is the account's excess, which readers subtract:
//
//   gateway 1 credits 100 → 300
//   gateway 2 credits 100 → 250     the overlap is 150, which gateway 2 takes back
import { hash } from 'node:crypto'
import { LruMap } from '@halley/basics'
import type { Ledger } from '../ledger/ledger.ts'
import { Table } from '../ledger/table.ts'

/** Two totals, such as uploaded and downloaded bytes. */
export type Totals = readonly [number, number]

/** A step of the totals, `from` the earlier report `to` the later one. */
export interface Session {
  /**
   * How often the client has restarted, and so begun its totals again. Only increases with the same
   * number can overlap.
   */
  readonly start: number
  readonly from: Totals
  readonly to: Totals
  /**
   * The second at which the totals last began again. Some users of this table keep another number
   * of 32 bits here.
   */
  readonly at: number
}

/**
 * Byte offsets in a record. The key is the session's name: 8 bytes of a hash of the account, and 12
 * of a hash of the client. A record whose `to` is zero takes back the amount in its `from`.
 */
const SESSION = { client: 8, start: 20, to: 24, from: 40, at: 56, gateway: 60, expiry: 64 } as const

/**
 * How many of its own increases a gateway remembers, so that it can take them back: about 300 bytes
 * each.
 */
const MAX_INCREASES = 50_000
/** A gateway that is running takes an increase back within this time. */
const TAKE_BACK_SECONDS = 10

export const NOTHING: Totals = [0, 0]

interface SessionsOptions {
  /** Marks the table's records in the logs. */
  readonly type: number
  /** How long a session is kept after its last report. */
  readonly seconds: number
  /**
   * Adds to an account; the change is negative when it is taken back. It runs within
   * `Ledger.commit`.
   */
  readonly credit: (account: string, change: Totals, subject: string) => void
  /** Whether two gateways' increases of a session can be the same. Default: true. */
  readonly canOverlap?: (a: Session, b: Session) => boolean
}

export class Sessions extends Table {
  readonly #ledger: Ledger
  readonly #options: SessionsOptions
  /** The last increase that this gateway has credited, by session. */
  readonly #credited = new LruMap<
    string,
    Session & { readonly account: string; readonly subject: string }
  >(MAX_INCREASES)
  /** What was credited twice and not yet taken back, by the hash of the account, and by session. */
  readonly #excess = new Map<
    string,
    Map<string, { readonly twice: Totals; readonly until: number }>
  >()

  constructor(ledger: Ledger, options: SessionsOptions) {
    super({ type: options.type, keyBytes: SESSION.start, recordBytes: SESSION.expiry + 4 })
    this.#ledger = ledger
    this.#options = options
  }

  static nameOf(account: string, client: string): string {
    return (
      digestOf(account).slice(0, SESSION.client) +
      digestOf(client).slice(SESSION.client, SESSION.start)
    )
  }

  /** The session with this name. `age` is the number of seconds since its last report. */
  read(name: string): (Session & { readonly age: number }) | undefined {
    this.draft.write(name, 'latin1')
    const row = this.find(this.draft)
    if (row === 0) return undefined
    return { ...sessionAt(this.bytes, row), age: this.#ageOf(this.bytes, row) }
  }

  /**
   * Writes the session without crediting anything. Like `raise`, it may be called only within
   * `Ledger.commit`.
   */
  write(name: string, { start, from, to, at }: Session): void {
    const { draft } = this
    draft.write(name, 'latin1')
    draft.writeUInt32BE(start, SESSION.start)
    writeTotals(to, draft, SESSION.to)
    writeTotals(from, draft, SESSION.from)
    draft.writeUInt32BE(at, SESSION.at)
    draft.writeUInt32BE(this.#ledger.gateway, SESSION.gateway)
    draft.writeUInt32BE(this.#ledger.seconds + this.#options.seconds, SESSION.expiry)
    this.#ledger.write(this)
  }

  /** Writes the session, and credits its increase. @param subject is passed on to `credit` */
  raise(name: string, account: string, session: Session, subject = ''): void {
    const { start, from, to, at } = session
    this.write(name, session)
    const increase = increaseOf(session)
    if (isZero(increase)) return
    // Consecutive increases are remembered as one range, because the other side of a partition may
    // credit all of it too.
    const before = this.#credited.get(name)
    const isJoined = before?.start === start && before.to[0] === from[0] && before.to[1] === from[1]
    this.#credited.set(name, {
      account,
      subject,
      start,
      from: isJoined ? before.from : from,
      to,
      at
    })
    this.#options.credit(account, increase, subject)
  }

  get hasExcess(): boolean {
    return this.#excess.size > 0
  }

  /** The amount that was credited to the account twice, and has not been taken back yet. */
  excessOf(account: string): Totals {
    const sessions = this.hasExcess
      ? this.#excess.get(digestOf(account).slice(0, SESSION.client))
      : undefined
    if (sessions === undefined) return NOTHING
    return each((index) =>
      sessions.values().reduce((all, { twice }) => all + Math.max(0, twice[index]), 0)
    )
  }

  override merge(source: Buffer, at: number, isOurs: boolean, now: number): void {
    this.#compare(source, at)
    super.merge(source, at, isOurs, now)
  }

  override expire(now: number, count: number): void {
    super.expire(now, count)
    for (const [account, sessions] of this.#excess) {
      for (const [name, { until }] of sessions) if (until <= now) sessions.delete(name)
      if (sessions.size === 0) this.#excess.delete(account)
    }
  }

  /**
   * Looks for an increase that was credited twice. This runs before each merge, so it also sees
   * records that lose the merge, as one that takes back does. Only recent records change the
   * excess: an overlap with another gateway's record in the table (`row`, 0 if there is none)
   * raises it, and a record that takes back lowers it.
   */
  #compare(source: Buffer, at: number): void {
    const theirs = sessionAt(source, at)
    const gateway = source.readUInt32BE(at + SESSION.gateway)
    const name = source.toString('latin1', at, at + SESSION.start)
    if (this.#ageOf(source, at) < TAKE_BACK_SECONDS) {
      const row = this.find(source, at)
      if (isZero(theirs.to)) this.#addExcess(name, negated(theirs.from))
      else if (row !== 0 && this.bytes.readUInt32BE(row + SESSION.gateway) !== gateway)
        this.#addExcess(name, this.#overlapOf(theirs, sessionAt(this.bytes, row)))
    }
    if (gateway < this.#ledger.gateway) this.#takeBack(name, theirs)
  }

  #addExcess(name: string, change: Totals): void {
    if (isZero(change)) return
    const account = name.slice(0, SESSION.client)
    const sessions = this.#excess.get(account) ?? new Map()
    const twice = sum(sessions.get(name)?.twice ?? NOTHING, change)
    this.#excess.set(
      account,
      sessions.set(name, { twice, until: this.#ledger.seconds + TAKE_BACK_SECONDS })
    )
  }

  /**
   * If this gateway has credited a part of another gateway's increase too, takes that part back.
   */
  #takeBack(name: string, theirs: Session): void {
    const ours = this.#credited.peek(name)
    const twice = ours === undefined ? NOTHING : this.#overlapOf(ours, theirs)
    if (ours === undefined || isZero(twice)) return
    // The remembered increase now begins after the overlap, so that no part of it is taken back
    // twice.
    const from = each((index) =>
      twice[index] > 0 ? Math.min(ours.to[index], theirs.to[index]) : ours.from[index]
    )
    this.#credited.set(name, { ...ours, from })
    const change = () => {
      this.write(name, { start: ours.start, from: twice, to: NOTHING, at: 0 })
      this.#options.credit(ours.account, negated(twice), ours.subject)
    }
    // The ledger counts a failure, and writes the change with its next round.
    this.#ledger.commit(change).catch(() => {})
  }

  #overlapOf(a: Session, b: Session): Totals {
    if (a.start !== b.start || this.#options.canOverlap?.(a, b) === false) return NOTHING
    return each((index) =>
      Math.max(0, Math.min(a.to[index], b.to[index]) - Math.max(a.from[index], b.from[index]))
    )
  }

  #ageOf(source: Buffer, at: number): number {
    return this.#ledger.seconds + this.#options.seconds - source.readUInt32BE(at + SESSION.expiry)
  }
}

/** Builds a pair of totals by computing each of the two, by its index. */
export function each(of: (index: 0 | 1) => number): Totals {
  return [of(0), of(1)]
}

/** @param sign -1 subtracts `b` */
export function sum(a: Totals, b: Totals, sign: 1 | -1 = 1): Totals {
  return each((index) => a[index] + sign * b[index])
}

export function increaseOf({ from, to }: Pick<Session, 'from' | 'to'>): Totals {
  return sum(to, from, -1)
}

export function isZero([first, second]: Totals): boolean {
  return first === 0 && second === 0
}

// Doubles that are not negative have the same order as their bytes, which the tables compare.
export function totalsAt(source: Buffer, at: number): Totals {
  return [source.readDoubleBE(at), source.readDoubleBE(at + 8)]
}

export function writeTotals([first, second]: Totals, target: Buffer, at: number): void {
  target.writeDoubleBE(first, at)
  target.writeDoubleBE(second, at + 8)
}

function negated(totals: Totals): Totals {
  // `0 - x` gives 0 where `-x` would give -0, which has other bytes.
  return each((index) => 0 - totals[index])
}

function sessionAt(source: Buffer, at: number): Session {
  return {
    start: source.readUInt32BE(at + SESSION.start),
    from: totalsAt(source, at + SESSION.from),
    to: totalsAt(source, at + SESSION.to),
    at: source.readUInt32BE(at + SESSION.at)
  }
}

function digestOf(text: string): string {
  return hash('sha256', text, 'binary')
}

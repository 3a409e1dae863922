// Counts for how long each user of a private tracker seeds each torrent, and how often the user
// completes it. traffic.ts calls this for each report.
//
// It uses a table of sessions (sessions.ts). A session is a step of two totals, `from` one report
// `to` the next. `raise` stores a session and credits its increase to the user, whereas `write`
// only stores it. The table holds two kinds of session here:
//
// - One for each user's key and torrent. Its first total is the second up to which seeding time was
//   credited, and its second total counts completed downloads. So two clients that seed at the same
//   time, or one client with two addresses, earn each second only once.
// - One for each client, with its last report. Its first total is the time of that report in
//   milliseconds, and its `at` holds the flags SEEDS and HAS_COMPLETED.
import type { Report } from '../swarms.ts'
import { increaseOf, isZero, NOTHING, Sessions, type Totals } from './sessions.ts'

const SEEDS = 1
const HAS_COMPLETED = 2

/**
 * Call this only within `Ledger.commit`.
 * @param now the ledger's time, in milliseconds since 1970
 * @returns the seconds and the completed downloads that the report adds
 */
export function creditSeeding(sessions: Sessions, report: Report, now: number): Totals {
  const { key, infoHash, peerId, event, seed, lifetimeMs } = report
  const torrent = Buffer.from(infoHash).toString('latin1')
  const client = Sessions.nameOf(key, torrent + Buffer.from(peerId).toString('latin1'))
  const last = sessions.read(client)
  // A client's session is reused here: `to[0]` is the time of its last report, and `at` has flags.
  const lastMs = last?.to[0] ?? 0
  const flags = last?.at ?? 0
  // Of two records, the table keeps the one with the greater bytes (../ledger/table.ts). So the
  // time has to grow with each report, even if another gateway's clock is ahead.
  const nowMs = Math.max(now, lastMs + 1)
  const wasSeed = (flags & SEEDS) !== 0
  const isSeed = seed ?? (event === 'completed' || wasSeed)
  // A client that starts to download again can complete again.
  const hadCompleted = (flags & HAS_COMPLETED) !== 0 && (isSeed || event !== 'started')
  const completes = event === 'completed' && isSeed && !hadCompleted
  const newFlags =
    (isSeed && event !== 'stopped' ? SEEDS : 0) | (hadCompleted || completes ? HAS_COMPLETED : 0)
  if (newFlags !== 0 || flags !== 0)
    sessions.write(client, { start: 0, from: [nowMs, 0], to: [nowMs, 0], at: newFlags })
  // Time counts only if the peer has not expired since its last report, because an expired peer was
  // offered to nobody.
  const hasSeeded = wasSeed && isSeed && nowMs - lastMs <= lifetimeMs
  if (!hasSeeded && !completes) return NOTHING
  const name = Sessions.nameOf(key, torrent)
  // The user's session for the torrent holds [last credited second, completed downloads].
  const credited = sessions.read(name)?.to ?? NOTHING
  // Seconds that the user's other clients have already earned are skipped.
  const secondAt = (ms: number) => Math.max(credited[0], hasSeeded ? Math.floor(ms / 1_000) : 0)
  const from = [secondAt(lastMs), credited[1]] as const
  const session = {
    start: 0,
    from,
    to: [secondAt(nowMs), from[1] + Number(completes)] as const,
    at: 0
  }
  const increase = increaseOf(session)
  if (!isZero(increase)) sessions.raise(name, key, session, torrent)
  return increase
}

// Distinguishes the data that clients have written from the bookkeeping of the groups. A mere read
// creates the groups, and a refused call leaves a receipt. Neither counts as data. A node without
// data can still abandon its groups and rejoin its former cluster
// (network/src/cluster/greeting.ts).
import { KEYS } from '../objects/format.ts'
import type { Change } from './journal.ts'
import { ENTRY } from './layout.ts'

const BOOKKEEPING: readonly string[] = [KEYS.clocks, KEYS.receipt, KEYS.receiptBytes]

/** Matches a key of a group's log or state (layout.ts). Captures `l` or `d`, and the rest. */
const OF_GROUP = /^(?:G.|H..)([ld])(.*)/s

/**
 * Whether a change of the disk stores a client's write. An entry of a log counts even if it is not
 * known to be committed, or is damaged.
 */
export function storesData([key, value]: Change): boolean {
  const [, part, rest = ''] = OF_GROUP.exec(key) ?? []
  if (part === undefined || value === null) return false
  if (part === 'd') return isData(rest)
  return ENTRY.tryDecode(value)?.changes.some(([changed]) => isData(changed)) ?? true
}

function isData(stateKey: string): boolean {
  return !BOOKKEEPING.includes(stateKey.charAt(0))
}

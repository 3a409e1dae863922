// Tells what clients have written from what the groups store for themselves. A mere read creates
// the groups, and a refused call leaves a receipt. Neither makes a node hold data, so it can still
// give these groups up and rejoin its former cluster (network/src/cluster/greeting.ts).
import { KEYS } from '../objects/format.ts'
import type { Change } from './journal.ts'
import { ENTRY } from './layout.ts'

const BOOKKEEPING: readonly string[] = [KEYS.clocks, KEYS.receipt, KEYS.receiptBytes]

/** A key of a group's log or state (layout.ts): which of the two, and the rest. */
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

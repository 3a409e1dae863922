// Raises the revisions of all ordered objects before an import. Revisions are fencing tokens, so they have to be above all that the source
// has handed out, also after the export or backup was made.
import { wallMs } from '@halley/clock'
import { FORMS } from '@halley/model'
import type { Status } from 'halley'
import type { Retries } from '../retries.ts'

/** The source had ordered objects, and its highest revision was this one at that time. */
export interface SourceRevision {
  readonly revision: number
  readonly at: number
}

/** A recovery takes revisions to the wall clock at this rate (order/src/groups/seats.ts). No group is as fast. */
const PER_MS = 2 ** 16 / 1_000

/** Allows for clocks that differ by twelve days, or for seven recoveries of the source that the export does not know of. */
const MARGIN = 2 ** 36

export const NOT_RAISED =
  'revisions may be lower than at the source, because some nodes run an older version. Update all nodes, and run this command again'

/** Returns false if some node is too old. As a leader, it would go back to the low revisions. */
export async function raiseRevisions(retries: Retries, source?: SourceRevision): Promise<boolean> {
  const { programs }: Partial<Status> = (await retries.ask({ method: 'GET', path: '/v1/status' })).body
  if (programs === undefined || [programs, ...programs.others].some(({ forms = 0 }) => forms < FORMS.raised))
    return false
  const now = wallMs()
  const reached = source === undefined ? 0 : source.revision + Math.max(0, now - source.at) * PER_MS
  const above = Math.ceil(Math.max(now * PER_MS, reached)) + MARGIN
  await retries.ask({ method: 'POST', path: '/v1/cuts', body: { leaseMs: 0, above } })
  return true
}

// Keeps the revisions of ordered objects growing across an import. Applications use revisions as
// fencing tokens, so afterwards they have to exceed all that the source cluster has handed out,
// including those after the export or backup was made.
import { randomUUID } from 'node:crypto'
import { CliError, isTransient, type Retries } from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { decodeContext, orderedKey, REVISIONS_PER_MS } from '@halley/model'
import type { GroupView } from 'halley'

/**
 * What an export or a backup knows of its source. A stored file may lack the cluster and the
 * revision.
 */
export interface Source {
  /** The id in the contexts of its ordered objects. */
  readonly cluster?: string | undefined
  /** The highest revision at the time `at`. */
  readonly revision?: number | undefined
  readonly at: number
}

/**
 * The revisions are raised this much further than the source is estimated to have got. That allows
 * for clocks that differ by twelve days, or for seven recoveries (`halley recover`) of the source
 * that the export does not know of.
 */
const MARGIN = 2 ** 36

/**
 * The id of the cluster, and the range of its groups' revisions. Undefined if it has no groups, or
 * the node cannot tell.
 */
export async function readRevisions(retries: Retries) {
  try {
    const { groups } = await retries.get<{ groups: GroupView[] }>('/v1/groups')
    if (groups.length === 0) return undefined
    // The context of an absent object names the cluster, and no handler runs for it.
    const key = randomUUID()
    const context = await retries.contextOfAbsent(`/v1/ordered/${key}`)
    const [cluster] =
      context === undefined ? [] : Object.keys(decodeContext(orderedKey(key), context))
    // An absent object has the odd revision after that of its group.
    const revisions = groups.map(({ revision }) => revision + 1)
    return { cluster, lowest: Math.min(...revisions), highest: Math.max(...revisions) }
  } catch (error) {
    if (error instanceof CliError && !isTransient(error)) return undefined
    throw error
  }
}

/** Raises the revisions above those of the source, if necessary. */
export async function raiseRevisions(retries: Retries, source: Source): Promise<void> {
  const { cluster, revision = 0, at } = source
  const here = await readRevisions(retries)
  // An import into the source itself needs no raise. The same id does not prove that, though: a
  // cluster that was started on older copies has it too, but lower revisions.
  if (cluster !== undefined && here?.cluster === cluster && here.highest >= revision) return
  const now = wallMs()
  // The highest revision that the source can have reached by now, which is the greater of two. A
  // recovery sets the revisions by the clock. And writes since the export have added at most
  // REVISIONS_PER_MS for each millisecond.
  const reached = Math.ceil(
    Math.max(now * REVISIONS_PER_MS, revision + Math.max(0, now - at) * REVISIONS_PER_MS)
  )
  if ((here?.lowest ?? 0) >= reached) return
  await retries.post('/v1/cuts', { leaseMs: 0, above: reached + MARGIN })
}

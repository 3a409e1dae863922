// Links an object that is created again to the deleted or expired objects that had its key. Each
// creation begins an incarnation, whose id is `born`. If the put is signed with the creator's key
// (ownership.ts), the new object names the incarnations that it follows.
//
// That matters if a concurrent write has kept one of those alive. The old version then gets the new
// object's code (reconcile.ts), and cannot outrank the new object (seniority.ts).
//
// Only the nodes that hold an object know its incarnation, so a stranger cannot claim to follow it.
import { INCARNATION_DIGITS } from '../settings/limits.ts'
import { hex, list, struct } from '../wire/codecs.ts'

export interface Predecessors {
  /**
   * The version's own incarnation. The field is void in a copy that has got another one, such as by
   * an import.
   */
  readonly of: string
  /** The latest first. */
  readonly incarnations: readonly string[]
}

const REMEMBERED = 4
const INCARNATION = hex(INCARNATION_DIGITS)

export const PREDECESSORS = struct({ of: INCARNATION, incarnations: list(INCARNATION, REMEMBERED) })

interface Version {
  readonly born: string
  readonly predecessors?: Predecessors
}

export function predecessorsOf({ born, predecessors }: Version): readonly string[] {
  return predecessors?.of === born ? predecessors.incarnations : []
}

/** The first version of an object, which takes the place of one that was deleted or has expired. */
export function following<V extends Version>(version: V, ended: Version): V {
  const incarnations = [ended.born, ...predecessorsOf(ended)].slice(0, REMEMBERED)
  return { ...version, predecessors: { of: version.born, incarnations } }
}

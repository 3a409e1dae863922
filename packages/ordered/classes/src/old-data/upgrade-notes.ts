// Reads the upgrade notes in the bundles of old releases. A bundle of 0.4.0 has a comment that
// lists what its onUpgrade writes. That release answered queries from the stored index unless the
// list named an indexed field. Upgraded copies show the changes better, so the notes are now used
// only for an instance whose upgrade fails, and which therefore has no copy (../classes/shapes.ts).
import { meaningOf } from '@halley/model'

export interface UpgradeNotes {
  /** A hash of the text of onUpgrade. Undefined in a bundle of 0.3.0. */
  readonly digest: string | undefined
  /**
   * Each expression that writes. Its path may lack its beginning, and ends with `*` if it names no
   * property.
   */
  readonly writes: readonly { readonly path: string; readonly digest: string }[]
}

/** The digest of a write that depends on code which the compiler did not read. */
const UNSEEN = 'unseen'

/** Undefined for a bundle of 0.5.0 or later. */
export function upgradeNotesOf(code: string): UpgradeNotes | undefined {
  if (meaningOf(code).omitsFailedUpgrades) return undefined
  const [digest, ...pairs] = /^\/\/ halley upgrade: (.+)$/m.exec(code)?.[1]?.split(' ') ?? []
  const writes = pairs.map((pair) => {
    const [path = '', digest = UNSEEN] = pair.split('=')
    return { path: Buffer.from(path, 'base64url').toString(), digest }
  })
  return { digest, writes }
}

/**
 * Whether only the later version has a write that may reach the path.
 * @param isPrimitive the field holds a primitive, so code that is given its value cannot change it
 */
export function hasNewWrite(
  path: string,
  earlier: UpgradeNotes,
  later: UpgradeNotes,
  isPrimitive: boolean
): boolean {
  const names = path.split('.')
  return later.writes.some((write) => {
    if (write.digest !== UNSEEN && earlier.writes.some(({ digest }) => digest === write.digest))
      return false
    if (write.path.endsWith('*'))
      return write.path === '*' || (!isPrimitive && write.path === `${names[0]}.*`)
    // The write's path may lack its beginning, so it counts if the last name of either path occurs
    // anywhere in the other.
    const written = write.path.split('.')
    return names.includes(written.at(-1) as string) || written.includes(names.at(-1) as string)
  })
}

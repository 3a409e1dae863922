// Why a version that was written concurrently with a deploy could not be upgraded to the new code. The version keeps the reason, for an inspection, and so
// that the same code does not try again.
import { flagged, hex, optional, text } from '../wire/codecs.ts'

export interface UpgradeFailure {
  /** The SHA-256 of the new code. */
  readonly codeHash: string
  /** The error code. */
  readonly code: string
  /** It may quote the state, so an inspection shows it only to those who could see that. */
  readonly message?: string | undefined
}

export const UPGRADE_FAILURE_CHARACTERS = 250

export const UPGRADE_FAILURE = flagged({
  codeHash: hex(64),
  code: text(64),
  message: optional(text(UPGRADE_FAILURE_CHARACTERS))
})

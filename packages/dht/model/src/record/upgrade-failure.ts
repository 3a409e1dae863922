// Why a version that was written concurrently with a deploy could not be upgraded to the new code.
// The version keeps the reason, for an inspection, and so that the same code does not try again.
import { flagged, hex, optional, struct, text } from '../wire/codecs.ts'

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

export interface StoredUpgradeFailure {
  /** The hash of the version's own code. The field is void in a version with other code. */
  readonly of: string
  readonly failure: UpgradeFailure
}

export const STORED_UPGRADE_FAILURE = struct({ of: hex(64), failure: UPGRADE_FAILURE })

/** In place of an error code: the upgrade has yet to run. Only `awaiting` writes it. */
const NOT_TRIED = 'NOT_TRIED'

interface Version {
  readonly code?: { readonly hash: string }
  readonly upgradeFailure?: StoredUpgradeFailure
}

/** The hash of the code to which the version has yet to be upgraded, if it names one. */
export function awaitedCodeOf({ code, upgradeFailure }: Version): string | undefined {
  return upgradeFailure?.of === code?.hash ? upgradeFailure?.failure.codeHash : undefined
}

export function failedUpgradeOf(version: Version): UpgradeFailure | undefined {
  const failure = version.upgradeFailure?.failure
  return awaitedCodeOf(version) === undefined || failure?.code === NOT_TRIED ? undefined : failure
}

/**
 * For an export: the version with a note that it awaits its upgrade to the code of the second
 * version. It then needs no history to be recognised as replaced.
 */
export function awaiting<V extends Version>(version: V, { code }: Version): V {
  if (version.code === undefined || code === undefined || awaitedCodeOf(version) === code.hash)
    return version
  const failure = { codeHash: code.hash, code: NOT_TRIED }
  return { ...version, upgradeFailure: { of: version.code.hash, failure } }
}

// Hides from an inspection what its caller may not see.
import type { VersionSummary } from './response.ts'

type Failures = Pick<VersionSummary, 'timerFailures' | 'upgradeFailure'>

/** The version without the messages of its failures, which may quote a state that `onGet` hides. */
export function withoutFailureMessages<Version extends Failures>(version: Version): Version {
  const { timerFailures, upgradeFailure } = version
  return {
    ...version,
    ...(timerFailures && { timerFailures: timerFailures.map(({ message: _, ...rest }) => rest) }),
    ...(upgradeFailure && {
      upgradeFailure: { codeHash: upgradeFailure.codeHash, code: upgradeFailure.code }
    })
  }
}

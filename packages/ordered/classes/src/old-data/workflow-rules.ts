// Keeps a deploy from changing the rules of a workflow unnoticed. The rules are the revision of the
// runtime's behaviour that its code was written for (sandbox/src/rules.ts).
//
// A stored version may have the rules of 0.3 or 0.4, which run the steps in a `catch` or `finally`
// block after a cancellation. Today's rules run them only inside `comet.cleanup`, so the same
// source would skip its refunds. The author confirms the move with `export const rules = '0.5'`. A
// rollback needs no confirmation.

import { HalleyError } from '@halley/local-client'
import { hasImpliedRules, sha256 } from '@halley/model'
import { declaredRules, RULES } from '@halley/sandbox/rules'
import { type ClassRecord, servingVersionsOf, takesCalls } from '../classes/record.ts'
import type { Sources } from '../classes/sources.ts'

interface WorkflowCode {
  readonly code: string
  /** The revision that the loaded code reports, if it names one. */
  readonly rules: number | undefined
}

const CONFIRMATION = `"export const rules = '0.5'"`

/**
 * Refuses a deploy that would change the workflow's rules without a confirmation.
 * @param record the workflow before the deploy
 * @throws HalleyError CODE_INVALID
 */
export async function checkRules(
  sources: Sources,
  name: string,
  record: ClassRecord | undefined,
  { code, rules }: WorkflowCode
): Promise<void> {
  // Code whose loaded rules differ from those that it declares is refused, unless it is a stored
  // version. Up to 0.9.0, the compiler gave the 0.4 rules to a file that named none, and an undo
  // deploys such code again.
  const hash = sha256(code)
  const isStored = takesCalls(record) && record.versions.some((version) => version.hash === hash)
  if (rules !== declaredRules(code) && !isStored)
    throw new HalleyError(
      'CODE_INVALID',
      `the workflow ${name} was compiled by an older halley, or exports other rules than '0.5'. Remove any export named "rules", and deploy its source with the halley of this node's release`
    )
  const isConfirmed = rules === RULES.declaredCleanup && !hasImpliedRules(code)
  if (isConfirmed || declaredRules(code) < RULES.declaredCleanup || !takesCalls(record)) return
  for (const version of servingVersionsOf(record)) {
    const former = await sources.getIfKept(version.hash)
    if (former !== undefined && declaredRules(former) >= RULES.declaredCleanup) continue
    const has = former === undefined ? 'has lost its code, and may have' : 'has'
    throw new HalleyError(
      'CODE_INVALID',
      `version ${version.version} of the workflow ${name} ${has} older rules, under which a cancelled run still takes the steps in its catch and finally blocks. The new code takes them only inside comet.cleanup, so it could skip a refund. Wrap each step that undoes earlier work in comet.cleanup(() => …), and confirm that by adding ${CONFIRMATION} to the file. Once that is deployed in full, the line may go`
    )
  }
}

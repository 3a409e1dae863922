// Protects the deploy of a workflow to a node of release 0.9.0.
//
// The rules for cancelling a run changed in release 0.5. So code may replace a version with the
// older rules only if its author confirms the change, with `export const rules = '0.5'`
// (packages/ordered/classes/src/old-data/workflow-rules.ts). A node of 0.9.0 does not check that.
// The command therefore sends such a node only workflows that have the confirmation.
import { CliError, getJson, type Target } from '@halley/cli-kit'
import { hasImpliedRules } from '@halley/model'
import type { Status } from 'halley'

/** @throws CliError CODE_INVALID */
export async function checkNodeGuardsRules(target: Target, code: string): Promise<void> {
  if (!hasImpliedRules(code)) return
  const { programs } = await getJson<Status>(target, '/v1/status')
  if (programs.version !== '0.9.0') return
  throw new CliError(
    'CODE_INVALID',
    `the node runs Halley 0.9.0, which does not check whether this workflow replaces one with older rules, so it could skip a refund. Upgrade the node first. Or wrap each step that undoes earlier work in comet.cleanup(() => …), and confirm that by adding "export const rules = '0.5'" to the file`
  )
}

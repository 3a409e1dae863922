// Reads two facts from a workflow's bundle, which matter because the rules for cancelling a run
// changed in release 0.5. Under the older rules, a cancelled run still takes the steps in its
// `catch` and `finally` blocks. Under today's, it takes them only inside `comet.cleanup`. Workflows
// that were deployed with the older rules keep them (sandbox/src/rules.ts).

/**
 * Whether the bundle has marks: calls that the bundlers of 0.4.0 to 0.9.0 inserted into a
 * workflow's code. From them, the rules of 0.4 infer which code is cleanup
 * (sandbox/src/guest/old-data/marked).
 */
export function hasWorkflowMarks(code: string): boolean {
  return /^.*\n\/\/ halley workflow\nvar comet=[^;]*;var __halley=/.test(code)
}

/**
 * The bundler adds this line to a workflow whose file lacks `export const rules = '0.5'`. The
 * workflow has today's rules all the same, but its author has not confirmed that.
 */
export const IMPLIED_RULES_LINE = '// halley implied rules\n'

/**
 * Whether the bundle has IMPLIED_RULES_LINE. Such a bundle may not replace a workflow with the
 * older rules (ordered/classes/src/old-data/workflow-rules.ts).
 */
export function hasImpliedRules(code: string): boolean {
  return code.includes(`\n${IMPLIED_RULES_LINE}`)
}

// Tells workflows with the rules of 0.4, which only stored code has, from those that replace them.

/**
 * Whether a workflow's bundle has the marks that the 0.4 rules need
 * (sandbox/src/guest/old-data/marked).
 */
export function hasWorkflowMarks(code: string): boolean {
  return /^.*\n\/\/ halley workflow\nvar comet=[^;]*;var __halley=/.test(code)
}

/** A line in the bundle of a workflow whose file lacks `export const rules = '0.5'`. */
export const IMPLIED_RULES_LINE = '// halley implied rules\n'

export function hasImpliedRules(code: string): boolean {
  return code.includes(`\n${IMPLIED_RULES_LINE}`)
}

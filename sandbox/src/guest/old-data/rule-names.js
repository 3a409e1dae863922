// The names by which a workflow's export `rules` selects a revision
// (sandbox/src/rules.ts).

/**
 * From revision 1 on.
 * @type {unknown[]}
 */
export const RULE_NAMES = ['0.3', '0.4', '0.5']

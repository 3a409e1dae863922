// The revisions of the sandbox's behaviour, called its rules. An upgrade must not change what
// deployed code does, or how a workflow's journal replays. So a change that code could notice
// becomes a new revision, which applies only to bundles that declare it
// (docs/internals/ordered.md#rules).

export const RULES = {
  /** Only stored code has this revision. */
  first: 1,
  /**
   * Streams and `DOMException` follow the web's standards. Classes and objects are compiled for it.
   */
  standards: 2,
  /** A workflow declares its cleanup. Workflows are compiled for it. */
  declaredCleanup: 3
} as const

export const LATEST_RULES: number = RULES.declaredCleanup

/**
 * Matches the comment `// halley rules: N`, which a bundle has directly above its line
 * `// halley globals: …`. If a bundle declares no revision, this matches the empty place where the
 * comment would be.
 */
const DECLARATION = /^(?:\/\/ halley rules: (\d{1,4})\n)?(?=\/\/ halley globals: )/m

/**
 * The revision that the code declares, or the first if it has a line of globals but no declaration.
 * Code without that line uses nothing that a revision changes, and counts as `standards`.
 */
export function declaredRules(code: string): number {
  const found = DECLARATION.exec(code)
  return found === null ? RULES.standards : Number(found[1] ?? RULES.first)
}

/**
 * Returns the bundle with its declaration changed to this revision. The revision is part of the
 * text because it cannot change after loading: the code may have kept a reference to a global.
 */
export function withRules(code: string, rules: number): string {
  return declaredRules(code) === rules
    ? code
    : code.replace(DECLARATION, `// halley rules: ${rules}\n`)
}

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
 * A bundle's declaration of its revision, or the place for one, before the line that asks for
 * globals.
 */
const DECLARATION = /^(?:\/\/ halley rules: (\d{1,4})\n)?(?=\/\/ halley globals: )/m

/**
 * The revision that the code declares. Code without globals has nothing that a revision could
 * break.
 */
export function declaredRules(code: string): number {
  const found = DECLARATION.exec(code)
  return found === null ? RULES.standards : Number(found[1] ?? RULES.first)
}

/**
 * The same bundle under other rules. They cannot change once it is loaded, since it may keep a
 * global.
 */
export function withRules(code: string, rules: number): string {
  return declaredRules(code) === rules
    ? code
    : code.replace(DECLARATION, `// halley rules: ${rules}\n`)
}

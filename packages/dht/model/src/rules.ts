// Compatibility levels of the sandbox's behaviour, called revisions of its rules. A new release of Halley must not change what deployed code does, or how a
// workflow's journal replays. So a change that code could notice becomes a new revision, which applies only to bundles that declare it
// (docs/internals/ordered.md#rules).
import { LEVELS } from './peer-version.ts'

export const RULES = {
  /** Up to release 0.3.0. */
  first: 1,
  /** Streams and `DOMException` follow the web's standards. */
  standards: 2,
  /** A workflow declares its cleanup. Only workflows have this revision. */
  declaredCleanup: 3
} as const

export const LATEST_RULES: number = RULES.declaredCleanup

/** What a workflow exports as `rules`, from revision 1 on. */
export const RULE_NAMES: readonly string[] = ['0.3', '0.4', '0.5']

export function rulesNamed(name: string): number | undefined {
  return RULE_NAMES.indexOf(name) + 1 || undefined
}

export function nameOfRules(rules: number): string {
  return RULE_NAMES[rules - 1] ?? `revision ${rules}`
}

/** The latest revision that nodes of this protocol level have. */
export function rulesOfLevel(level: number): number {
  if (level >= LEVELS.release05) return RULES.declaredCleanup
  return level >= LEVELS.fields ? RULES.standards : RULES.first
}

/** A bundle's declaration of its revision, or the empty place for one, before the line that asks for globals (bundle.ts). Releases up to 0.3.0 wrote none. */
const DECLARATION = /^(?:\/\/ halley rules: (\d{1,4})\n)?(?=\/\/ halley globals: )/m

/** The revision that the code declares. Code that asks for no globals has nothing that a revision could break, so it gets `RULES.standards`. */
export function declaredRules(code: string): number {
  const found = DECLARATION.exec(code)
  return found === null ? RULES.standards : Number(found[1] ?? RULES.first)
}

/** The same bundle under other rules. Its top level may keep or extend a global, so the rules cannot change once it is loaded. */
export function withRules(code: string, rules: number): string {
  return declaredRules(code) === rules ? code : code.replace(DECLARATION, `// halley rules: ${rules}\n`)
}

/** A line that keeps earlier releases of Halley from loading the code. They would begin a run under their own rules, in which it could not clean up. */
const GUARD = `if(!globalThis[Symbol.for("halley.run")].comet.cleanup)throw new Error("a workflow with rules = '0.5' needs Halley 0.5.0 or later");\n`

/** A workflow's bundle as it is deployed with these rules. */
export function workflowUnder(code: string, rules: number): string {
  const revised = withRules(code, rules)
  const needsGuard = rules >= RULES.declaredCleanup && !code.includes(GUARD)
  return needsGuard ? revised.replace(DECLARATION, (declaration) => GUARD + declaration) : revised
}

/** Whether a workflow's bundle has the marks that revision 2 needs (packages/ordered/aso/src/workflows/marked/marks.ts). */
export function hasWorkflowMarks(code: string): boolean {
  return /^.*\n\/\/ halley workflow\nvar comet=[^;]*;var __halley=/.test(code)
}

/** Whether a deploy may give this workflow the revision of its previous version: it can run under every revision, and declares the bundler's default. */
export function mayInheritRules(code: string): boolean {
  return hasWorkflowMarks(code) && declaredRules(code) === RULES.standards
}

// The revisions of the rules by which the sandbox runs a bundle. A release cannot change what deployed code does, or how a journal replays.
// So a change that code could notice becomes a new revision, which only bundles that declare it get (docs/internals/workflows.md#rules).
import { FORMS } from './peer-version.ts'

export const RULES = {
  /** Up to release 0.3.0. */
  first: 1,
  /** Streams and `DOMException` follow the web's standards. */
  standards: 2
} as const

export const LATEST_RULES: number = RULES.standards

/** The latest revision that nodes of this protocol level have. */
export function rulesOfLevel(level: number): number {
  return level >= FORMS.fields ? RULES.standards : RULES.first
}

/** The declaration is the line before the one that asks for globals (bundle.ts). Releases up to 0.3.0 wrote none, and ignore it. */
const DECLARATION = /^(?:\/\/ halley rules: (\d{1,4})\n)?(?=\/\/ halley globals: )/m

/** The revision that the code declares. Code that asks for no globals has nothing that a revision could break, so it gets the latest. */
export function declaredRules(code: string): number {
  const found = DECLARATION.exec(code)
  return found === null ? LATEST_RULES : Number(found[1] ?? RULES.first)
}

/** The same bundle under other rules. Its top level may keep or extend a global, so the rules cannot change once it is loaded. */
export function withRules(code: string, rules: number): string {
  return declaredRules(code) === rules ? code : code.replace(DECLARATION, `// halley rules: ${rules}\n`)
}

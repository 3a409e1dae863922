// Chooses the web globals that an object's code gets: `console`, `URL`, `TextEncoder` and others.
// Each group is a script in ../guest/web, and is installed only for code that mentions one of its
// names, so other objects pay nothing. They are ordinary writable globals, which code may replace
// or shadow.
//
// The default export of a script holds its globals. ../guest/host.d.ts declares the services that
// it can import.
import { BYTE_METHODS, isBundle, isWorkflow, meaningOf, requestedGroups } from '@halley/model'
import { guestScript } from '../guest/scripts.ts'
import { declaredRules, RULES } from '../rules.ts'
import { readStreamsLibrary } from './streams-library.ts'

const GROUPS = [
  [/\bconsole\b/, 'console'],
  [/\b(?:atob|btoa)\b/, 'base64'],
  [/\bText(?:En|De)coder\b/, 'encoding'],
  [/\bURL(?:SearchParams)?\b/, 'url'],
  [/\bstructuredClone\b/, 'clone'],
  [/\bRefusal\b/, 'refusal'],
  // The name `crypto` alone does not install this group. Code that tests for `crypto` before it
  // uses `crypto.subtle` would then find a `crypto` without `subtle`.
  [/\b(?:getRandomValues|randomUUID)\b/, 'random']
] as const

/**
 * These groups would change what stored code means, so a bundle asks for them by name, in a comment
 * that the bundler writes (packages/dht/model/src/record/bundle.ts). They are installed in this
 * order, and a group may use the ones before it.
 */
const ON_REQUEST = [
  ...['intl', 'random', 'subtle', 'scope', 'events', 'encoding', 'url', 'uint8array'],
  ...['streams', 'blob', 'http', 'fetch', 'reads', 'run']
]

/** The groups that throw a `DOMException`, or make it a global. */
const WITH_EXCEPTIONS = ['base64', 'clone', 'random', 'subtle', 'scope', 'events']

/**
 * There are two implementations of streams: a small one and the standard one. Code without these
 * names cannot tell them apart: it can only pass a body on, iterate it or cancel it.
 */
const STREAM_NAMES = /Stream|QueuingStrategy|\b(?:getReader|pipeThrough|pipeTo|tee)\b/

const LOCALE_NAMES = /toLocale|localeCompare/

export interface Globals {
  /** The scripts that define them, in order. */
  readonly installers: readonly string[]
  readonly rules: number
  readonly hasStandardStreams: boolean
  /**
   * Whether they include the types of `crdt`, which are no web global, but are installed in the
   * same way (../guest/crdt).
   */
  readonly hasCrdt: boolean
}

/**
 * The globals that the code mentions or asks for, under the rules that it declares
 * (sandbox/src/rules.ts).
 */
export function globalsFor(code: string): Globals {
  const mentioned: string[] = GROUPS.filter(([names]) => names.test(code)).map(
    ([, script]) => script
  )
  // Packages test for these methods, so a bundle has to ask for them. Plain code has no bundler to
  // do that.
  if (!isBundle(code) && BYTE_METHODS.test(code)) mentioned.push('uint8array')
  const requested = requestedGroups(code)
  const groups = [
    ...new Set([...mentioned, ...ON_REQUEST.filter((script) => requested.includes(script))])
  ]
  const rules = declaredRules(code)
  const isStandard = rules >= RULES.standards
  if (isStandard && groups.some((group) => WITH_EXCEPTIONS.includes(group)))
    groups.unshift('exception')
  if (groups.includes('events') && meaningOf(code).followsDom)
    groups.splice(groups.indexOf('events'), 0, 'dom')
  // The standard streams are a large library, so code that cannot tell the difference keeps the
  // small ones. A workflow always gets the standard ones, because its runs may be resumed with code
  // that mentions other names.
  const hasStandardStreams =
    isStandard && groups.includes('streams') && (isWorkflow(code) || STREAM_NAMES.test(code))
  const installers = groups.flatMap((group) => {
    if (group === 'streams') return streamsInstallers(hasStandardStreams)
    return guestScript(group === 'run' ? 'workflows/main' : `web/${group}`)
  })
  if (isStandard && groups.includes('run') && LOCALE_NAMES.test(code))
    installers.push(guestScript('workflows/locales'))
  const hasCrdt = requested.includes('crdt')
  if (hasCrdt) installers.push(guestScript('crdt/main'))
  return { installers, rules, hasStandardStreams, hasCrdt }
}

/**
 * Adds the global `crdt`, for code that uses the name without importing it. A bundle that imports
 * the types finds them under a symbol instead, so that its author may use the name `crdt` for
 * something else.
 */
export function withGlobalCrdt(globals: Globals): Globals {
  const types = globals.hasCrdt ? [] : [guestScript('crdt/main')]
  const name = "() => ({ crdt: globalThis[Symbol.for('halley.crdt')] })"
  return { ...globals, installers: [...globals.installers, ...types, name], hasCrdt: true }
}

function streamsInstallers(isStandard: boolean): string[] {
  if (!isStandard) return ['streams/first', 'streams/text'].map(guestScript)
  const library = `() => { const module = {}, exports = {};\n${readStreamsLibrary()}\nreturn exports }`
  return [library, ...['streams/standard', 'streams/text'].map(guestScript)]
}

// Finds the globals that a bundle has to ask the sandbox for (sandbox/src/web/globals.ts). The
// sandbox defines them only for code that asks, because they would change the meaning of code that
// is deployed already: `typeof Intl` would no longer be 'undefined', and `localeCompare` would sort
// differently.

import type { Node } from '@babel/types'
import { BYTE_METHODS } from '@halley/model'
import { declaredIn } from '../syntax/scopes.ts'
import { lastNameIn, walk } from '../syntax/tree.ts'

/** The methods that follow a locale. */
export const LOCALE_METHODS =
  /^(?:localeCompare|toLocale(?:(?:Date|Time)?String|(?:Lower|Upper)Case))$/

/** The optional globals come in groups. Each has patterns for its globals and its methods. */
const GROUPS: Readonly<Record<string, readonly [globals: RegExp, methods?: RegExp]>> = {
  intl: [/^Intl$/, LOCALE_METHODS],
  random: [/^crypto$/],
  subtle: [/^CryptoKey$/, /^subtle$/],
  scope: [
    /^(?:self|DOMException|performance|queueMicrotask)$/,
    /^(?:captureStackTrace|fromAsync)$/
  ],
  events: [/^(?:Event|CustomEvent|EventTarget|AbortSignal|AbortController)$/],
  uint8array: [new RegExp(`^${BYTE_METHODS.source}$`)],
  // The symbol under which the `crdt` of 'halley-dht/object' finds the sandbox's types
  // (../guest/crdt.js).
  crdt: [/^halley\.crdt$/]
}

/**
 * The globals of `fetch` and streams. Only workflows and classes with `static http` get them,
 * because packages test whether they exist, and would behave differently if they appeared.
 * `groupsIn` recognises those two kinds of bundle by the symbols `halley.run` and `halley.http`.
 */
const WEB =
  /^(?:fetch|Request|Response|Headers|FormData|Blob|File|(?:Readable|Writable|Transform|Text(?:En|De)coder)Stream|(?:ByteLength|Count)QueuingStrategy)$/
const WEB_GROUPS = ['events', 'encoding', 'url', 'streams', 'blob', 'http', 'fetch']

/** Whether the code uses `comet.object` or `comet.queries`, which read other instances. */
export function takesReads(program: Node): boolean {
  return takes(program, READS)
}

/**
 * Whether the code reads a member with such a name from `comet`, or from an alias of it. The name
 * alone proves nothing, because packages use it too.
 */
function takes(program: Node, names: RegExp): boolean {
  const taken: [from: Node, name: Node][] = []
  const aliases = new Set<string>()
  walk(program, (node) => {
    if (node.type === 'MemberExpression' || node.type === 'OptionalMemberExpression')
      taken.push([node.object, node.property])
    if (node.type !== 'VariableDeclarator' || !node.init || !COMET.test(lastNameIn(node.init)))
      return
    if (node.id.type === 'Identifier') aliases.add(node.id.name)
    for (const part of node.id.type === 'ObjectPattern' ? node.id.properties : [])
      if (part.type === 'ObjectProperty') taken.push([node.init, part.key])
  })
  const isComet = (name: string): boolean => COMET.test(name) || aliases.has(name)
  return taken.some(([from, name]) => names.test(lastNameIn(name)) && isComet(lastNameIn(from)))
}

/**
 * Finds the members of `comet` that the code may use without the bundler noticing.
 *
 * `comet.cached`, `comet.object` and `comet.queries` work only if the bundler sees the code read
 * them from `comet`. It cannot see that in `wrap(comet).cached(…)`. So a member is reported if the
 * code passes `comet` on, and uses a property of that name elsewhere. `places` are the expressions
 * that pass `comet` on.
 */
export function unseenMembers(program: Node): {
  readonly names: string[]
  readonly places: Node[]
} {
  const [used, places] = [new Set<string>(), [] as Node[]]
  walk(program, (node, parent) => {
    if ('property' in node) used.add(lastNameIn(node.property))
    if (node.type === 'ObjectProperty' && parent?.type === 'ObjectPattern')
      used.add(lastNameIn(node.key))
    if (!COMET.test(lastNameIn(node)) || node.type === 'StringLiteral' || parent === undefined)
      return
    // `comet.x` and `const c = comet` can be followed. Any other use passes `comet` on.
    if (!/MemberExpression$|^VariableDeclarator$/.test(parent.type)) places.push(node)
  })
  const isUnseen = (name: string) =>
    used.has(name) && !takes(program, name === 'cached' ? /^cached$/ : READS)
  return {
    names: places.length === 0 ? [] : ['cached', 'object', 'queries'].filter(isUnseen),
    places
  }
}

/** Whether this is `comet.object` or `comet.queries`. */
export function isRemoteMaker(node: Node): boolean {
  return (
    node.type === 'MemberExpression' &&
    COMET.test(lastNameIn(node.object)) &&
    READS.test(lastNameIn(node))
  )
}

/** Matches `comet2` as well, because esbuild appends a number to a name that is declared twice. */
const COMET = /^comet\d*$/
const READS = /^(?:object|queries)$/

/** The names of the groups that the code may use. */
export function groupsIn(program: Node): string[] {
  const declared = declaredIn(program)
  const names = new Set<string>()
  walk(program, (node, parent) => {
    // A string counts because of `date['toLocaleString']` and `'Intl' in globalThis`.
    if (node.type === 'StringLiteral') names.add(node.value)
    if (node.type !== 'Identifier') return
    const isProperty =
      parent !== undefined &&
      Reflect.get(parent, 'property' in parent ? 'property' : 'key') === node
    // A variable that the program declares itself is no global.
    if (isProperty || !declared.has(node.name)) names.add(node.name)
  })
  const all = [...names]
  const groups = Object.entries(GROUPS).flatMap(([group, patterns]) =>
    patterns.some((pattern) => all.some((name) => pattern?.test(name))) ? group : []
  )
  const usesWeb =
    names.has('halley.http') || (names.has('halley.run') && all.some((name) => WEB.test(name)))
  return [...new Set([...groups, ...(usesWeb ? WEB_GROUPS : [])])]
}

// Notes which properties an onUpgrade changes, so that queries do not read an indexed field that is about to get another meaning, as from
// euros to cents (ordered/classes/src/classes/shapes.ts). upgrade-reach.ts finds the code to read, and upgrade-escapes.ts what it
// may change without naming it.
import type { Node } from '@babel/types'
import { ANY_PROPERTY, sha256, UNSEEN_CODE, type UpgradeNotes } from '@halley/model'
import { keyOf, walk } from '../bundle/module.ts'
import type { Declared } from './fields.ts'
import { CHANGING, isOfObject } from './previous.ts'
import { Escapes, targetsOf } from './upgrade-escapes.ts'
import { isCall, isMember, UpgradeReach } from './upgrade-reach.ts'

/** Undefined if the class has no onUpgrade. */
export function upgradeNotes(chain: readonly Declared[]): UpgradeNotes | undefined {
  const reach = new UpgradeReach(chain)
  if (reach.functions.size === 0) return undefined
  const digest = digestOf(Array.from(reach.functions, ([body, module]) => module.textOf(body)))
  const writes: [path: string, digest: string][] = []
  /** The digest for each path that escapes. */
  const escaping = new Map<string, string>()
  for (const [body, module] of reach.functions) {
    walk(body, (node) => {
      for (const path of reach.results.has(node) ? keysOf(node) : writtenBy(node))
        if (path !== '') writes.push([path, digestOf([module.textOf(node)])])
    })
    for (const { field, isUnseen } of new Escapes(reach, body, module).all()) {
      const path = field === undefined ? ANY_PROPERTY : `${field}.${ANY_PROPERTY}`
      if (isUnseen || !escaping.has(path)) escaping.set(path, isUnseen ? UNSEEN_CODE : digest)
    }
  }
  return { digest, writes: [...writes, ...escaping] }
}

/** Formatting does not count. */
function digestOf(texts: readonly string[]): string {
  return sha256(texts.join().replace(/[\s;'"]/g, '')).slice(0, 8)
}

/** The paths of the properties that a node sets, deletes or changes in place. */
function writtenBy(node: Node): string[] {
  if (!isCall(node)) return targetsOf(node).map(pathOf)
  const { callee } = node
  if (isOfObject(callee, 'assign')) return node.arguments.flatMap(keysOf)
  const names = pathOf(callee).split('.')
  return CHANGING.test(names.at(-1) ?? '') ? [names.slice(0, -1).join('.')] : []
}

function keysOf(node: Node | null | undefined): string[] {
  if (node && 'expression' in node && typeof node.expression === 'object') return keysOf(node.expression)
  if (node?.type !== 'ObjectExpression') return []
  return node.properties.flatMap((property) => ('key' in property ? (keyOf(property) ?? []) : []))
}

/** The names after the first object: `lines.price` for `this.lines[0].price`, and nothing for a variable. */
function pathOf(node: Node): string {
  if (isMember(node))
    return [pathOf(node.object), keyOf({ key: node.property, computed: node.computed })]
      .filter(Boolean)
      .join('.')
  // Casts and `!` have an inner expression.
  return 'expression' in node && typeof node.expression === 'object' ? pathOf(node.expression) : ''
}

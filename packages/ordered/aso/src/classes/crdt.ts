// Finds the fields of a class that are declared with `crdt` of 'halley-dht/object'. The sandbox
// needs their types when it loads the class, but no constructor runs then. So each such initialiser
// moves into a static function, which the field calls:
//
//   before   likes = crdt.counter()
//   after    likes = initial(this.constructor[KEY]); static [KEY] = () => (crdt.counter())

import type { Node } from '@babel/types'
import MagicString from 'magic-string'
import type { Module } from '../bundle/module.ts'
import { isOurs } from '../bundle/object-imports.ts'
import { namesIn } from '../syntax/scopes.ts'
import { keyOf, walk } from '../syntax/tree.ts'
import type { Declared } from './chain.ts'

const INITIAL = '__initialOfCrdtField'
const IMPORT = `\nimport { initialOfCrdtField as ${INITIAL} } from 'halley:guest/crdt.js'`

export interface CrdtField {
  readonly name: string
  readonly module: Module
  readonly value: Node
}

/**
 * Returns the fields of the chain whose initial values use `crdt`.
 * @throws SourceError if a constructor or a method uses `crdt`. Every call would fail, and the
 *   class would have been deployed as an ordered one
 */
export function crdtFieldsIn(chain: readonly Declared[]): CrdtField[] {
  // A base class from a package may be in a very large file.
  return chain.filter(({ module }) => module.text.includes('crdt')).flatMap(crdtFieldsOf)
}

function crdtFieldsOf({ module, node }: Declared): CrdtField[] {
  const helpers = helpersIn(module)
  return node.body.body.flatMap((member) => {
    const isMethod = member.type === 'ClassMethod' || member.type === 'ClassPrivateMethod'
    const misplaced = isMethod ? useOfCrdt(module, member, new Set()) : undefined
    if (misplaced !== undefined)
      throw module.mistake(
        misplaced,
        'crdt declares a field, as in "likes = crdt.counter()". In a constructor or a method, use an ordinary value'
      )
    const isField = member.type === 'ClassProperty' || member.type === 'ClassPrivateProperty'
    const [name, value] = isField && !member.static ? [keyOf(member), member.value] : []
    const isTyped = name !== undefined && value && useOfCrdt(module, value, helpers)
    return isTyped ? { name, module, value } : []
  })
}

/** The first place that calls a function of `crdt`, or names one of the helpers. */
function useOfCrdt(module: Module, code: Node, helpers: ReadonlySet<string>): Node | undefined {
  let use: Node | undefined
  walk(code, (node, parent) => {
    const isCall = node.type === 'MemberExpression' && isOurs(module, node.object, 'crdt')
    const isHelper =
      node.type === 'Identifier' && helpers.has(node.name) && isVariable(node, parent)
    if (isCall || isHelper) use ??= node
  })
  return use
}

/** Whether an identifier refers to a variable, and is not the name of a type or a property. */
function isVariable(name: Node, parent: Node | undefined): boolean {
  if (parent?.type === 'TSTypeReference' || parent?.type === 'TSTypeQuery') return false
  if (parent === undefined || ('computed' in parent && parent.computed)) return true
  return (
    !('key' in parent && parent.key === name) && !('property' in parent && parent.property === name)
  )
}

/**
 * The top-level constants and functions of a file that use `crdt`, directly or through each other.
 * An example is `stats` in `const stats = () => ({ hits: crdt.counter() })`.
 */
function helpersIn(module: Module): Set<string> {
  const definitions = module.declarations.flatMap<{ names: string[]; value: Node }>((node) => {
    if (node.type === 'FunctionDeclaration') return { names: namesIn(node.id), value: node.body }
    const variables = node.type === 'VariableDeclaration' ? node.declarations : []
    return variables.flatMap(({ id, init }) => (init ? { names: namesIn(id), value: init } : []))
  })
  const helpers = new Set<string>()
  // A helper may use one that is defined later, so the search repeats until it finds no new one.
  for (let known = -1; known < helpers.size;) {
    known = helpers.size
    for (const { names, value } of definitions)
      if (isOurs(module, value, 'crdt') || useOfCrdt(module, value, helpers))
        for (const name of names) helpers.add(name)
  }
  return helpers
}

function keyOfInitialiser(name: string): string {
  return JSON.stringify(`halley:crdt:${name}`)
}

/** Adds the rewrites to `edits`, which holds the edited text of each file. */
export function moveInitialisers(
  fields: readonly CrdtField[],
  edits: Map<Module, MagicString>
): void {
  const textOf = (module: Module) =>
    edits.getOrInsertComputed(module, () => new MagicString(module.text))
  for (const { name, module, value } of fields) {
    const key = keyOfInitialiser(name)
    const moved = `${INITIAL}(this.constructor[${key}]); static [${key}] = () => `
    // The value becomes the body of an arrow function, where an object literal needs parentheses.
    // They are added unless the author has written some.
    const parenthesis = value.extra?.parenStart as number | undefined
    if (parenthesis !== undefined) textOf(module).appendLeft(parenthesis, moved)
    else
      textOf(module)
        .appendLeft(value.start ?? 0, `${moved}(`)
        .appendLeft(value.end ?? 0, ')')
  }
  for (const module of new Set(fields.map((field) => field.module))) textOf(module).append(IMPORT)
}

/**
 * The statements of the entry that export `object`, which is an expression.
 * @param names of all fields
 */
export function exportWithCrdtFields(
  fields: readonly CrdtField[],
  names: readonly string[],
  object: string
): string {
  if (fields.length === 0) return `export default ${object}`
  const initialisers = fields.map(
    ({ name }) => `${JSON.stringify(name)}: Class[${keyOfInitialiser(name)}]`
  )
  return `import { addDefaultMerge, withCrdtFields } from 'halley:guest/crdt.js'
    addDefaultMerge(Class)
    export default withCrdtFields(${object}, { ${[...new Set(initialisers)].join(', ')} }, ${JSON.stringify(names)})`
}

// Finds the fields of a class that are declared with `crdt` of 'halley-dht/object'. The sandbox needs their types when it loads the class, but no constructor
// runs then. So each such initialiser moves into a static function, which the field calls:
//
//   likes = crdt.counter()     becomes     likes = initial(this.constructor[KEY]); static [KEY] = () => (crdt.counter())

import type { Node } from '@babel/types'
import { getOrInsert } from '@halley/model'
import MagicString from 'magic-string'
import type { Module } from '../bundle/module.ts'
import { isOurs } from '../bundle/object-imports.ts'
import { descendantsOf, keyOf } from '../syntax/tree.ts'
import { type Declared, membersIn } from './chain.ts'

const INITIAL = '__initialOfCrdtField'
const IMPORT = `\nimport { initialOfCrdtField as ${INITIAL} } from 'halley:guest/crdt.js'`

export interface CrdtField {
  readonly name: string
  readonly module: Module
  readonly value: Node
}

export function crdtFieldsIn(chain: readonly Declared[]): CrdtField[] {
  return membersIn(chain).flatMap(({ module, member }) => {
    const isField = member.type === 'ClassProperty' || member.type === 'ClassPrivateProperty'
    const [name, value] = isField && !member.static ? [keyOf(member), member.value] : []
    const usesCrdt = (node: Node): boolean =>
      node.type === 'MemberExpression' && isOurs(module, node.object, 'crdt')
    return name !== undefined && value && descendantsOf(value).some(usesCrdt) ? { name, module, value } : []
  })
}

function keyOfInitialiser(name: string): string {
  return JSON.stringify(`halley:crdt:${name}`)
}

/** Adds the rewrites to `edits`, which holds the edited text of each file. */
export function moveInitialisers(fields: readonly CrdtField[], edits: Map<Module, MagicString>): void {
  const textOf = (module: Module) => getOrInsert(edits, module, () => new MagicString(module.text))
  for (const { name, module, value } of fields) {
    const key = keyOfInitialiser(name)
    const moved = `${INITIAL}(this.constructor[${key}]); static [${key}] = () => `
    const parenthesis = value.extra?.parenStart as number | undefined
    if (parenthesis !== undefined) textOf(module).appendLeft(parenthesis, moved)
    else
      textOf(module)
        .appendLeft(value.start ?? 0, `${moved}(`)
        .appendLeft(value.end ?? 0, ')')
  }
  for (const module of new Set(fields.map((field) => field.module))) textOf(module).append(IMPORT)
}

/** The statements of the entry that export `object`, which is an expression. */
export function exportWithCrdtFields(fields: readonly CrdtField[], object: string): string {
  if (fields.length === 0) return `export default ${object}`
  const initialisers = fields.map(({ name }) => `${JSON.stringify(name)}: Class[${keyOfInitialiser(name)}]`)
  return `import { addDefaultMerge, withCrdtFields } from 'halley:guest/crdt.js'
    addDefaultMerge(Class)
    export default withCrdtFields(${object}, { ${[...new Set(initialisers)].join(', ')} })`
}

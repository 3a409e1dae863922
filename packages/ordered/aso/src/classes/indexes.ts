// Reads `static indexes = indexes({ … })`, and refuses what the source shows to be wrong: in the
// declaration, and in the calls of `query` and `count`. The definitions go into the bundle as plain
// data, because no code runs to keep an index (ordered/class-model/src/indexes).
//
// Only the `indexes` of 'halley-dht/object' has this meaning. Any other `static indexes` is an
// ordinary field.
//
// In `{ key: ['score'], where: 'isPublic', with: ['name'] }`, entries are sorted by `key`, and also
// carry the fields in `with`. `where` selects the instances: by a field that is truthy, or by
// values, as in `{ state: 'open' }`. A `chain` is the author's class, followed by its base classes.

import type { CallExpression, Node } from '@babel/types'
import {
  type IndexDefinition,
  type IndexDefinitions,
  type IndexType,
  parseIndexDefinitions
} from '@halley/class-model'
import { ModelError } from '@halley/model'
import type { Module } from '../bundle/module.ts'
import { isOurs } from '../bundle/object-imports.ts'
import { descendantsOf, keyOf, walk, withoutTypes } from '../syntax/tree.ts'
import { type Declared, membersIn } from './chain.ts'
import { crdtFieldsIn } from './crdt.ts'
import { fieldShapes, type Shape } from './field-shapes.ts'
import type { TypeNames } from './types.ts'

const USAGE = "static indexes = indexes({ best: { key: ['score'] } })"

type Fields = ReadonlyMap<string, Shape[]>

/**
 * The definitions of the class's indexes, or undefined if it declares none. A class inherits the
 * indexes of its base class unless it declares its own.
 * @throws SourceError
 */
export function declaredIndexes(
  chain: readonly Declared[],
  names: TypeNames
): IndexDefinitions | undefined {
  for (const module of new Set(chain.map((one) => one.module))) checkPlacement(module)
  const { module, value: call } = staticMember(chain, 'indexes') ?? {}
  const definitions =
    module && isCallOf('indexes', module, call)
      ? readDefinitions(call, module, chain, names)
      : undefined
  for (const declarer of chain) checkQueries(declarer, chain, definitions ?? {})
  return definitions
}

/** The nearest static member of this name, with its initial value if it has one. */
function staticMember(chain: readonly Declared[], name: string) {
  for (const { module, member } of membersIn(chain))
    if ('key' in member && member.static && keyOf(member) === name)
      return {
        module,
        value: 'value' in member && member.value ? withoutTypes(member.value) : undefined
      }
  return undefined
}

function isCallOf(name: string, module: Module, node: Node | undefined): node is CallExpression {
  return node?.type === 'CallExpression' && isOurs(module, node.callee, name)
}

/** A quick test that avoids searching large packages which cannot import 'halley-dht/object'. */
function mayImportOurs({ text }: Module): boolean {
  return text.includes('halley')
}

/** All nodes of a file that may call `indexes`, `query` or `count`, parents first. */
function nodesOf(module: Module): Node[] {
  return mayImportOurs(module) ? module.statements.flatMap(descendantsOf) : []
}

/** Refuses a call of `indexes()` that is not the value of `static indexes`. */
function checkPlacement(module: Module): void {
  const placed = new Set<Node>()
  for (const node of nodesOf(module)) {
    if (node.type === 'ClassProperty' && node.static && keyOf(node) === 'indexes' && node.value)
      placed.add(withoutTypes(node.value))
    if (isCallOf('indexes', module, node) && !placed.has(node))
      throw module.mistake(node, `indexes() has no effect here; write: ${USAGE}`)
  }
}

/** Parses the argument of `indexes({ … })`, and checks each index against the class's fields. */
function readDefinitions(
  call: CallExpression,
  module: Module,
  chain: readonly Declared[],
  names: TypeNames
): IndexDefinitions {
  const object = call.arguments[0] && withoutTypes(call.arguments[0])
  if (object?.type !== 'ObjectExpression')
    throw module.mistake(call, `indexes() takes an object literal: ${USAGE}`)
  if (isAlwaysWritable(chain))
    throw module.mistake(
      call,
      'only an ordered class can have indexes, and this one is always-writable'
    )
  const fields = fieldShapes(chain, names)
  let definitions: IndexDefinitions = {}
  for (const property of object.properties) {
    const [name, literal] = entryOf(property, module)
    const refuse = (why: string, field?: string): never => {
      const isField = (node: Node) => node.type === 'StringLiteral' && node.value === field
      throw module.mistake(
        descendantsOf(property).findLast(isField) ?? property,
        `the index ${name} ${why}`
      )
    }
    if (Object.hasOwn(definitions, name)) refuse('is declared twice')
    // The parser accepts `types`, but only the compiler may set them (`withKeyTypes`).
    if (Object.hasOwn(literal ?? {}, 'types'))
      refuse('has "types"; known are key, where, with and unique')
    try {
      definitions = parseIndexDefinitions({ ...definitions, [name]: literal })
    } catch (error) {
      throw error instanceof ModelError ? module.mistake(property, error.message) : error
    }
    definitions = {
      ...definitions,
      [name]: withKeyTypes(definitions[name] as IndexDefinition, fields, refuse)
    }
  }
  return definitions
}

/**
 * Whether the source declares the class always-writable. The deploy checks that again by running
 * the code.
 */
export function isAlwaysWritable(chain: readonly Declared[]): boolean {
  const ordered = staticMember(chain, 'ordered')
  if (ordered !== undefined) return ordered.value?.type === 'BooleanLiteral' && !ordered.value.value
  if (crdtFieldsIn(chain).length > 0) return true
  return membersIn(chain).some(
    ({ member }) => member.type === 'ClassMethod' && !member.static && keyOf(member) === 'onMerge'
  )
}

function entryOf(property: Node, module: Module): [string, unknown] {
  const name = property.type === 'ObjectProperty' ? keyOf(property) : undefined
  if (name === undefined || property.type !== 'ObjectProperty') throw notLiteral(property, module)
  return [name, literalOf(property.value, module)]
}

function literalOf(typed: Node, module: Module): unknown {
  const node = withoutTypes(typed)
  switch (node.type) {
    case 'StringLiteral':
    case 'NumericLiteral':
    case 'BooleanLiteral':
      return node.value
    case 'NullLiteral':
      return null
    case 'ArrayExpression':
      return node.elements.map((element) => element && literalOf(element, module))
    case 'ObjectExpression':
      return Object.fromEntries(node.properties.map((property) => entryOf(property, module)))
    default:
      if (
        node.type === 'UnaryExpression' &&
        node.operator === '-' &&
        node.argument.type === 'NumericLiteral'
      )
        return -node.argument.value
      throw notLiteral(node, module)
  }
}

function notLiteral(node: Node, module: Module): Error {
  return module.mistake(
    node,
    `an index names fields and runs no code, so write it with literals only: ${USAGE}. To index a computed value, store it in a field`
  )
}

type Refuse = (why: string, field?: string) => never

/**
 * Checks an index against the class's fields, and adds the types of its key where they are known.
 */
function withKeyTypes(
  definition: IndexDefinition,
  fields: Fields,
  refuse: Refuse
): IndexDefinition {
  const { key, where = {}, with: carried = [] } = definition
  const lists = new Set<string>()
  const types: Record<string, IndexType> = {}
  for (const field of key) {
    const { shapes, list } = follow(field, fields, refuse)
    if (list !== undefined) lists.add(list)
    if (shapes.some(({ kind }) => kind === 'list')) lists.add(field)
    if (lists.size > 1)
      refuse(`has two lists in its key, ${[...lists].join(' and ')}; one is allowed`, field)
    const type = keyTypeOf(field, shapes, refuse)
    if (type !== undefined) types[field] = type
  }
  for (const field of [...carried, ...(typeof where === 'string' ? [where] : Object.keys(where))]) {
    const { shapes, list } = follow(field, fields, refuse)
    // A path that leads into a list has one value for each item. It is allowed only in `with`, and
    // only for the list of the key, whose items each have an entry.
    const mayEnterList = list !== undefined && lists.has(list) && carried.includes(field)
    if (list !== undefined && !mayEnterList)
      refuse(`names ${field}; only its key, and then "with", can lead into the list ${list}`, field)
    // `wanted` is the value that `where` compares this field with, or null if it compares none. A
    // comparison with null needs no check either, because every field may hold null.
    const wanted = typeof where === 'string' || !Object.hasOwn(where, field) ? null : where[field]
    if (wanted !== null && !shapes.some((shape) => canHold(shape, wanted)))
      refuse(`compares ${field} with ${JSON.stringify(wanted)}, which that field cannot hold`)
  }
  return Object.keys(types).length === 0 ? definition : { ...definition, types }
}

/** The one type of a field in a key, or of its items. Undefined if it may hold an unknown one. */
function keyTypeOf(field: string, shapes: readonly Shape[], refuse: Refuse): IndexType | undefined {
  const allKinds = itemsOf(shapes).map(({ kind }) => kind)
  const kinds = [...new Set(allKinds)].filter((kind) => kind !== 'unknown')
  const wrong = kinds.find((kind) => kind in NO_KEYS) as keyof typeof NO_KEYS | undefined
  if (wrong !== undefined)
    refuse(
      `has ${field} in its key, which holds ${NO_KEYS[wrong]}; a key takes numbers, text, dates and booleans, and one array or Set of these`,
      field
    )
  if (kinds.length > 1)
    refuse(
      `has ${field} in its key, which has mixed types: ${kinds.join(' and ')}; give it one`,
      field
    )
  return allKinds.includes('unknown') ? undefined : (kinds[0] as IndexType | undefined)
}

/** The shapes that cannot be part of a key, with their names in messages. */
const NO_KEYS = { object: 'an object', list: 'nested lists', Map: 'a Map', Uint8Array: 'bytes' }

function canHold(shape: Shape, value: unknown): boolean {
  return 'only' in shape
    ? shape.only === value
    : shape.kind === 'unknown' || shape.kind === typeof value
}

function itemsOf(shapes: readonly Shape[]): Shape[] {
  return shapes.flatMap((shape) => (shape.kind === 'list' ? shape.items() : shape))
}

/**
 * The shapes of the value at a path such as `bids.amount`. `list` is the part of the path that is a
 * list, such as `bids`, if there is one.
 */
function follow(
  path: string,
  fields: Fields,
  refuse: Refuse
): { shapes: Shape[]; list: string | undefined } {
  const [first = '', ...rest] = path.split('.')
  let shapes =
    fields.get(first) ??
    refuse(
      `names ${first}, which is not a stored field; the class has ${listed(fields.keys())}`,
      path
    )
  let reached = first
  let list: string | undefined
  for (const name of rest) {
    if (shapes.some(({ kind }) => kind === 'list')) {
      if (list !== undefined)
        refuse(`leads through two lists, ${list} and ${reached}; one is allowed`, path)
      list = reached
    }
    const found = itemsOf(shapes).map((shape) => propertyOf(shape, name))
    if (!found.some(Boolean)) refuse(`names ${path}, but ${reached} has no property ${name}`, path)
    shapes = found.flatMap((one) => one ?? [])
    reached += `.${name}`
  }
  return { shapes, list }
}

/** The shapes of a property, or undefined if the shape is known to lack it. */
function propertyOf(shape: Shape, name: string): Shape[] | undefined {
  if (shape.kind === 'object') return shape.property(name)
  return shape.kind === 'unknown' ? [shape] : undefined
}

function listed(names: Iterable<string>): string {
  return [...names].join(', ') || 'none'
}

/** Checks the calls of `query` and `count` in the members of a class. */
function checkQueries(
  { module, node }: Declared,
  chain: readonly Declared[],
  definitions: IndexDefinitions
): void {
  const ownNames = ['this', ...chain.map((one) => one.module.nameOfClass(one.node))]
  for (const member of mayImportOurs(module) ? node.body.body : [])
    walk(member, (call) => {
      const kind = ['query', 'count'].find((name) => isCallOf(name, module, call))
      if (kind === undefined || call.type !== 'CallExpression') return
      const [of, index, range] = call.arguments
      // Only calls on the class itself are checked. Any other may be the call of a local function
      // that hides the imported one.
      if (of === undefined || !ownNames.includes(module.textOf(of))) return
      if (!('static' in member && member.static))
        throw module.mistake(
          call,
          `a method cannot ${kind}, because a call is a transaction of one instance. Move this into a "static async" method; a client or a workflow can call that, and pass the result to the method`
        )
      const isMisdeclared =
        member.type === 'ClassProperty' || (member.type === 'ClassMethod' && !member.async)
      if (isMisdeclared && isMeantAsPublic(member))
        throw module.mistake(
          member,
          `a query function is a "static async" method; write ${keyOf(member)} as one, or make it private`
        )
      if (index?.type !== 'StringLiteral') return
      if (!Object.hasOwn(definitions, index.value))
        throw module.mistake(
          index,
          `there is no index ${index.value}; the class has ${listed(Object.keys(definitions))}`
        )
      checkWhere(range, module, index.value, definitions[index.value] as IndexDefinition)
    })
}

function isMeantAsPublic(member: Node & { key: Node; accessibility?: string | null }): boolean {
  return (member.accessibility ?? 'public') === 'public' && !keyOf(member)?.startsWith('_')
}

/** Refuses a query whose `where` names a field that is not in the key of its index. */
function checkWhere(
  range: Node | undefined,
  module: Module,
  name: string,
  { key }: IndexDefinition
): void {
  for (const property of propertiesOf(valueIn(range, 'where'))) {
    const field = keyOf(property)
    if (field !== undefined && !key.includes(field))
      throw module.mistake(
        property,
        `${field} is not in the key of the index ${name}, which is ${listed(key)}`
      )
  }
}

function propertiesOf(node: Node | undefined) {
  return node?.type === 'ObjectExpression'
    ? node.properties.filter((one) => one.type === 'ObjectProperty')
    : []
}

function valueIn(object: Node | undefined, name: string): Node | undefined {
  return propertiesOf(object).find((one) => keyOf(one) === name)?.value
}

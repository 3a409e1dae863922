// Rewrites the fields of an author's class so that they can be stored as an object's state, or
// refuses them.
//
// An instance's state is loaded from storage and not made by the constructor, so it cannot have
// private members. They become members whose keys are symbols: `this.#count` turns into
// `this[__private_count]` (../guest/privates.js). Other classes keep their private members.

import type { Class, ClassPrivateProperty, ClassProperty, Node } from '@babel/types'
import MagicString from 'magic-string'
import type { Module } from '../bundle/module.ts'
import { nameOf } from '../syntax/scopes.ts'
import {
  childrenOf,
  descendantsOf,
  fieldOf,
  keyOf,
  PRIVATE_KEY,
  withoutTypes
} from '../syntax/tree.ts'
import { type Declared, membersIn } from './chain.ts'

const DECLARE = '__declarePrivate'
const SETTLE = '__settlePrivateFields'
const IMPORT = `\nimport { declarePrivate as ${DECLARE}, settlePrivateFields as ${SETTLE} } from 'halley:guest/privates.js'`

const STORABLE_CLASSES = new Set(['Array', 'Object', 'Uint8Array', 'Date', 'Map', 'Set'])

/**
 * Refuses the fields whose declaration shows that they cannot be stored. The sandbox refuses other
 * values when they occur.
 */
export function checkFields(chain: readonly Declared[]): void {
  for (const { module, member } of membersIn(chain)) {
    if (!('value' in member) || member.static) continue
    const name = keyOf(member) ?? module.textOf(member.key)
    const refuse = (why: string) => module.mistake(member, `the field ${name} ${why}`)
    const value = member.value ? withoutTypes(member.value) : undefined
    if (member.type === 'ClassAccessorProperty') throw refuse('cannot be stored; remove `accessor`')
    if (keyOf(member) === undefined && member.key.type !== 'NumericLiteral')
      throw refuse('has a computed name, and may not be storable; give it a plain name')
    if (value?.type === 'ArrowFunctionExpression' || value?.type === 'FunctionExpression')
      throw refuse(
        `holds a function, which cannot be stored; write it as a method: ${name}() { … }`
      )
    if (value?.type === 'NewExpression' && !STORABLE_CLASSES.has(module.textOf(value.callee)))
      throw refuse(
        `holds an instance of ${module.textOf(value.callee)}, which cannot be stored; use plain objects, arrays, strings, numbers, Date, Map or Set`
      )
  }
}

/**
 * Whether the instances of a class have more than public fields: methods, accessors or private
 * fields. Storing an instance would lose those.
 */
export function hasMoreThanData({ body }: Class): boolean {
  return body.body.some((member) =>
    member.type === 'ClassMethod'
      ? member.kind !== 'constructor' && !member.static
      : member.type === 'ClassPrivateProperty' && !member.static
  )
}

/** What the source shows about the fields, for upgrades (../guest/upgrade.js). */
export function declaredFields(chain: readonly Declared[]) {
  const initialised = initialValuesIn(chain).flatMap(({ name, value }) =>
    isUndefined(value) ? [] : (name ?? [])
  )
  const privates = membersIn(chain).flatMap(({ member }) =>
    member.type === 'ClassPrivateProperty' && !member.static ? `#${member.key.id.name}` : []
  )
  const assigned = [...assignedFields(chain).difference(new Set([...initialised, ...privates]))]
  return {
    optional: optionalFields(chain),
    initialised: [...new Set(initialised)],
    privates,
    ...(assigned.length > 0 && { assigned })
  }
}

/** The fields to which a method other than onUpgrade gives a value. */
function assignedFields(chain: readonly Declared[]): Set<string> {
  const nodes = membersIn(chain).flatMap(({ member }) =>
    'key' in member && !member.static && keyOf(member) !== 'onUpgrade' ? descendantsOf(member) : []
  )
  return new Set(
    nodes.flatMap((node) =>
      node.type === 'AssignmentExpression' && !isUndefined(node.right)
        ? (fieldOf(node.left) ?? [])
        : []
    )
  )
}

/** The initialisers of the fields, and the assignments that a constructor always runs. */
export function initialValuesIn(chain: readonly Declared[]) {
  return membersIn(chain).flatMap(({ module, member }) => {
    if (member.type === 'ClassProperty' || member.type === 'ClassPrivateProperty') {
      const { value } = member
      return member.static || !value
        ? []
        : [{ name: keyOf(member), value, module, isInConstructor: false }]
    }
    if (member.type !== 'ClassMethod' || member.kind !== 'constructor') return []
    return member.body.body.flatMap((statement) => {
      const one = statement.type === 'ExpressionStatement' ? statement.expression : undefined
      if (one?.type !== 'AssignmentExpression' || !fieldOf(one.left)) return []
      return [{ name: fieldOf(one.left), value: one.right, module, isInConstructor: true }]
    })
  })
}

/** The fields that may be absent from a state, because their type or the code says so. */
function optionalFields(chain: readonly Declared[]): string[] {
  const names = new Set<string | undefined>()
  for (const node of chain.flatMap((one) => descendantsOf(one.node.body))) {
    if ((node.type === 'ClassProperty' || node.type === 'ClassPrivateProperty') && isOptional(node))
      names.add(keyOf(node))
    if (node.type === 'UnaryExpression' && node.operator === 'delete')
      names.add(fieldOf(node.argument))
    if (node.type === 'AssignmentExpression' && isUndefined(node.right))
      names.add(fieldOf(node.left))
  }
  return [...names].filter((name) => name !== undefined)
}

function isOptional({ optional, typeAnnotation }: ClassProperty | ClassPrivateProperty): boolean {
  const type =
    typeAnnotation?.type === 'TSTypeAnnotation' ? typeAnnotation.typeAnnotation : undefined
  return (
    optional === true ||
    (type?.type === 'TSUnionType' && type.types.some((one) => one.type === 'TSUndefinedKeyword'))
  )
}

function isUndefined(node: Node): boolean {
  return nameOf(withoutTypes(node)) === 'undefined'
}

/**
 * Rewrites the chain's `#private` members, as described at the top. Returns the edited text of each
 * file that has any.
 * @throws SourceError if two classes of the chain declare the same private name
 */
export function renamePrivates(chain: readonly Declared[]): Map<Module, MagicString> {
  const edits = new Map<Module, MagicString>()
  const taken = new Set<string>()
  for (const { module, node } of chain) {
    const members = privateMembers(node).filter((member) => !member.static)
    const clash = members.find(({ key }) => taken.has(key.id.name))
    if (clash !== undefined)
      throw module.mistake(
        clash,
        `a derived class also declares ${keyOf(clash)}; rename one, because both would be stored under that name`
      )
    if (members.length === 0) continue
    const names = new Set(members.map(({ key }) => key.id.name))
    for (const name of names) taken.add(name)
    const text = edits.getOrInsertComputed(module, () => new MagicString(module.text))
    rename(node.body, names, text)
    // Without a semicolon, a computed key would continue the field on the line before.
    for (const { start } of members) text.appendLeft(start ?? 0, ';')
    const fields = members
      .filter(({ type }) => type === 'ClassPrivateProperty')
      .map(({ key }) => key.id.name)
    const keys = [...names].map(
      (name) => `${PRIVATE_KEY}${name} = ${DECLARE}("#${name}", ${fields.includes(name)})`
    )
    // The keys are declared at the top of the file, but after a `#!` line, which must stay first.
    text.appendLeft(module.text.match(/^#!.*\n/)?.[0].length ?? 0, `var ${keys.join(', ')};`)
    // The class keeps one real private field. By that field the sandbox recognises another instance
    // of this class inside the state, which it must not store. It comes last, so that its
    // initialiser sees the others.
    if (fields.length > 0)
      text.appendRight((node.body.end ?? 0) - 1, `;#${PRIVATE_KEY} = ${SETTLE}(this);`)
  }
  for (const text of edits.values()) text.append(IMPORT)
  return edits
}

function privateMembers({ body }: Class) {
  return body.body.filter(
    (member) => member.type === 'ClassPrivateProperty' || member.type === 'ClassPrivateMethod'
  )
}

/** Replaces the private names below a node, except where a nested class declares the same name. */
function rename(node: Node, names: ReadonlySet<string>, text: MagicString): void {
  for (const child of childrenOf(node)) {
    if (child.type === 'PrivateName' && names.has(child.id.name)) {
      const [start, end] = [child.start ?? 0, child.end ?? 0]
      const key = PRIVATE_KEY + child.id.name
      // `this.#a` becomes `this[key]` and loses its dot, `this?.#a` becomes `this?.[key]`, and `#a
      // in x` becomes `key in x`. A declaration `#a` becomes `[key]`.
      const isAccess = node.type === 'MemberExpression' || node.type === 'OptionalMemberExpression'
      text.update(start, end, node.type === 'BinaryExpression' ? key : `[${key}]`)
      const dot = text.original.lastIndexOf('.', start)
      if (isAccess && !('optional' in node && node.optional)) text.remove(dot, dot + 1)
    } else if (child.type === 'ClassDeclaration' || child.type === 'ClassExpression') {
      const shadowed = new Set(privateMembers(child).map(({ key }) => key.id.name))
      rename(child, names.difference(shadowed), text)
    } else rename(child, names, text)
  }
}

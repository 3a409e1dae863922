// Finds what the names in a bundle stand for, for the warnings about it. `@babel/traverse` would do that too, but it recurses, and
// libraries have expressions that are too deep for that.
import type { Node } from '@babel/types'
import { contains, keyOf, walk } from './module.ts'

interface Declaration {
  readonly name: string
  readonly scope: Node
  /** A function, or the initial value of a variable. Absent for anything else. */
  readonly value?: Node | null | undefined
}

/**
 * Returns a function that tells whether a variable, or a member of `this`, certainly has a value for which `holds` is true. That is not
 * so if anything assigns to it, or if its declarations differ.
 */
export function followerOf(program: Node): (node: Node, holds: (value: Node) => boolean) => boolean {
  const declarations: Declaration[] = []
  const assigned: Node[] = []
  walk(program, (node, parent = program) => {
    declarations.push(...declarationsIn(node, parent, program))
    if (node.type === 'AssignmentExpression') assigned.push(node.left)
  })
  const [byName, changed] = [Map.groupBy(declarations, ({ name }) => name), Map.groupBy(assigned, nameOf)]
  return (node, holds) => {
    const name = nameOf(node)
    const visible = byName.get(name)?.filter(({ scope }) => contains(scope, node)) ?? []
    const own = visible.filter(({ scope }) => visible.every((other) => contains(other.scope, scope)))
    const isChanged = (scope: Node) => changed.get(name)?.some((target) => contains(scope, target))
    return own.length > 0 && own.every(({ scope, value }) => value && holds(value) && !isChanged(scope))
  }
}

/** Members are named `.name`, so that they do not meet variables. A class may inherit them, so their scope is the program. */
function declarationsIn(node: Node, parent: Node, program: Node): Declaration[] {
  if (node.type === 'VariableDeclaration')
    return node.declarations.flatMap(({ id, init }) =>
      id.type === 'Identifier' ? { name: id.name, scope: parent, value: init } : declared(id, parent)
    )
  if (node.type === 'ClassProperty') return [{ name: `.${keyOf(node)}`, scope: program, value: node.value }]
  if (!isFunction(node)) return []
  const found = node.params.flatMap((parameter) => declared(parameter, node))
  if ('key' in node)
    found.push({ name: `.${keyOf(node)}`, scope: program, value: node.kind === 'method' ? node : null })
  if (node.type === 'FunctionDeclaration' && node.id)
    found.push({ name: node.id.name, scope: parent, value: node })
  return found
}

function declared(pattern: Node, scope: Node): Declaration[] {
  return namesIn(pattern).map((name) => ({ name, scope }))
}

/** The name of a variable, or of a member of `this`. Empty for anything else. */
export function nameOf(node: Node): string {
  if (node.type === 'Identifier') return node.name
  if (node.type !== 'MemberExpression' || node.object.type !== 'ThisExpression') return ''
  return `.${keyOf({ key: node.property, computed: node.computed })}`
}

export function isFunction(node: Node) {
  return (
    node.type === 'ArrowFunctionExpression' ||
    node.type === 'FunctionExpression' ||
    node.type === 'FunctionDeclaration' ||
    node.type === 'ClassMethod' ||
    node.type === 'ClassPrivateMethod'
  )
}

/** The names that are declared in any scope. esbuild gives no variable the name of a global that the bundle uses, so all others are globals. */
export function declaredIn(program: Node): Set<string> {
  const names = new Set<string>()
  walk(program, (node) => {
    const id = 'id' in node ? node.id : 'param' in node ? node.param : undefined
    for (const pattern of [id, ...('params' in node ? node.params : [])])
      for (const name of namesIn(pattern)) names.add(name)
  })
  return names
}

/** The variables in a parameter, or in the target of a declaration or an assignment. */
export function namesIn(node: Node | null | undefined): string[] {
  switch (node?.type) {
    case 'Identifier':
      return [node.name]
    case 'ArrayPattern':
      return node.elements.flatMap(namesIn)
    case 'ObjectPattern':
      return node.properties.flatMap((one) => namesIn('value' in one ? one.value : one))
    case 'AssignmentPattern':
      return namesIn(node.left)
    case 'RestElement':
      return namesIn(node.argument)
    default:
      return []
  }
}

// Syntax analysis for the linter of objects (warnings.ts): where names are declared, and what an expression mutates.
//
// It uses the parser of the console's editor, which never fails: code with syntax errors gives a tree with gaps.
import { parser } from '@lezer/javascript'

export type Node = ReturnType<typeof parser.parse>['topNode']

const FUNCTIONS = new Set(['FunctionDeclaration', 'FunctionExpression', 'ArrowFunction', 'MethodDeclaration'])
const BLOCKS = new Set(['Script', 'Block', 'ForStatement', 'CatchClause', 'SwitchBody'])
const PATTERNS = new Set(['ObjectPattern', 'ArrayPattern', 'PatternProperty'])

/** Methods of arrays, maps and sets that change them. */
const MUTATORS = new Set(
  'push pop shift unshift splice sort reverse fill copyWithin set add delete clear'.split(' ')
)

export class Syntax {
  readonly root: Node
  readonly #code: string
  /** By scope and name. */
  readonly #definitions = new Map<string, Node>()

  constructor(code: string) {
    this.#code = code
    this.root = parser.parse(code).topNode
    for (const node of descendants(this.root)) {
      const scope = node.name === 'VariableDefinition' ? scopeOf(node) : undefined
      if (scope !== undefined) this.#definitions.set(`${idOf(scope)} ${this.text(node)}`, node)
    }
  }

  text(node: Node | null | undefined): string {
    return node === null || node === undefined ? '' : this.#code.slice(node.from, node.to)
  }

  /** The line and the column begin at 1. */
  place({ from }: Node): { line: number; column: number } {
    const lines = this.#code.slice(0, from).split('\n')
    return { line: lines.length, column: (lines.at(-1) ?? '').length + 1 }
  }

  /** The name of a property or a method, without quotes. */
  nameOf(member: Node): string {
    return this.text(member.getChild('PropertyDefinition') ?? member.getChild('String')).replace(
      /^['"]|['"]$/g,
      ''
    )
  }

  /** Where the variable with this name is declared; undefined for a global. */
  definitionOf(name: Node): Node | undefined {
    for (const scope of ancestors(name)) {
      const found = this.#definitions.get(`${idOf(scope)} ${this.text(name)}`)
      if (found !== undefined) return found
    }
    return undefined
  }

  /** The expression, function or class that a name or a property stands for. Anything else stands for itself. */
  resolve(node: Node): Node {
    let found = node
    for (let depth = 0; depth < 16; depth++) {
      const definition = isReference(found) ? this.definitionOf(found) : undefined
      const next = definition === undefined ? inner(found) : initialiserOf(definition)
      if (next === undefined) break
      found = next
    }
    return found
  }

  /** For `a.b(…)`: `a`, and the name `b`. */
  methodCall(node: Node): { object: Node; method: string } | undefined {
    const callee = node.name === 'CallExpression' ? node.firstChild : null
    if (callee?.name !== 'MemberExpression' || callee.firstChild === null) return undefined
    return { object: callee.firstChild, method: this.text(callee.getChild('PropertyName')) }
  }

  /** The variable, or `this`, that the expression assigns to or changes a part of. */
  changedBy(node: Node): Node | undefined {
    const call = this.methodCall(node)
    if (call !== undefined) {
      if (this.text(node.firstChild) === 'Object.assign') return this.#rootOf(argumentsOf(node)[0])
      return MUTATORS.has(call.method) ? this.#rootOf(call.object) : undefined
    }
    const isPrefix =
      node.name === 'UnaryExpression' && /^(?:\+\+|--|delete)$/.test(this.text(node.firstChild))
    const isInfix = node.name === 'AssignmentExpression' || node.name === 'PostfixExpression'
    const target = isPrefix ? node.lastChild : isInfix ? node.firstChild : null
    return target?.name === 'VariableName' ? target : this.#rootOf(target)
  }

  // Follows `a.b[c]` to `a`, and a function's own `const a = this.list` on to `this`.
  #rootOf(part: Node | null | undefined, depth = 0): Node | undefined {
    if (part === null || part === undefined || depth > 64) return undefined
    if (part.name === 'this') return part
    if (part.name === 'MemberExpression') return this.#rootOf(part.firstChild, depth + 1)
    if (part.name === 'ParenthesizedExpression') return this.#rootOf(inner(part), depth + 1)
    const call = this.methodCall(part)
    if (call !== undefined)
      return ['get', 'find', 'at'].includes(call.method) ? this.#rootOf(call.object, depth + 1) : undefined
    if (part.name !== 'VariableName') return undefined
    const definition = this.definitionOf(part)
    const isLocal = definition !== undefined && functionOf(definition) !== undefined
    return (isLocal ? this.#rootOf(initialiserOf(definition), depth + 1) : undefined) ?? part
  }
}

/** The parser creates a new node object on each access, so nodes are compared by this id. */
export function idOf({ name, from, to }: Node): string {
  return `${name} ${from} ${to}`
}

export function childrenOf(node: Node): Node[] {
  const children: Node[] = []
  for (let child = node.firstChild; child !== null; child = child.nextSibling) children.push(child)
  return children
}

/** The node and all below it, in the order of the source. */
export function* descendants(node: Node): Generator<Node> {
  const stack = [node]
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    yield next
    for (let child = next.lastChild; child !== null; child = child.prevSibling) stack.push(child)
  }
}

function ancestors(node: Node): Node[] {
  const found: Node[] = []
  for (let parent = node.parent; parent !== null; parent = parent.parent) found.push(parent)
  return found
}

export function argumentsOf(call: Node): Node[] {
  return call.getChild('ArgList')?.getChildren('Expression') ?? []
}

export function isFunction(node: Node): boolean {
  return FUNCTIONS.has(node.name) || (node.name === 'Property' && node.getChild('ParamList') !== null)
}

/** Whether the node reads a variable: by its name, or as a shorthand property. */
export function isReference(node: Node): boolean {
  const isShorthand =
    node.name === 'PropertyDefinition' && node.parent?.name === 'Property' && node.nextSibling === null
  return node.name === 'VariableName' || isShorthand
}

/** The function whose body or parameters contain the node. */
export function functionOf(node: Node): Node | undefined {
  return ancestors(node).find(isFunction)
}

/** The function that decides what `this` is at the node. */
export function receiverOf(node: Node): Node | undefined {
  return ancestors(node).find((parent) => isFunction(parent) && parent.name !== 'ArrowFunction')
}

/** The expression that a declaration assigns to the variable, or destructures. */
export function initialiserOf(definition: Node): Node | undefined {
  const { parent } = definition
  if (parent?.name === 'FunctionDeclaration' || parent?.name === 'ClassDeclaration') return parent
  const { nextSibling: operator, parent: declaration } = outermostPattern(definition)
  const isDeclared = declaration?.name === 'VariableDeclaration' || declaration?.name === 'ForOfSpec'
  return isDeclared && (operator?.name === 'Equals' || operator?.name === 'of')
    ? (operator.nextSibling ?? undefined)
    : undefined
}

/** The expression inside parentheses, or the value of a property. */
function inner(node: Node): Node | undefined {
  if (node.name === 'ParenthesizedExpression') return node.getChild('Expression') ?? undefined
  return node.name === 'Property' && !isFunction(node) ? (node.lastChild ?? undefined) : undefined
}

function outermostPattern(definition: Node): Node {
  let node = definition
  while (node.parent !== null && PATTERNS.has(node.parent.name)) node = node.parent
  return node
}

/** Undefined for a name in a destructuring assignment, which the parser calls a definition, too. */
function scopeOf(definition: Node): Node | undefined {
  const declaration = outermostPattern(definition).parent
  if (declaration === null || declaration.name === 'AssignmentExpression') return undefined
  const around = ancestors(declaration.name === 'FunctionDeclaration' ? declaration : definition)
  const isHoisted = declaration.getChild('var') !== null
  return around.find(
    (node) => isFunction(node) || (isHoisted ? node.name === 'Script' : BLOCKS.has(node.name))
  )
}

// A parsed source file of an object or class, and what its top level declares, imports and exports.
// The bundler and the class compiler use it to follow names from file to file.

import { basename } from 'node:path'
import { type ParserPlugin, parse } from '@babel/parser'
import type { Class, Identifier, Node, Statement, StringLiteral } from '@babel/types'
import { mistakeAt, type SourceError } from '../errors.ts'
import { isTypeScript } from '../files.ts'
import { withoutTypes } from '../syntax/tree.ts'

/** What a name stands for: a class in this file, or an export of another. */
export type Binding = { readonly node: Class } | { readonly from: string; readonly name: string }

export class Module {
  readonly path: string
  /** The file's name in messages. */
  readonly name: string
  readonly text: string
  readonly statements: readonly Statement[]
  /** The statements, with declarations taken out of their `export`. */
  readonly declarations: readonly Node[]

  /** @throws SourceError */
  constructor(path: string, name: string, text: string) {
    this.path = path
    this.name = name
    this.text = text
    try {
      this.statements = statementsOf(text, path)
    } catch (error) {
      throw syntaxError(name, error)
    }
    this.declarations = this.statements.map(
      (node) => ('declaration' in node && node.declaration) || node
    )
  }

  /** The class or the import that the export of this name refers to. */
  exported(name: string): Binding | undefined {
    for (const node of this.statements) {
      if (node.type === 'ExportDefaultDeclaration' && name === 'default')
        return this.binding(node.declaration)
      if (node.type !== 'ExportNamedDeclaration') continue
      const declared = node.declaration ? initialiserIn(node.declaration, name) : undefined
      if (declared !== undefined) return this.binding(declared)
      const specifier = node.specifiers.find(({ exported }) => nameOf(exported) === name)
      if (specifier?.type !== 'ExportSpecifier') continue
      return node.source
        ? { from: node.source.value, name: nameOf(specifier.local) }
        : this.binding(specifier.local)
    }
    return undefined
  }

  /** The class or the import that a top-level expression refers to. */
  binding(typed: Node, seen: ReadonlySet<Node> = new Set()): Binding | undefined {
    const node = withoutTypes(typed)
    if (node.type === 'ClassDeclaration' || node.type === 'ClassExpression') return { node }
    if (node.type === 'MemberExpression' && !node.computed && node.property.type === 'Identifier') {
      const namespace = this.binding(node.object, seen)
      const isNamespace = namespace !== undefined && 'from' in namespace && namespace.name === '*'
      return isNamespace ? { from: namespace.from, name: node.property.name } : undefined
    }
    if (node.type !== 'Identifier' || seen.has(node)) return undefined
    const declared = this.declarations.map((one) => initialiserIn(one, node.name)).find(Boolean)
    return declared ? this.binding(declared, new Set([...seen, node])) : this.imported(node.name)
  }

  /** The name of a class, or else of its variable. */
  nameOfClass(node: Class): string | undefined {
    const variables = this.declarations.flatMap((one) =>
      one.type === 'VariableDeclaration' ? one.declarations : []
    )
    const id = node.id ?? variables.find(({ init }) => init === node)?.id
    return id?.type === 'Identifier' ? id.name : undefined
  }

  /** The name for a workflow, or for a class without one: that of the file, up to its first dot. */
  get defaultName(): string {
    const stem = basename(this.path).replace(/(?<=.)\..*/, '')
    return stem.replace(/\s/g, '-')
  }

  /** The node's text, on one line. */
  textOf({ start, end }: Node): string {
    return this.text.slice(start ?? 0, end ?? 0).replace(/\s+/g, ' ')
  }

  /** An error for the author, with the node's file, line and column. */
  mistake({ loc }: Node, message: string): SourceError {
    const place = {
      file: this.name,
      line: loc?.start.line ?? 1,
      column: (loc?.start.column ?? 0) + 1
    }
    return mistakeAt(place, message)
  }

  /**
   * The module and the export that a local name is imported from. `name` is `*` for a namespace.
   */
  imported(local: string): { readonly from: string; readonly name: string } | undefined {
    for (const node of this.statements) {
      if (node.type !== 'ImportDeclaration') continue
      const specifier = node.specifiers.find((one) => one.local.name === local)
      const from = node.source.value
      if (specifier?.type === 'ImportSpecifier') return { from, name: nameOf(specifier.imported) }
      if (specifier !== undefined)
        return { from, name: specifier.type === 'ImportDefaultSpecifier' ? 'default' : '*' }
    }
    return undefined
  }
}

function statementsOf(text: string, path: string): Statement[] {
  const dts = /\.d\.[cm]?ts$/i.test(path)
  const language: ParserPlugin[] = isTypeScript(path) ? [['typescript', { dts }]] : []
  const parseWith = (decorators: ParserPlugin) =>
    parse(text, {
      sourceType: 'module',
      allowUndeclaredExports: dts,
      plugins: [decorators, 'decoratorAutoAccessors', ...language]
    }).program.body
  try {
    return parseWith('decorators')
  } catch (error) {
    // Only experimental decorators may decorate parameters.
    if (!/Decorator/.test((error as { reasonCode?: string }).reasonCode ?? '')) throw error
    return parseWith('decorators-legacy')
  }
}

/** An error of the parser, as a mistake in the file of this name. */
export function syntaxError(file: string, error: unknown): SourceError {
  const { message, loc } = error as Error & { loc?: { line: number; column: number } }
  const place = { file, line: loc?.line ?? 1, column: (loc?.column ?? 0) + 1 }
  return mistakeAt(place, message.replace(/ \(\d+:\d+\)$/, ''), error)
}

/** The class or the initial value that a declaration gives to a name. */
function initialiserIn(node: Node, name: string): Node | undefined {
  if (node.type === 'ClassDeclaration') return node.id?.name === name ? node : undefined
  if (node.type !== 'VariableDeclaration') return undefined
  return (
    node.declarations.find(({ id }) => id.type === 'Identifier' && id.name === name)?.init ??
    undefined
  )
}

export function nameOf(node: Identifier | StringLiteral): string {
  return node.type === 'Identifier' ? node.name : node.value
}

// Resolves the name of a TypeScript type to its declarations, so that the arguments of a class's
// methods can be checked at run time. It follows imports among the author's own files. npm packages
// are not read: their types are mostly generic, and could not be checked anyway.
import type { Node, TSTypeParameter } from '@babel/types'
import { type Module, nameOf } from '../bundle/module.ts'
import type { Sources } from '../bundle/sources.ts'
import { SourceError } from '../errors.ts'
import { isTypeScript } from '../files.ts'

/** The context in which the names of types are resolved. */
export interface Scope {
  readonly module: Module
  /** The type parameters, which hide the file's types of the same name. */
  readonly generics: readonly string[]
  /** The class that the type `this` stands for. */
  readonly self?: Scoped | undefined
  /** The method that declares some of the type parameters. */
  readonly method?: Node
}

/** A type's syntax, with the context in which it was written. */
export interface Scoped<T extends Node = Node> {
  readonly node: T
  readonly scope: Scope
}

export class TypeNames {
  /**
   * For each module, the author's modules that it imports, by their specifiers. A module that could
   * not be read or parsed is represented by its error.
   */
  readonly #imports = new Map<Module, Map<string, Module | SourceError>>()

  /** Reads the files that the module may take types from. */
  async read(module: Module, sources: Sources): Promise<void> {
    if (this.#imports.has(module) || !isTypeScript(module.path)) return
    const imports = new Map<string, Module | SourceError>()
    this.#imports.set(module, imports)
    for (const node of module.statements) {
      const from = 'source' in node ? node.source?.value : undefined
      if (from === undefined) continue
      const other = await sources.imported(from, module, true).catch((error: unknown) => {
        if (error instanceof SourceError) return error
        throw error
      })
      if (other === undefined) continue
      imports.set(from, other)
      if (!(other instanceof SourceError)) await this.read(other, sources)
    }
  }

  /** The aliases, interfaces and enums of this name. The last two may be declared several times. */
  declarationsOf(name: Node, { module, generics }: Scope): Scoped[] {
    if (name.type === 'Identifier')
      return generics.includes(name.name) ? [] : this.#local(module, name.name, [])
    if (name.type !== 'TSQualifiedName' || name.left.type !== 'Identifier') return []
    const namespace = module.imported(name.left.name)
    return namespace?.name === '*'
      ? this.#exported(module, namespace.from, name.right.name, [])
      : []
  }

  /** The members of a union, with aliases resolved. */
  alternatives(node: Node | undefined, scope: Scope, seen: readonly Node[] = []): Scoped[] {
    if (node === undefined || seen.includes(node)) return []
    const of = (inner: Node, within = scope) => this.alternatives(inner, within, [...seen, node])
    if (node.type === 'TSUnionType') return node.types.flatMap((one) => of(one))
    if (node.type === 'TSTypeAliasDeclaration') return of(node.typeAnnotation)
    const declarations =
      node.type === 'TSTypeReference' ? this.declarationsOf(node.typeName, scope) : []
    return declarations.length > 0
      ? declarations.flatMap((one) => of(one.node, one.scope))
      : [{ node, scope }]
  }

  /** @param seen the modules that have re-exported the name so far, to detect cycles */
  #local(module: Module, name: string, seen: readonly Module[]): Scoped[] {
    const imported = module.imported(name)
    if (imported !== undefined) return this.#exported(module, imported.from, imported.name, seen)
    return module.declarations
      .filter((node) => declaredName(node) === name)
      .map((node) => ({ node, scope: { module, generics: genericsOf(node) } }))
  }

  #exported(importer: Module, from: string, name: string, seen: readonly Module[]): Scoped[] {
    const module = this.#imports.get(importer)?.get(from)
    // The error of a faulty file is thrown only here, when a type is needed from it. Ignoring it
    // would leave the arguments of that type unchecked.
    if (module instanceof SourceError) throw module
    if (module === undefined || seen.includes(module)) return []
    const nowSeen = [...seen, module]
    for (const node of module.statements) {
      if (node.type === 'ExportDefaultDeclaration' && name === 'default')
        return this.#local(
          module,
          declaredName(node.declaration) ?? module.textOf(node.declaration),
          nowSeen
        )
      if (node.type !== 'ExportNamedDeclaration') continue
      if (node.declaration && declaredName(node.declaration) === name)
        return this.#local(module, name, nowSeen)
      const specifier = node.specifiers.find(({ exported }) => nameOf(exported) === name)
      if (specifier?.type !== 'ExportSpecifier') continue
      const local = nameOf(specifier.local)
      return node.source
        ? this.#exported(module, node.source.value, local, nowSeen)
        : this.#local(module, local, nowSeen)
    }
    return module.statements.flatMap((node) =>
      node.type === 'ExportAllDeclaration'
        ? this.#exported(module, node.source.value, name, nowSeen)
        : []
    )
  }
}

/**
 * The name of the type that a node declares, if any. A class counts, because it hides a type of the
 * same name that comes from `export *`.
 */
function declaredName(node: Node): string | undefined {
  const isType = /^(?:TSTypeAlias|TSInterface|TSEnum|Class)Declaration$/.test(node.type)
  return isType && 'id' in node && node.id?.type === 'Identifier' ? node.id.name : undefined
}

export function genericsOf(node: Node): string[] {
  return typeParametersOf(node).map(({ name }) => name.name)
}

export function typeParametersOf(node: Node | undefined): TSTypeParameter[] {
  const declared = (node && 'typeParameters' in node ? node.typeParameters : undefined) as
    | Node
    | undefined
  return declared?.type === 'TSTypeParameterDeclaration' ? declared.params : []
}

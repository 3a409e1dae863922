// Finds an author's class and its base classes through the files of a bundle. The other files of
// this folder read that chain.
import type { Class } from '@babel/types'
import type { Binding, Module } from '../bundle/module.ts'
import { isOurs } from '../bundle/object-imports.ts'
import type { Sources } from '../bundle/sources.ts'

/**
 * A class, and the file that declares it. A `chain` of these is the author's class, followed by its
 * base classes.
 */
export interface Declared {
  readonly module: Module
  readonly node: Class
}

/** The class that a binding refers to, through any number of imports and re-exports. */
export async function findClass(
  sources: Sources,
  module: Module,
  binding: Binding | undefined,
  seen = new Set<string>()
): Promise<Declared | undefined> {
  if (binding === undefined || 'node' in binding) return binding && { module, node: binding.node }
  const { from, name } = binding
  const other = await sources.imported(from, module)
  if (other === undefined || seen.has(`${other.path} ${name}`)) return undefined
  seen.add(`${other.path} ${name}`)
  const stars = other.statements.flatMap((node) =>
    node.type === 'ExportAllDeclaration' ? { from: node.source.value, name } : []
  )
  const direct = other.exported(name)
  // `export *` passes on neither the default export nor a name that the file exports itself.
  const mayComeFromStar = direct === undefined && name !== 'default'
  for (const next of mayComeFromStar ? stars : [direct]) {
    const found = await findClass(sources, other, next, seen)
    if (found !== undefined) return found
  }
  return undefined
}

/** The class, followed by its base classes. @throws SourceError */
export async function chainOf(sources: Sources, declared: Declared): Promise<Declared[]> {
  const chain = [declared]
  // The loop also visits the base classes that it adds.
  for (const { module, node } of chain) {
    if (!node.superClass || extendsRoom({ module, node })) break
    const base = await findClass(sources, module, module.binding(node.superClass))
    if (base === undefined || chain.some((one) => one.node === base.node))
      throw module.mistake(
        node.superClass,
        `cannot find the class ${module.textOf(node.superClass)}; a base class must be declared at the top level of an ES module`
      )
    chain.push(base)
  }
  return chain
}

/**
 * Whether the class directly extends the `Room` of 'halley-dht/object', as opposed to another class
 * of that name.
 */
export function extendsRoom({ node, module }: Declared): boolean {
  return !!node.superClass && isOurs(module, node.superClass, 'Room')
}

/** The members of all these classes, each with its class (`node`) and its file. */
export function membersIn(chain: readonly Declared[]) {
  return chain.flatMap(({ module, node }) =>
    node.body.body.map((member) => ({ module, node, member }))
  )
}

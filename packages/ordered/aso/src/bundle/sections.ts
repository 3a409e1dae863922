// Tells which file each top-level statement of esbuild's output comes from, by the comment that esbuild writes in front of a file's code.
import type { Node, Program } from '@babel/types'
import { walk } from './module.ts'

export interface Section {
  /** The source file, as esbuild names it. Empty for its own helpers. */
  readonly source: string
  readonly statement: Node
}

export function sectionsOf(code: string, program: Node): Section[] {
  let [source, end] = ['', 0]
  return (program as Program).body.map((statement) => {
    const gap = code.slice(end, statement.start ?? 0)
    source = [...gap.matchAll(/^\/\/ (.+)$/gm)].at(-1)?.[1] ?? source
    end = statement.end ?? 0
    return { source, statement }
  })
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

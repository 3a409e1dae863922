// Tells which file each top-level statement of esbuild's output comes from, by the comment that
// esbuild writes in front of a file's code.
import type { Node, Program } from '@babel/types'

export interface Section {
  /** The source file, as esbuild names it. Empty for its own helpers. */
  readonly source: string
  readonly statement: Node
  readonly text: string
}

export function sectionsOf(code: string, program: Node): Section[] {
  let [source, end] = ['', 0]
  return (program as Program).body.map((statement) => {
    const gap = code.slice(end, statement.start ?? 0)
    source = [...gap.matchAll(/^\/\/ (.+)$/gm)].at(-1)?.[1] ?? source
    end = statement.end ?? 0
    return { source, statement, text: code.slice(statement.start ?? 0, end) }
  })
}

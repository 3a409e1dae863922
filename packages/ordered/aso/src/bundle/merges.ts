// Checks the onMerge of an always-writable class (../lint-merges.ts). It reads esbuild's output,
// because there the author's files are one program.
import type { Node } from '@babel/types'
import { packageOf } from '../files.ts'
import { mergeFindings } from '../lint-merges.ts'
import { Calls } from '../syntax/calls.ts'
import { Scopes } from '../syntax/scopes.ts'
import { descendantsOf, isWithin, lastNameIn } from '../syntax/tree.ts'
import type { Section } from './sections.ts'

export function classMergeWarnings(program: Node, sections: readonly Section[]): string[] {
  // The entry passes the class to `adapt` (../classes/compile.ts), which esbuild renames if the
  // author has that name too.
  const entry = sections.filter(({ source }) => source === 'generated:entry')
  const nodes = entry.flatMap(({ statement }) => descendantsOf(statement))
  const hasCrdtFields = nodes.some((node) => /^withCrdtFields\d*$/.test(lastNameIn(node)))
  const [exported] = nodes.flatMap((node) =>
    node.type === 'CallExpression' && /^adapt\d*$/.test(lastNameIn(node.callee))
      ? node.arguments
      : []
  )
  if (exported === undefined) throw new Error('the entry of the bundle adapts no class')
  // Findings inside packages are dropped. A package often reads the clock in a branch that its
  // caller never takes.
  const packages = sections.filter(({ source }) => packageOf(source) !== undefined)
  return mergeFindings(new Calls(new Scopes(program), exported), hasCrdtFields)
    .filter(({ at }) => !packages.some(({ statement }) => isWithin(at, statement)))
    .map(({ message }) => message)
}

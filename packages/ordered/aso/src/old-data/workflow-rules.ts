// Reads a workflow's `export const rules = '0.5'`. "Rules" are the semantics under which a workflow
// runs, above all what it may do after a cancellation. Up to release 0.9.0 the export chose among
// three sets of rules. Now all new code has the rules '0.5'. The export only confirms that the
// author knows this, when deploying over a stored version with older rules
// (classes/src/old-data/workflow-rules.ts).
import type { Module } from '../bundle/module.ts'
import { withoutTypes } from '../syntax/tree.ts'

/**
 * The name of the current rules. Every bundle passes it to the workflow engine, which refuses to
 * resume a run that began under other rules.
 */
export const RULES_NAME = '0.5'

/**
 * Whether the file has `export const rules = '0.5'`.
 * @throws SourceError if that has another value
 */
export function confirmsRules(module: Module): boolean {
  const exported = module.statements.flatMap((node) =>
    node.type === 'ExportNamedDeclaration' && node.declaration?.type === 'VariableDeclaration'
      ? node.declaration.declarations
      : []
  )
  const declared = exported.find(({ id }) => id.type === 'Identifier' && id.name === 'rules')
  if (declared === undefined) return false
  const value = declared.init && withoutTypes(declared.init)
  if (value?.type === 'StringLiteral' && value.value === RULES_NAME) return true
  throw module.mistake(
    declared,
    `a workflow can have only the rules '${RULES_NAME}', under which a cancelled run takes steps only inside comet.cleanup. Wrap each step that undoes earlier work in comet.cleanup(() => …), and write "export const rules = '${RULES_NAME}'". If this export means something else, rename it`
  )
}

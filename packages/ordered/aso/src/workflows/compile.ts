// Compiles a workflow, a file whose default export is an async function. The sandbox makes an
// object of the function (sandbox/src/guest/workflows/main.js), so the bundle only adds the checks
// of its arguments.
import type { Function as FunctionNode, Node } from '@babel/types'
import { WORKFLOW_LINE } from '@halley/model'
import { type Module, nameOf } from '../bundle/module.ts'
import type { Sources } from '../bundle/sources.ts'
import { ArgumentChecks } from '../classes/arguments.ts'
import { TypeNames } from '../classes/types.ts'
import { confirmsRules, RULES_NAME } from '../old-data/workflow-rules.ts'
import { withoutTypes } from '../syntax/tree.ts'

/** The expression by which a bundle reaches the workflow engine in the sandbox. */
const RUN = 'globalThis[Symbol.for("halley.run")]'

/** A workflow has a `comet` of its own, whether it imports that or takes it as a global. */
export const WORKFLOW_COMET = `${RUN}.comet`
export const WORKFLOW_BANNER = `${WORKFLOW_LINE}var comet=${WORKFLOW_COMET};`

/**
 * The groups of sandbox globals that a workflow asks for. Intl is left out: its data differs
 * between versions of Node.js, and a replay may run anywhere.
 */
export function workflowGroups(groups: readonly string[]): string[] {
  return [
    ...new Set([
      ...groups.filter((group) => group !== 'intl'),
      'events',
      'execution',
      'journal',
      'run'
    ])
  ]
}

export interface CompiledWorkflow {
  readonly name: string
  /** The module that the bundle starts from. */
  readonly entry: string
  /** True if the file lacks `export const rules` (../old-data/workflow-rules.ts). */
  readonly hasImpliedRules: boolean
}

/** Undefined if the main file is not a workflow. @throws SourceError */
export async function compileWorkflow(sources: Sources): Promise<CompiledWorkflow | undefined> {
  const module = await sources.module(sources.main)
  const node = workflowIn(module)
  if (node === undefined) return undefined
  const names = new TypeNames()
  await names.read(module, sources)
  const checks = new ArgumentChecks(names)
  const name = module.defaultName
  const checked = checks.entryOf(name, node, { module, node })
  const exports = `{ rules: '${RULES_NAME}', ...exported }`
  const entry = `import * as exported from 'halley:main'
    ${checks.source}
    export default ${RUN}.define(exported.default, ${JSON.stringify(name)}, ${checked}, ${exports})`
  return { name, entry, hasImpliedRules: !confirmsRules(module) }
}

/** The default export, if it is an async function of this file. */
export function workflowIn(module: Module): FunctionNode | undefined {
  for (const node of module.statements) {
    if (node.type === 'ExportDefaultDeclaration' && node.declaration.type !== 'TSDeclareFunction')
      return asyncFunctionOf(module, node.declaration)
    if (node.type !== 'ExportNamedDeclaration' || node.source) continue
    const specifier = node.specifiers.find(({ exported }) => nameOf(exported) === 'default')
    if (specifier?.type === 'ExportSpecifier') return asyncFunctionOf(module, specifier.local)
  }
  return undefined
}

function asyncFunctionOf(module: Module, typed: Node | null | undefined): FunctionNode | undefined {
  const node = typed && withoutTypes(typed)
  switch (node?.type) {
    case 'FunctionDeclaration':
    case 'FunctionExpression':
    case 'ArrowFunctionExpression':
      return node.async && !node.generator ? node : undefined
    case 'Identifier': {
      const declared = module.declarations
        .flatMap((one): Node[] => (one.type === 'VariableDeclaration' ? one.declarations : [one]))
        .filter(({ type }) => type !== 'TSDeclareFunction')
        .find((one) => 'id' in one && one.id?.type === 'Identifier' && one.id.name === node.name)
      const value = declared?.type === 'VariableDeclarator' ? declared.init : declared
      // Only one name is followed, so names that refer to each other cannot cause a loop.
      return value?.type === 'Identifier' ? undefined : asyncFunctionOf(module, value)
    }
    default:
      return undefined
  }
}

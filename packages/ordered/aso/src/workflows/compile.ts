// Compiles a workflow, a file whose default export is an async function. The sandbox makes an object of the function
// (sandbox/src/guest/workflows/main.js), so the bundle only adds the checks of its arguments.
// `rules` is the revision of the engine's behaviour that a workflow asks for (docs/internals/ordered.md#rules).
import type { Function as FunctionNode, Node } from '@babel/types'
import { rulesNamed, WORKFLOW_LINE } from '@halley/model'
import { type Module, nameOf } from '../bundle/module.ts'
import type { Sources } from '../bundle/sources.ts'
import { ArgumentChecks } from '../classes/arguments.ts'
import { TypeNames } from '../classes/types.ts'
import { withoutTypes } from '../syntax/tree.ts'

/** The expression by which a bundle reaches the workflow engine in the sandbox. */
export const RUN = 'globalThis[Symbol.for("halley.run")]'

/** A workflow has a `comet` of its own, whether it imports that or takes it as a global. */
export const WORKFLOW_COMET = `${RUN}.comet`
export const WORKFLOW_BANNER = `${WORKFLOW_LINE}var comet=${WORKFLOW_COMET};`

/**
 * Releases before 0.5.0 lack `comet.cleanup`, so code under their rules brings a `comet` that has it. The engine's own stays as it is, because it tells
 * whether the node has the rules of 0.5 (GUARD in packages/dht/model/src/rules.ts).
 */
export const PORTABLE_COMET = `${RUN}.portableComet`
export const PORTABLE_BANNER = `comet=${PORTABLE_COMET}=comet.cleanup?comet:{__proto__:comet,cleanup:task=>globalThis.Promise.resolve(task())};`

/** The groups of sandbox globals that a workflow asks for. Intl is left out: its data differs between versions of Node.js, and a replay may run anywhere. */
export function workflowGroups(groups: readonly string[]): string[] {
  return [
    ...new Set([...groups.filter((group) => group !== 'intl'), 'events', 'execution', 'journal', 'run'])
  ]
}

export interface CompiledWorkflow {
  readonly name: string
  readonly entry: string
  /** The revision of the workflow rules that the file's export `rules` names. If that is not a literal, the node finds it out at the deploy. */
  readonly rules: number | undefined
}

/** Undefined if the main file is not a workflow. @throws SourceError */
export async function compileWorkflow(sources: Sources): Promise<CompiledWorkflow | undefined> {
  const module = await sources.module(sources.main)
  const node = workflowIn(module)
  if (node === undefined) return undefined
  const names = new TypeNames()
  await names.read(module, sources)
  const checks = new ArgumentChecks(names)
  const checked = checks.entryOf(node, { module, node })
  const name = module.defaultName
  const entry = `import * as exported from 'halley:main'
    ${checks.source}
    export default ${RUN}.define(exported.default, ${JSON.stringify(name)}, ${checked}, exported)`
  return { name, entry, rules: rulesIn(module) }
}

function rulesIn({ statements }: Module): number | undefined {
  const exported = statements.flatMap((node) =>
    node.type === 'ExportNamedDeclaration' && node.declaration?.type === 'VariableDeclaration'
      ? node.declaration.declarations
      : []
  )
  const typed = exported.find(({ id }) => id.type === 'Identifier' && id.name === 'rules')?.init
  const value = typed && withoutTypes(typed)
  return value?.type === 'StringLiteral' ? rulesNamed(value.value) : undefined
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
      return value?.type === 'Identifier' ? undefined : asyncFunctionOf(module, value)
    }
    default:
      return undefined
  }
}

// Applies the options of tsconfig.json that change what a TypeScript file means. A file that they do not change is bundled as it is, so
// that its bundle has the same hash under any settings.

import { readFile } from 'node:fs/promises'
import type { Node } from '@babel/types'
import { type TransformOptions, transform } from 'esbuild'
import { isTypeScript } from '../files.ts'
import { descendantsOf, parseOutput } from '../syntax/tree.ts'
import type { Module } from './module.ts'
import { withoutNeedlessNames } from './names.ts'
import type { Sources } from './sources.ts'
import { nearest, type Tsconfig, tsconfigOf } from './tsconfig.ts'

export const TARGET = 'es2023'

/** Without `useDefineForClassFields`, these targets assign fields instead of defining them. */
const ASSIGNING_TARGET = /^es(?:[356]|201\d|202[01])$/i

/**
 * The text to bundle for one of the author's files.
 * @param text may end with a source map, which the result continues
 * @throws SourceError, TransformFailure
 */
export async function configured(
  sources: Sources,
  path: string,
  text: string,
  sourcefile: string
): Promise<string> {
  const config = await tsconfigOf(sources, path)
  if (config === undefined || !(isTypeScript(path) || (config.options.allowJs && /\.m?js$/i.test(path))))
    return text
  const { options } = config
  const defines = !isTypeScript(path) || (await definesFields(config))
  if (defines && !options.experimentalDecorators) return text
  const module = await sources.module(path)
  const decorator = options.experimentalDecorators
    ? find(module, ({ type }) => type === 'Decorator')
    : undefined
  const assigns = !defines && find(module, ({ type }) => type === 'ClassProperty') !== undefined
  if (decorator === undefined && !assigns) return text

  if (decorator !== undefined)
    sources.warnOfChange(
      'decorators now follow experimentalDecorators in tsconfig.json; check that they do what you expect'
    )
  if (assigns && find(module, dependsOnDefinition) !== undefined)
    sources.warnOfChange(
      `the fields in ${module.name} are now assigned, as tsconfig.json says; for the former meaning, set useDefineForClassFields`
    )
  if (decorator !== undefined && options.emitDecoratorMetadata)
    sources.lacksMetadata ??= module.mistake(
      decorator,
      'emitDecoratorMetadata in tsconfig.json is not supported, because it needs the type checker; give the types to the decorators, and turn it off'
    )
  const compilerOptions = {
    useDefineForClassFields: !assigns,
    experimentalDecorators: decorator !== undefined
  }
  const { code } = await transform(text, {
    ...AS_TYPESCRIPT,
    sourcefile,
    sourcemap: 'inline',
    keepNames: true,
    tsconfigRaw: { compilerOptions }
  })
  return withoutNeedlessNames(code, parseOutput(code))
}

/** Whether the project has the semantics of `useDefineForClassFields`. */
async function definesFields({ path, options }: Tsconfig): Promise<boolean> {
  const { useDefineForClassFields, target, module } = options
  if (typeof useDefineForClassFields === 'boolean') return useDefineForClassFields
  if (typeof target === 'string') return !ASSIGNING_TARGET.test(target)
  // Before version 6 of TypeScript, the default target is ES5, except for the modules of Node.js.
  const compiler = nearest(path, 'node_modules/typescript/package.json')
  if (compiler === undefined || /^node/i.test(String(module))) return true
  return !/"version"\s*:\s*"[1-5]\./.test(await readFile(compiler, 'utf8'))
}

const AS_TYPESCRIPT: TransformOptions = { loader: 'ts', target: TARGET, logLevel: 'silent' }

/** Whether it may matter how fields are defined: for a field without a value, a parameter that becomes a field, or a superclass, which may have setters. */
function dependsOnDefinition(node: Node): boolean {
  if (node.type === 'ClassProperty') return !node.value && !node.declare
  return node.type === 'TSParameterProperty' || ('superClass' in node && Boolean(node.superClass))
}

/** The imports that have no use as values, but whose modules run because of `verbatimModuleSyntax`. */
export async function verbatimImports(
  sources: Sources,
  path: string
): Promise<{ from: string; at: number }[]> {
  const options = (await tsconfigOf(sources, path))?.options ?? {}
  if (!options.verbatimModuleSyntax && !options.preserveValueImports) return []
  const { statements, text } = await sources.module(path)
  const imports = statements.filter((node) => node.type === 'ImportDeclaration')
  const candidates = imports.filter(
    (node) => node.importKind !== 'type' && !IS_GENERATED.test(node.source.value)
  )
  if (candidates.length === 0) return []
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: Boolean(options.experimentalDecorators) } }
  const { code } = await transform(text, {
    ...AS_TYPESCRIPT,
    sourcefile: sources.nameOf(path),
    tsconfigRaw,
    charset: 'utf8'
  })
  return candidates
    .map(({ source, start }) => ({ from: JSON.stringify(source.value), at: start ?? 0 }))
    .filter(({ from }) => !code.includes(`from ${from}`) && !code.includes(`import ${from}`))
}

/** The imports that a bundle replaces by Halley's own code. */
export const IS_GENERATED = /^(halley-dht\/object|@halley\/aso)$/

/** Whether an expression is this export of 'halley-dht/object'. */
export function isOurs(module: Module, node: Node, name: string): boolean {
  const binding = module.binding(node)
  return (
    binding !== undefined && 'from' in binding && binding.name === name && IS_GENERATED.test(binding.from)
  )
}

function find({ statements }: Module, test: (node: Node) => boolean): Node | undefined {
  return statements.flatMap(descendantsOf).find(test)
}

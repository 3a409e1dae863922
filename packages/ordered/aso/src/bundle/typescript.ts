// Applies the options of tsconfig.json that change what a TypeScript file means:
//
//   useDefineForClassFields   if off, a field is set by an assignment in the constructor, and not
//                             defined as in standard JavaScript
//   experimentalDecorators    decorators follow TypeScript's older proposal
//   verbatimModuleSyntax      an imported module runs even if only its types are used
//
// A file that they do not change is bundled as it is, so that its bundle has the same hash under
// any settings.

import type { Node } from '@babel/types'
import { readWhole } from '@halley/clock/files'
import type { TransformOptions } from 'esbuild'
import { isTypeScript } from '../files.ts'
import { descendantsOf, parseOutput } from '../syntax/tree.ts'
import { transform } from './esbuild.ts'
import type { Module } from './module.ts'
import { withoutNeedlessNames } from './names.ts'
import { IS_GENERATED } from './object-imports.ts'
import type { Sources } from './sources.ts'
import { nearest, type Tsconfig, tsconfigOf } from './tsconfig.ts'

export const TARGET = 'es2023'

const AS_TYPESCRIPT: TransformOptions = { loader: 'ts', target: TARGET, logLevel: 'silent' }

/** Without `useDefineForClassFields`, these targets assign fields instead of defining them. */
const ASSIGNING_TARGET = /^es(?:[356]|201\d|202[01])$/i

/**
 * The text to bundle for one of the author's files, with its fields and decorators compiled as
 * tsconfig.json says.
 * @param text may end with a source map, which the result continues
 * @throws SourceError, TransformFailure
 */
export async function applyTsconfig(
  sources: Sources,
  path: string,
  text: string,
  sourcefile: string
): Promise<string> {
  const config = await tsconfigOf(sources, path)
  if (config === undefined || !appliesTo(config, path)) return text
  const usesLegacyDecorators = Boolean(config.options.experimentalDecorators)
  const usesAssignedFields = isTypeScript(path) && !(await usesDefineForClassFields(config))
  if (!usesLegacyDecorators && !usesAssignedFields) return text

  const module = await sources.module(path)
  const legacyDecorator = usesLegacyDecorators ? findNode(module, isDecorator) : undefined
  const hasAssignedFields = usesAssignedFields && findNode(module, isField) !== undefined
  if (legacyDecorator === undefined && !hasAssignedFields) return text
  if (legacyDecorator !== undefined && config.options.emitDecoratorMetadata)
    sources.lacksMetadata ??= module.mistake(
      legacyDecorator,
      'emitDecoratorMetadata in tsconfig.json is not supported, because it needs the type checker; give the types to the decorators, and turn it off'
    )

  const compilerOptions = {
    useDefineForClassFields: !hasAssignedFields,
    experimentalDecorators: legacyDecorator !== undefined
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

function appliesTo({ options }: Tsconfig, path: string): boolean {
  if (isTypeScript(path)) return true
  return Boolean(options.allowJs) && /\.m?js$/i.test(path)
}

/** The value of `useDefineForClassFields`, or its default, which depends on the target. */
async function usesDefineForClassFields({ path, options }: Tsconfig): Promise<boolean> {
  const { useDefineForClassFields, target, module } = options
  if (typeof useDefineForClassFields === 'boolean') return useDefineForClassFields
  if (typeof target === 'string') return !ASSIGNING_TARGET.test(target)
  // Before version 6 of TypeScript, the default target is ES5, except for the modules of Node.js.
  const compiler = nearest(path, 'node_modules/typescript/package.json')
  if (compiler === undefined || /^node/i.test(String(module))) return true
  const isBeforeVersion6 = /"version"\s*:\s*"[1-5]\./.test(String(await readWhole(compiler)))
  return !isBeforeVersion6
}

function isDecorator({ type }: Node): boolean {
  return type === 'Decorator'
}

function isField({ type }: Node): boolean {
  return type === 'ClassProperty'
}

/**
 * The imports that have no use as values, but whose modules run because of `verbatimModuleSyntax`.
 */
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
  // Without that option, esbuild drops exactly these imports. So they are the ones that its output
  // lacks.
  const tsconfigRaw = {
    compilerOptions: { experimentalDecorators: Boolean(options.experimentalDecorators) }
  }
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

function findNode({ statements }: Module, test: (node: Node) => boolean): Node | undefined {
  return statements.flatMap(descendantsOf).find(test)
}

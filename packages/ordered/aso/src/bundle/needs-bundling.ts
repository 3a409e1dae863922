// Decides whether an object's file has to be bundled (bundle.ts), or can be used as it is. It needs
// only the parser, so esbuild is not loaded for that.

import type { Node, Statement } from '@babel/types'
import { descendantsOf, propertyOf } from '../syntax/tree.ts'
import { workflowIn } from '../workflows/compile.ts'
import { LOCALE_METHODS } from './globals.ts'
import { Module } from './module.ts'

/**
 * Whether the file imports more than types, has a class or a workflow as its default export, or
 * uses globals that only bundles get.
 */
export function needsBundling(text: string, path: string): boolean {
  let module: Module
  try {
    module = new Module(path, path, text)
  } catch {
    // The syntax error is reported later, whether the file is bundled or not.
    return /^\s*(?:import\s+(?!type\b)|export\s+default\s+class\b)/m.test(text)
  }
  return (
    module.statements.some(
      (node) => importsValues(node) || descendantsOf(node).some(needsGlobals)
    ) || (module.exported('default') ?? workflowIn(module)) !== undefined
  )
}

function importsValues(node: Statement): boolean {
  if (node.type === 'ImportDeclaration') return node.importKind !== 'type'
  const isExport = node.type === 'ExportNamedDeclaration' || node.type === 'ExportAllDeclaration'
  return isExport && Boolean(node.source) && node.exportKind !== 'type'
}

/** Whether the expression would fail without `Intl` or `crypto.subtle`. */
function needsGlobals(node: Node): boolean {
  if (node.type === 'MemberExpression' && node.object.type === 'Identifier')
    return (
      node.object.name === 'Intl' ||
      (node.object.name === 'crypto' && propertyOf(node) === 'subtle')
    )
  if (node.type !== 'CallExpression' && node.type !== 'OptionalCallExpression') return false
  const method = propertyOf(node.callee)
  if (!LOCALE_METHODS.test(method)) return false
  // A locale method needs `Intl` only if it gets options, or a locale other than English.
  const [locale, options] = node.arguments.slice(method === 'localeCompare' ? 1 : 0)
  const isEnglish =
    locale?.type === 'StringLiteral' && ['en', 'en-US', 'default'].includes(locale.value)
  return options !== undefined || (locale !== undefined && !isEnglish)
}

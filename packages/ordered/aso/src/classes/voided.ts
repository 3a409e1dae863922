// Rewrites statements such as `void this.audit()` in a class, so that a rejection of the promise
// only logs a warning. `void` says that the author does not care how the promise ends. The
// rejection of any other promise that nothing awaits fails the call.

import MagicString from 'magic-string'
import type { Module } from '../bundle/module.ts'
import { walk } from '../syntax/tree.ts'
import type { Declared } from './chain.ts'

const HANDLER = '__warnOfVoided'
const IMPORT = `\nimport { warnOfVoided as ${HANDLER} } from 'halley:guest/voided.js'`

/** Adds the rewrites to `edits`, which holds the edited text of each file. */
export function catchVoided(chain: readonly Declared[], edits: Map<Module, MagicString>): void {
  const changed = new Set<MagicString>()
  for (const { module, node } of chain)
    walk(node.body, (one, parent) => {
      if (one.type !== 'UnaryExpression' || one.operator !== 'void') return
      if (parent?.type !== 'ExpressionStatement' || one.argument.type !== 'CallExpression') return
      const text = edits.get(module) ?? new MagicString(module.text)
      edits.set(module, text)
      text.appendLeft(one.argument.start ?? 0, 'globalThis.Promise.resolve(')
      text.appendLeft(one.argument.end ?? 0, `).catch(${HANDLER})`)
      changed.add(text)
    })
  for (const text of changed) text.append(IMPORT)
}

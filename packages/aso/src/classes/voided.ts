// `void this.audit()` says that the author does not care how that promise ends. So its rejection is a warning in the log, whereas that of any
// other promise which nothing awaits fails the call.
import { WARNING_PREFIX } from '@halley/model'
import MagicString from 'magic-string'
import { type Module, walk } from '../bundle/module.ts'
import type { Declared } from './fields.ts'

const ON_REJECTION = `(error) => {
  try { globalThis.comet.log('${WARNING_PREFIX}a promise after void was rejected with "' + (error?.message ?? error) + '"; catch its error') }
  catch (full) { if (full.code !== 'ACTIONS_EXCEEDED') throw full }
}`.replace(/\s+/g, ' ')

/** Adds to the edits of the files. */
export function catchVoided(chain: readonly Declared[], edits: Map<Module, MagicString>): void {
  for (const { module, node } of chain)
    walk(node.body, (one, parent) => {
      if (one.type !== 'UnaryExpression' || one.operator !== 'void') return
      if (parent?.type !== 'ExpressionStatement' || one.argument.type !== 'CallExpression') return
      const text = edits.get(module) ?? new MagicString(module.text)
      edits.set(module, text)
      text.appendLeft(one.argument.start ?? 0, 'globalThis.Promise.resolve(')
      text.appendLeft(one.argument.end ?? 0, `).catch(${ON_REJECTION})`)
    })
}

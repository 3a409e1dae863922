// Rewrites the `return` statements of a room's onJoin, so that returning undefined refuses the
// client. A check such as `return user && members.has(user)` gives undefined for an anonymous
// client. Without the rewrite, that would look like a handler with no `return`, which admits the
// client. `joinVerdict` (../guest/room.js) turns the undefined into null.

import type { Node } from '@babel/types'
import MagicString from 'magic-string'
import type { Module } from '../bundle/module.ts'
import { Scopes } from '../syntax/scopes.ts'
import { childrenOf, isFunction, keyOf } from '../syntax/tree.ts'
import { type Declared, membersIn } from './chain.ts'

const VERDICT = '__joinVerdict'
const IMPORT = `\nimport { joinVerdict as ${VERDICT} } from 'halley:guest/room.js'`

/** Adds the rewrites to `edits`, which holds the edited text of each file. */
export function markVerdicts(chain: readonly Declared[], edits: Map<Module, MagicString>): void {
  const changed = new Set<MagicString>()
  for (const { module, member } of membersIn(chain)) {
    if (member.type !== 'ClassMethod' || keyOf(member) !== 'onJoin') continue
    // The result of `super.onJoin(…)` is not wrapped, also where a constant holds it. The base
    // class's onJoin is rewritten too, so if it returns undefined, it has admitted the client. An
    // expression with an `operator`, such as `super.onJoin(…) && isOpen`, merely begins with that
    // call, and is wrapped.
    const isInherited = (value: Node): boolean =>
      /^(?:await\s+)?super\.onJoin\b/.test(module.textOf(value)) && !('operator' in value)
    const scopes = new Scopes(member)
    for (const value of returnedIn(member.body)) {
      if (isInherited(value) || scopes.holds(value, isInherited)) continue
      const text = edits.getOrInsertComputed(module, () => new MagicString(module.text))
      text.appendLeft(value.start ?? 0, ` ${VERDICT}((`)
      text.appendLeft(value.end ?? 0, '))')
      changed.add(text)
    }
  }
  for (const text of changed) text.append(IMPORT)
}

/** The expressions that a function's body returns, without those of the functions inside it. */
function returnedIn(node: Node): Node[] {
  if (node.type === 'ReturnStatement') return node.argument ? branchesOf(node.argument) : []
  return isFunction(node) ? [] : childrenOf(node).flatMap(returnedIn)
}

/** `b` and `c` for `a ? b : c`. */
function branchesOf(node: Node): Node[] {
  if (node.type !== 'ConditionalExpression') return [node]
  return [node.consequent, node.alternate].flatMap(branchesOf)
}

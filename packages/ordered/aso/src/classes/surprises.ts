// Finds the code of a class that earlier releases of Halley ran differently, so that the first deploy with this one can warn of it. The source shows
// only where that may be so, and the warnings are worded accordingly.

import type { Node } from '@babel/types'
import type { Module } from '../bundle/module.ts'
import { isTypeScript } from '../files.ts'
import { descendantsOf, keyOf } from '../syntax/tree.ts'
import type { Declared } from './chain.ts'

export function surprisesIn(chain: readonly Declared[]): string[] {
  const members = chain.flatMap(({ node }) => node.body.body)
  const asynchronous = members.flatMap((member) =>
    'async' in member && member.async ? `this.${keyOf(member)}` : []
  )
  const messages: string[] = []
  const defaulted = chain.flatMap(methodsWithUncheckedDefaults)
  if (defaulted.length > 0)
    messages.push(
      `null no longer selects the default value of a parameter of ${defaulted.join(', ')}; let callers omit the argument, or use ??`
    )
  for (const { module, node: declared } of chain)
    for (const node of descendantsOf(declared.body)) {
      const dropped = droppedPromise(node, module, asynchronous)
      if (dropped !== undefined)
        messages.push(
          `nothing awaits ${dropped}; if it throws, the call now fails and changes nothing. To ignore the error, catch it`
        )
    }
  return messages
}

/** The methods with a default value for a parameter of any type. An argument of null passes the check there, and so does not select the default. */
function methodsWithUncheckedDefaults({ module, node }: Declared): string[] {
  const isUnchecked = (parameter: Node): boolean =>
    parameter.type === 'AssignmentPattern' &&
    (!isTypeScript(module.path) || /:\s*(?:any|unknown)$/.test(module.textOf(parameter.left)))
  return node.body.body
    .filter((member) => member.type === 'ClassMethod')
    .filter((method) => method.kind === 'method' && !method.static && method.params.some(isUnchecked))
    .flatMap((method) => keyOf(method) ?? [])
}

/** The call, if this is a statement that starts async code and ignores its promise. */
function droppedPromise(node: Node, module: Module, asynchronous: readonly string[]): string | undefined {
  if (node.type !== 'ExpressionStatement') return undefined
  const call = node.expression
  if (call.type !== 'CallExpression') return undefined
  const [callee, [callback]] = [module.textOf(call.callee), call.arguments]
  if (asynchronous.includes(callee)) return `${callee}()`
  const isAsync = callback !== undefined && 'async' in callback && callback.async === true
  return isAsync && callee.endsWith('.forEach') ? 'the async callback of forEach' : undefined
}

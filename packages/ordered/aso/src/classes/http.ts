// Reads `static http = http()`, by which a class asks to answer HTTP requests with its `onRequest`
// (docs/build/classes.md). Each request is a call of a generated method, which takes and returns
// values (../guest/http.js).
//
// Only the `http` of 'halley-dht/object' has this meaning. Without it, `onRequest` is an ordinary
// method.

import { isOurs } from '../bundle/object-imports.ts'
import { keyOf } from '../syntax/tree.ts'
import { type Declared, membersIn } from './chain.ts'

/** @throws SourceError */
export function answersHttp(chain: readonly Declared[]): boolean {
  return membersIn(chain).some(({ module, member }) => {
    const value = 'value' in member ? member.value : undefined
    if (value?.type !== 'CallExpression' || !isOurs(module, value.callee, 'http')) return false
    if (member.type === 'ClassProperty' && member.static && keyOf(member) === 'http') return true
    throw module.mistake(member, 'http() has no effect here; write: static http = http()')
  })
}

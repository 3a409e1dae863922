// Reads `static http = http()`, by which a class asks to answer HTTP requests with its `onRequest` (docs/build/http.md). Each request is a
// call of a generated method, which takes and returns values (packages/classes/src/calls/http.ts).
//
// Only the imported function has this meaning. Without it, `onRequest` is an ordinary method, as it was in earlier releases.
import { HTTP_METHOD } from '@halley/model'
import { keyOf } from '../bundle/module.ts'
import { isOurs } from '../bundle/typescript.ts'
import type { Declared } from './fields.ts'

/** @throws SourceError */
export function answersHttp(chain: readonly Declared[]): boolean {
  return chain.some(({ module, node }) =>
    node.body.body.some((member) => {
      const value = 'value' in member ? member.value : undefined
      if (value?.type !== 'CallExpression' || !isOurs(module, value.callee, 'http')) return false
      if (member.type === 'ClassProperty' && member.static && keyOf(member) === 'http') return true
      throw module.mistake(member, 'http() has no effect here; write: static http = http()')
    })
  )
}

/** A function that replaces `onRequest` in a table of methods (adapter.ts). Its symbol asks for the globals (bundle/globals.ts). */
export const WITH_HTTP = `(Class, methods) => {
  const own = Class.prototype
  if (typeof own.onRequest !== 'function') throw new TypeError('a class with static http needs a method onRequest(request)')
  Class[Symbol.for('halley.http')] = true
  delete methods.onRequest
  methods['${HTTP_METHOD}'] = [['request'], 1, 1]
  Object.defineProperty(own, '${HTTP_METHOD}', {
    async value({ url, method, headers, body }) {
      const response = await this.onRequest(new globalThis.Request(url, { method, headers, body }))
      if (!(response instanceof globalThis.Response)) throw new TypeError('onRequest() has to return a Response')
      return { status: response.status, headers: [...response.headers], body: await response.bytes() }
    }
  })
  return methods
}`

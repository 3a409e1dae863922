// Lets a class answer HTTP (../classes/http.ts): replaces its `onRequest` by a public method that
// takes and returns values.
/** @import { AuthorClass, Prototype, Signatures } from './types.js' */
import { HTTP_METHOD } from './host.js'

/** @param {AuthorClass} Class @param {Signatures} methods */
export function withHttp(Class, methods) {
  const own = Class.prototype
  if (typeof own.onRequest !== 'function')
    throw new TypeError('a class with static http needs a method onRequest(request)')
  // The bundler looks for this symbol, and then asks the sandbox for `Request` and its relatives
  // (../bundle/globals.ts).
  Class[Symbol.for('halley.http')] = true
  delete methods.onRequest
  // A signature (class.js): exactly one argument, of any type.
  methods[HTTP_METHOD] = [['request'], 1, 1]
  Object.defineProperty(own, HTTP_METHOD, {
    /** @this {Prototype} @param {HttpRequest} request */
    async value(request) {
      const { url, method, headers, body } = request
      const response = await this.onRequest(new globalThis.Request(url, { method, headers, body }))
      if (!(response instanceof globalThis.Response))
        throw new TypeError('onRequest() has to return a Response')
      return {
        status: response.status,
        headers: [...response.headers],
        body: await response.bytes()
      }
    }
  })
  return methods
}

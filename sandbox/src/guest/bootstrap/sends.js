// The methods of `comet` that add to the outbox of an ordered object: messages to other objects and
// to runs of workflows, webhooks, and the requests of `fetch`. Each records an action (actions.js).
// They throw where the code must be deterministic (`pure`, in event.js).
import { act, snapshot } from './actions.js'
import { define, Failure, NativeProxy, objectPrototype, world } from './built-ins.js'
import { currentCaller } from './caller.js'
import { impure, pure } from './event.js'

/** @type {Pick<Comet, 'send' | 'workflow'>} */
export const messageMethods = {
  send(to, options) {
    if (pure) impure('comet.send()')
    if (typeof to !== 'string')
      throw new Failure("comet.send() needs the key of the receiver, such as 'account/bob'")
    /**
     * Awaiting the receiver, or printing it, must send nothing.
     * @param {object} _
     * @param {string | symbol} method
     */
    const get = (_, method) =>
      typeof method !== 'string' ||
      method === 'then' ||
      method === 'toJSON' ||
      method in objectPrototype
        ? undefined
        : (/** @type {unknown[]} */ ...given) => {
            /** @type {object[]} */
            const args = []
            // Trailing undefined arguments are dropped, because handlers may store the arguments of
            // a message or an answer, and undefined cannot be stored.
            let length = given.length
            while (length > 0 && given[length - 1] === undefined) length--
            // Each argument is wrapped as `{ value }`, because an array cannot hold undefined, but
            // a property can be absent.
            for (let index = 0; index < length; index++)
              define(
                args,
                index,
                {
                  __proto__: null,
                  value: snapshot(
                    given[index],
                    'the message ' + method + ': arguments[' + index + ']'
                  )
                },
                true,
                true
              )
            act({
              __proto__: null,
              type: 'send',
              to,
              method,
              args,
              options: snapshot(options, 'the message ' + method + ': options')
            })
          }
    return new NativeProxy(/** @type {{}} */ ({ __proto__: null }), { __proto__: null, get })
  },
  workflow(name, id) {
    if (typeof name !== 'string' || typeof id !== 'string')
      throw new Failure('comet.workflow() needs the name of a workflow, and an id, which is text')
    const run = world.comet.send(name + '/' + id)
    const waits = () => {
      throw new Failure('a method cannot wait for a run; let the run call a method when it is done')
    }
    /** @param {unknown[]} args */
    const start = (...args) => run.startAs(currentCaller()?.user, ...args)
    return {
      start,
      signal: run.signal,
      cancel: run.cancel,
      result: waits,
      run: waits,
      status: waits
    }
  }
}

const FORM = 'application/x-www-form-urlencoded;charset=UTF-8'

/** @type {Pick<Comet, 'webhook' | '@halley.request' | '@halley.abort'>} */
export const httpMethods = {
  webhook(to, options) {
    if (pure) impure('comet.webhook()')
    if (typeof to !== 'string')
      throw new Failure('comet.webhook() needs the name of a destination, which is text')
    // As in fetch, this body is a form.
    if (world.URLSearchParams !== undefined && options?.body instanceof world.URLSearchParams)
      options = { ...options, contentType: options.contentType ?? FORM, body: `${options.body}` }
    act({
      __proto__: null,
      type: 'webhook',
      to,
      options: snapshot(options, 'the webhook ' + to + ': options')
    })
  },
  [Symbol.for('halley.request')]({ url, method, headers, body, key, context }) {
    if (pure) impure('fetch()')
    act({
      __proto__: null,
      type: 'request',
      options: snapshot({ url, method, headers, key, context }, 'the request'),
      // The body is copied in two pieces, because a whole one may be a few bytes too large for one
      // copy.
      body: body && [
        snapshot(body.slice(0, 1024), 'the body'),
        snapshot(body.slice(1024), 'the body')
      ]
    })
  },
  [Symbol.for('halley.abort')](context) {
    act({ __proto__: null, type: 'abort', options: snapshot(context, 'the context') })
  }
}

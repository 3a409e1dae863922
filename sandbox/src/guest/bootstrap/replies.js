// Replies other than a handler's result. `comet.answer` replies to the event's own caller.
// `comet.reply` replies to a caller that waits, and that is identified by a token, its capability.
import { act, snapshot } from './actions.js'
import { apply, defineProperty, Failure, isArray, slice, startsWith } from './built-ins.js'
import { impure, pure } from './event.js'
import { time } from './host.js'

/**
 * Callers that one `comet.replyAll()` may answer. An event's memory limit is reached before this
 * one.
 */
const MAX_CALLERS = 1024
const NEEDS_CAPABILITIES = `comet.replyAll() needs an array of at most ${MAX_CALLERS} capabilities`

/**
 * A dated capability begins with this prefix, followed by its client's deadline in seconds, as 8
 * hex digits (packages/dht/model/src/requests/capability.ts).
 */
const DATED = 'da7e'
/** The clock skew that is allowed between two nodes. */
const CLOCKS_MS = 60_000

/**
 * The value that the handler has given to `comet.answer`, as a `snapshot` (actions.js).
 * @type {unknown}
 */
export let answered

/**
 * Whether the deadline in a dated capability has passed.
 * @param {string} capability
 */
const isOver = (capability) =>
  apply(startsWith, capability, [DATED]) &&
  +('0x' + apply(slice, capability, [4, 12])) * 1000 + CLOCKS_MS < time()

/** @type {Pick<Comet, 'reply' | 'replyAll' | 'isWaiting' | 'answer'>} */
export const replyMethods = {
  reply(capability, data) {
    if (pure) impure('comet.reply()')
    if (typeof capability !== 'string')
      throw new Failure('comet.reply() needs a capability, which is text: a caller.capability')
    if (!isOver(capability))
      act({
        __proto__: null,
        type: 'reply',
        capability,
        data: data === undefined ? null : snapshot(data, 'the data of comet.reply()')
      })
  },
  replyAll(capabilities, data) {
    if (pure) impure('comet.replyAll()')
    // Anything but an array is refused like one that is too long.
    const length = isArray(capabilities) ? capabilities.length : 65536
    /** @type {string[]} */
    const all = []
    /** @type {PropertyDescriptor} */
    const item = {
      __proto__: null,
      value: '',
      enumerable: true,
      writable: true,
      configurable: true
    }
    for (let index = 0; index < length; index++) {
      item.value = length > MAX_CALLERS ? undefined : capabilities[index]
      if (typeof item.value !== 'string') throw new Failure(NEEDS_CAPABILITIES)
      defineProperty(all, index, item)
    }
    if (length > 0)
      act({
        __proto__: null,
        type: 'reply',
        capability: all,
        data: data === undefined ? null : snapshot(data, 'the data of comet.replyAll()')
      })
  },
  isWaiting(capability) {
    if (pure) impure('comet.isWaiting()')
    if (typeof capability !== 'string')
      throw new Failure('comet.isWaiting() needs a capability, which is text: a caller.capability')
    return !isOver(capability)
  },
  answer(value) {
    if (pure) impure('comet.answer()')
    answered = value === undefined ? null : snapshot(value, 'the reply')
  }
}

export const forgetAnswer = () => {
  answered = undefined
}

// Helpers for Halley's own small implementation of web streams (first.js).

export const ignore = () => undefined

/** A promise with its resolvers. Its rejection does not fail the event if nobody waits for it. */
export const deferred = () => {
  /** @type {PromiseWithResolvers<void>} */
  const made = Promise.withResolvers()
  made.promise.catch(ignore)
  return made
}

export const locked = () => new TypeError('the stream is locked')

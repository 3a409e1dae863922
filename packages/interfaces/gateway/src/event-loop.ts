// Two short waits, measured in iterations (rounds) of the event loop, that requests make before
// they reach the node: one batches gets, and the other drops writes whose client has disconnected.

let ending: Promise<void> | undefined

/**
 * Resolves when the event loop has read from all connections. Gets wait for this so that they start
 * as a batch: they then share messages to other nodes, and the CPU does not switch between the HTTP
 * parser and the node, with cold caches, for every get.
 */
export function endOfRound(): Promise<void> {
  ending ??= new Promise((resolve) => setImmediate(resolve)).then(() => {
    ending = undefined
  })
  return ending
}

/**
 * Resolves once a disconnect that arrived together with the current request is visible. Node.js
 * reads it one round after the request.
 *
 * Writes wait for this, and are dropped if their client is gone. A node that was paused finds such
 * writes when it resumes. The client may have written through another node since, and the old write
 * would become a sibling of the newer one.
 */
export function pendingDisconnects(): Promise<void> {
  return new Promise(afterDisconnects)
}

/**
 * `pendingDisconnects` with a callback, which must not throw. The writes of one round share their
 * wait.
 */
export function afterDisconnects(then: () => void): void {
  if (waiting.push(then) > 1) return
  setImmediate(() => {
    const round = waiting
    waiting = []
    setImmediate(() => {
      for (const next of round) next()
    })
  })
}

let waiting: (() => void)[] = []

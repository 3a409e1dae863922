// Timeouts for connections that grow while this node is starved of CPU.
//
// A handshake takes a dozen iterations of the event loop at each end, and a listener accepts one
// socket in each. With a fixed timeout, nodes that start together on too little CPU give up every
// handshake, and spend all their time on the next ones. So a timeout is counted in ticks, and a
// tick that comes late counts only once. On a node that keeps up, this is the plain timeout.
import { setMaxListeners } from 'node:events'
import type { TransportFactory } from './types.ts'

/** A timeout of five seconds thus lasts for at least 50 iterations of the event loop. */
const TICK_MS = 100

/** libp2p's own timeouts are fixed. They are this many times as long, and so limit the growth. */
export const MOST_GROWTH = 100

/**
 * Like `setTimeout`, without keeping the process alive. Returns a function that cancels the call.
 */
export function afterAdaptiveTimeout(ms: number, act: () => void): () => void {
  const ticks = Math.ceil(ms / TICK_MS)
  let left = ticks
  const timer = setInterval(
    () => {
      if (--left > 0) return
      clearInterval(timer)
      act()
    },
    Math.ceil(ms / ticks)
  ).unref()
  return () => clearInterval(timer)
}

/** Runs an attempt, whose signal aborts after the timeout, or with `outer`. */
export async function withAdaptiveTimeout<T>(
  ms: number,
  attempt: (signal: AbortSignal) => Promise<T>,
  outer?: AbortSignal
): Promise<T> {
  const controller = new AbortController()
  const follow = (): void => controller.abort(outer?.reason)
  const cancel = afterAdaptiveTimeout(ms, () =>
    controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
  )
  setMaxListeners(Number.POSITIVE_INFINITY, controller.signal)
  if (outer?.aborted) follow()
  outer?.addEventListener('abort', follow)
  try {
    return await attempt(controller.signal)
  } finally {
    cancel()
    outer?.removeEventListener('abort', follow)
  }
}

/** Gives the dial of each address a timeout. */
export function withDialTimeout(create: TransportFactory, ms: number): TransportFactory {
  return (components) => {
    const transport = create(components)
    const dial = transport.dial.bind(transport)
    transport.dial = (address, options) =>
      withAdaptiveTimeout(ms, (signal) => dial(address, { ...options, signal }), options.signal)
    return transport
  }
}

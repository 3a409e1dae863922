// Lets React components share subscriptions. Equal hooks use one watch or room connection, which
// outlives its last component for a moment. Strict mode mounts each component twice, and a page
// that replaces another may need the same room. Neither should look like leaving the room.
import { useCallback, useSyncExternalStore } from 'react'

export interface Subscription<State, Handle = unknown> {
  /** Equal subscriptions have the same client and key. */
  readonly client: object
  readonly key: string
  /**
   * Names what subscriptions with different keys compete for, such as one room that is joined with
   * different arguments. Before a subscription starts, those with the same seat are stopped if they
   * have no components left.
   */
  readonly seat?: string
  /** @param show is given each new state */
  start(show: (state: State) => void): Started<Handle>
}

export interface Started<Handle> {
  /** What components can act on: a room's handle. Undefined for a watch. */
  readonly handle: Handle
  /**
   * Tries again at once after an error. It is called when the subscription had no components and
   * one mounts, because remounting is how a page says "try again".
   */
  retry(): void
  stop(): void
}

interface Running extends Started<unknown> {
  state?: unknown
  readonly seat: string | undefined
  readonly listeners: Set<() => void>
  /** Stops it a moment later, unless it has listeners by then. */
  release(): void
}

/** How long a subscription outlives its last component. */
const LINGER_MS = 200

/** The running subscriptions, by client and key. */
const running = new WeakMap<object, Map<string, Running>>()

/**
 * Starts the subscription if need be. Rendering must not call this, because React may discard a
 * render, or run it on a server.
 */
function open<State>({ client, key, seat, start }: Subscription<State>): Running {
  const all = running.get(client) ?? new Map<string, Running>()
  running.set(client, all)
  const known = all.get(key)
  if (known !== undefined) return known
  if (seat !== undefined)
    for (const other of all.values())
      if (other.seat === seat && other.listeners.size === 0) other.stop()
  const shown: Pick<Running, 'state' | 'listeners'> = { listeners: new Set() }
  const started = start((state) => {
    shown.state = state
    for (const listener of shown.listeners) listener()
  })
  let timer: ReturnType<typeof setTimeout> | undefined
  const stop = (): void => {
    clearTimeout(timer)
    all.delete(key)
    started.stop()
  }
  const release = (): void => {
    clearTimeout(timer)
    timer = setTimeout(() => shown.listeners.size === 0 && stop(), LINGER_MS)
  }
  const opened = Object.assign(shown, started, { seat, stop, release })
  all.set(key, opened)
  release()
  return opened
}

/**
 * The subscription's handle, such as its room. It starts the subscription if need be: an effect or
 * an event handler may run before the component subscribes.
 */
export function handleOf<State, Handle>(subscription: Subscription<State, Handle>): Handle {
  return open(subscription).handle as Handle
}

/**
 * The hook that subscribes a component, and returns the subscription's latest state.
 * @param initial the state on a server, during hydration, and until the first one arrives. It has
 *   to be the same object each time
 */
export function useShared<State>(
  subscription: Subscription<State> | undefined,
  initial: State
): State {
  const { client, key } = subscription ?? {}
  // biome-ignore lint/correctness/useExhaustiveDependencies: client and key identify it
  const subscribe = useCallback(
    (listener: () => void) => {
      const shared = subscription && open(subscription)
      if (shared?.listeners.size === 0) shared.retry()
      shared?.listeners.add(listener)
      return () => {
        shared?.listeners.delete(listener)
        shared?.release()
      }
    },
    [client, key]
  )
  const current = () =>
    (client && (running.get(client)?.get(key as string)?.state as State)) ?? initial
  return useSyncExternalStore(subscribe, current, () => initial)
}

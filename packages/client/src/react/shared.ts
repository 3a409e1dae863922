// Subscriptions that components share. Equal hooks use one watch or connection, which outlives its last component for a moment. Strict mode
// mounts each component twice, and a page that is replaced by another may need the same room: neither must look like leaving it.
import { useCallback, useSyncExternalStore } from 'react'

export interface Subscription<State, Handle = unknown> {
  /** Equal subscriptions have the same client and key. */
  readonly client: object
  readonly key: string
  /** @param show is given each new state */
  start(show: (state: State) => void): { readonly handle: Handle; stop(): void }
}

interface Running {
  state?: unknown
  readonly listeners: Set<() => void>
  readonly handle: unknown
  /** Stops it a moment later, unless it has listeners by then. */
  release(): void
}

const LINGER_MS = 200

const running = new WeakMap<object, Map<string, Running>>()

/** Starts the subscription if need be. Rendering must not call this, because React may discard a render, or run it on a server. */
function open<State>({ client, key, start }: Subscription<State>): Running {
  const all = running.get(client) ?? new Map<string, Running>()
  running.set(client, all)
  const known = all.get(key)
  if (known !== undefined) return known
  const shown: Pick<Running, 'state' | 'listeners'> = { listeners: new Set() }
  const { handle, stop } = start((state) => {
    shown.state = state
    for (const listener of shown.listeners) listener()
  })
  let timer: ReturnType<typeof setTimeout> | undefined
  const release = (): void => {
    clearTimeout(timer)
    timer = setTimeout(() => {
      if (shown.listeners.size > 0) return
      all.delete(key)
      stop()
    }, LINGER_MS)
  }
  const started = Object.assign(shown, { handle, release })
  all.set(key, started)
  release()
  return started
}

/** For an effect or an event handler, which may run before the component has subscribed. */
export function handleOf<State, Handle>(subscription: Subscription<State, Handle>): Handle {
  return open(subscription).handle as Handle
}

/** @param initial the state on a server, during hydration, and until the first one arrives. It has to be the same object each time */
export function useShared<State>(subscription: Subscription<State> | undefined, initial: State): State {
  const { client, key } = subscription ?? {}
  // biome-ignore lint/correctness/useExhaustiveDependencies: subscriptions with the same client and key are interchangeable
  const subscribe = useCallback(
    (listener: () => void) => {
      const shared = subscription && open(subscription)
      shared?.listeners.add(listener)
      return () => {
        shared?.listeners.delete(listener)
        shared?.release()
      }
    },
    [client, key]
  )
  const current = () => (client && (running.get(client)?.get(key as string)?.state as State)) ?? initial
  return useSyncExternalStore(subscribe, current, () => initial)
}

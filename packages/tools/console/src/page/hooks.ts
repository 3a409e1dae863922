// Hooks shared by the console's sections: the current route, loading data, and sending requests.
import { steadyMs, wallMs } from '@halley/clock'
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import { type ApiError, type Json, read } from './api.ts'
import { bareKey, isOrdered, keyIn } from './keys.ts'

/**
 * The route in the address's fragment. It is updated when the fragment changes.
 *
 *   #objects/caf%C3%A9      ['objects', 'café']
 *   #objects.ordered/lock   ['objects', the key `lock` with the mark of an ordered key (keys.ts)]
 *   #objects.class/seats    ['objects', '', 'seats']
 */
export function useRoute(): readonly [section: string, key: string, className?: string] {
  const [hash, setHash] = useState(location.hash)
  useEffect(() => {
    const changed = () => setHash(location.hash)
    addEventListener('hashchange', changed)
    // Effects run after the first paint, and the address may have changed since the render.
    changed()
    return () => removeEventListener('hashchange', changed)
  }, [])
  const [, section = '', kind, rest = ''] =
    /^#(\w*)(?:\.(ordered|class)(?=\/.))?\/?(.*)$/s.exec(hash) ?? []
  return kind === 'class'
    ? [section, '', decoded(rest)]
    : [section, keyIn(kind === 'ordered', decoded(rest))]
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    // The URL has invalid percent-encoding, such as a lone `%`.
    return text
  }
}

export function linkTo(section: string, name = ''): string {
  const key = bareKey(name)
  return key === ''
    ? `#${section}`
    : `#${section}${isOrdered(name) ? '.ordered' : ''}/${encodeURIComponent(key)}`
}

export function goTo(link: string): void {
  location.hash = link
}

export function linkToClass(name: string): string {
  return `#objects.class/${name}`
}

export interface Loaded<T> {
  /** What was loaded last for these inputs. */
  readonly value: T | undefined
  /** What was loaded last, perhaps for other inputs. */
  readonly previous: T | undefined
  readonly error: ApiError | undefined
  /** The value may be out of date, because its reload has failed or is late. */
  readonly isStale: boolean
  reload(): Promise<void>
}

/**
 * After a costly load, polling pauses for this multiple of the load's duration. So an open page
 * takes at most a tenth of a node's time.
 */
const PAUSE_FACTOR = 9

/** The options of a load that takes much of a node's time. */
export const COSTLY = { isCostly: true }

/** The options of a load that is not repeated after each request of the user. */
export const FIXED = { isFixed: true }

/**
 * Emits the event `end` after each request of the user. Every load is then repeated, because the
 * request may have changed anything that is shown.
 */
const userRequests = new EventTarget()

/**
 * After a request of the user, each load is repeated a second time after this delay. A write is
 * acknowledged before all copies have it, so this node's copy may have been stale the first time.
 */
const SETTLE_MS = 500

/**
 * A load counts as late after this long. A costly load may take twice as long as the previous one,
 * if that is more.
 */
const LATE_MS = 10_000

/** How soon a load is repeated after a failure that may pass. */
const RETRY_MS = 5_000

/**
 * When each stale value on the page was loaded. The key is any object that identifies one use of
 * `useLoaded`.
 */
const staleValues = new Map<object, number>()
let onStaleChange = (): void => {}

/**
 * When the oldest stale value on the page was loaded. Undefined if all values are current. Only one
 * component may use this hook.
 */
export function useStaleSince(): number | undefined {
  const [since, setSince] = useState<number>()
  onStaleChange = () =>
    setSince(staleValues.size === 0 ? undefined : Math.min(...staleValues.values()))
  return since
}

interface LoadState<T> {
  readonly value?: T
  readonly loadedAt?: number
  readonly error?: ApiError
  readonly isLate?: boolean
  readonly inputs?: string
}

/**
 * Loads data on mount, whenever `inputs` change, after each request of the user, and at an interval
 * while the page is visible.
 * @param inputs everything that `load` depends on
 */
export function useLoaded<T>(
  load: () => Promise<T>,
  inputs: readonly unknown[],
  everyMs?: number,
  { isCostly = false, isFixed = false } = {}
): Loaded<T> {
  const [state, setState] = useState<LoadState<T>>({})
  // The number of the latest load. The result of an earlier one is dropped.
  const latest = useRef(0)
  const inFlight = useRef(0)
  // For a costly load: when polling may continue, and how long the last load took.
  const pauseUntil = useRef(0)
  const tookMs = useRef(0)
  const inputsKey = JSON.stringify(inputs)
  const reload = useCallback(async () => {
    const mine = ++latest.current
    const start = steadyMs()
    inFlight.current++
    const late = setTimeout(
      () => mine === latest.current && setState((before) => ({ ...before, isLate: true })),
      Math.max(LATE_MS, isCostly ? 2 * tookMs.current : 0)
    )
    try {
      const value = await load()
      tookMs.current = steadyMs() - start
      if (isCostly) pauseUntil.current = steadyMs() + PAUSE_FACTOR * tookMs.current
      if (mine === latest.current) setState({ value, loadedAt: wallMs(), inputs: inputsKey })
    } catch (error) {
      if (mine === latest.current)
        setState((before) => ({
          // After a failure that may pass, the last value for the same inputs stays, and is shown
          // as stale.
          ...(before.inputs === inputsKey && !(error as ApiError).isFinal ? before : {}),
          error: error as ApiError,
          inputs: inputsKey
        }))
    } finally {
      clearTimeout(late)
      inFlight.current--
    }
  }, [inputsKey])
  useEffect(() => {
    void reload()
    return () => {
      latest.current++
    }
  }, [reload])
  // Loads again after each request of the user: at once, and after SETTLE_MS.
  useEffect(() => {
    if (isFixed) return
    let timer: ReturnType<typeof setTimeout> | undefined
    const follow = () => {
      clearTimeout(timer)
      timer = setTimeout(() => inFlight.current === 0 && reload(), SETTLE_MS)
      void reload()
    }
    userRequests.addEventListener('end', follow)
    return () => {
      clearTimeout(timer)
      userRequests.removeEventListener('end', follow)
    }
  }, [reload, isFixed])
  const { value: previous, loadedAt, error, isLate = false } = state
  // Polling. A load without an interval is polled only while it fails with an error that may pass.
  const intervalMs = everyMs ?? (error?.isFinal === false ? RETRY_MS : undefined)
  useEffect(() => {
    if (intervalMs === undefined) return
    // A slow node is not asked again before it has answered.
    const again = () => {
      if (!document.hidden && inFlight.current === 0 && steadyMs() >= pauseUntil.current)
        void reload()
    }
    const timer = setInterval(again, intervalMs)
    document.addEventListener('visibilitychange', again)
    return () => {
      clearInterval(timer)
      document.removeEventListener('visibilitychange', again)
    }
  }, [reload, intervalMs])
  // A stale value is entered in `staleValues`, for the banner of the page. The ref `latest` serves
  // as its key.
  const staleSince = isLate || error !== undefined ? loadedAt : undefined
  useEffect(() => {
    if (staleSince === undefined) return
    staleValues.set(latest, staleSince)
    onStaleChange()
    return () => {
      staleValues.delete(latest)
      onStaleChange()
    }
  }, [staleSince])
  const value = state.inputs === inputsKey ? previous : undefined
  return { value, previous, error, isStale: staleSince !== undefined, reload }
}

/** `useLoaded` for the body of a GET. */
export function useRead<T = Json>(
  path: string,
  everyMs?: number,
  options?: { isCostly: boolean }
): Loaded<T> {
  return useLoaded(() => read<T>(path), [path], everyMs, options)
}

/**
 * A request that the user sends, and the outcome of the last one. When it ends, the page's data is
 * loaded again.
 */
export function useRequest<Input, T>(request: (input: Input) => Promise<T>) {
  const [outcome, setOutcome] = useState<{ readonly result?: T; readonly error?: ApiError }>({})
  const [isSending, setSending] = useState(false)
  const send = async (input: Input): Promise<void> => {
    setSending(true)
    try {
      setOutcome({ result: await request(input) })
    } catch (error) {
      setOutcome({ error: error as ApiError })
    }
    setSending(false)
    userRequests.dispatchEvent(new Event('end'))
  }
  return { ...outcome, isSending, send, clear: () => setOutcome({}) }
}

/**
 * A widget that draws itself into the element `place`, and whose code is loaded only when one is
 * shown. `widget` is empty until then.
 * @param what its name, for the message that it could not be loaded
 */
export function useWidget<Module, Widget extends { destroy(): void }>(
  what: string,
  load: () => Promise<Module>,
  create: (module: Module, place: HTMLElement) => Widget
) {
  const place = useRef<HTMLDivElement>(null)
  const widget = useRef<Widget>(undefined)
  // The widget begins with the data of the latest render, which may have changed during the load.
  const latest = useRef(create)
  latest.current = create
  useEffect(() => {
    void load().then(
      (module) => {
        // The component may be gone by now.
        if (place.current !== null) widget.current = latest.current(module, place.current)
      },
      () =>
        place.current?.replaceChildren(
          `The ${what} could not be loaded. Reload the page to try again.`
        )
    )
    return () => widget.current?.destroy()
  }, [])
  return { place, widget }
}

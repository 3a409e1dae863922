// Hooks shared by the console's sections: the current route, loading data, and sending requests.
import { steadyMs } from '@halley/clock'
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import { type ApiError, type Json, read } from './api.ts'
import { bareKey, isOrdered, keyIn } from './keys.ts'

/**
 * `#objects/caf%C3%A9` → `['objects', 'café']`. `#objects.ordered/` is followed by an ordered key, which is returned with its mark (keys.ts),
 * and `#objects.class/` by a class.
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
  const [, section = '', kind, rest = ''] = /^#(\w*)(?:\.(ordered|class)(?=\/.))?\/?(.*)$/s.exec(hash) ?? []
  return kind === 'class' ? [section, '', decoded(rest)] : [section, keyIn(kind === 'ordered', decoded(rest))]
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
  reload(): Promise<void>
}

/** After a costly load, polling pauses for this multiple of the load's duration. So an open page takes at most a tenth of a node's time. */
const PAUSE_FACTOR = 9

/** The options of a load that takes much of a node's time. */
export const COSTLY = { isCostly: true }

/**
 * Loads data on mount, whenever `inputs` change, and at an interval while the page is visible.
 * @param inputs everything that `load` depends on
 */
export function useLoaded<T>(
  load: () => Promise<T>,
  inputs: readonly unknown[],
  everyMs?: number,
  { isCostly = false } = {}
): Loaded<T> {
  const [state, setState] = useState<{ value?: T; error?: ApiError; inputs?: string }>({})
  // The number of the latest load. The result of an earlier one is dropped.
  const latest = useRef(0)
  const inFlight = useRef(0)
  const pauseUntil = useRef(0)
  const inputsKey = JSON.stringify(inputs)
  const reload = useCallback(async () => {
    const mine = ++latest.current
    const start = steadyMs()
    inFlight.current++
    try {
      const value = await load()
      if (isCostly) pauseUntil.current = steadyMs() + PAUSE_FACTOR * (steadyMs() - start)
      if (mine === latest.current) setState({ value, inputs: inputsKey })
    } catch (error) {
      if (mine === latest.current)
        setState((before) => ({
          ...(before.inputs === inputsKey ? before : {}),
          error: error as ApiError,
          inputs: inputsKey
        }))
    } finally {
      inFlight.current--
    }
  }, [inputsKey])
  useEffect(() => {
    void reload()
    // A slow node is not asked again before it has answered.
    const again = () => {
      if (!document.hidden && inFlight.current === 0 && steadyMs() >= pauseUntil.current) void reload()
    }
    const timer = everyMs === undefined ? undefined : setInterval(again, everyMs)
    return () => {
      clearInterval(timer)
      latest.current++
    }
  }, [reload, everyMs])
  const { value: previous, error } = state
  return { value: state.inputs === inputsKey ? previous : undefined, previous, error, reload }
}

/** `useLoaded` for the body of a GET. */
export function useRead<T = Json>(
  path: string,
  everyMs?: number,
  options?: { isCostly: boolean }
): Loaded<T> {
  return useLoaded(() => read<T>(path), [path], everyMs, options)
}

/** A request that the user sends, and the outcome of the last one. */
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
  }
  return { ...outcome, isSending, send, clear: () => setOutcome({}) }
}

/**
 * A widget that draws itself into the element `place`, and whose code is loaded only when one is shown. `widget` is empty until then.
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
      () => place.current?.replaceChildren(`The ${what} could not be loaded. Load the page again.`)
    )
    return () => widget.current?.destroy()
  }, [])
  return { place, widget }
}

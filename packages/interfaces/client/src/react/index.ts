// halley-dht/react: hooks for a watched method, a query, a run, a room and the user
// (docs/build/pages.md). Each hook describes a subscription, which shared.ts starts and shares
// between equal hooks. live.ts restarts a watch after an error, and pages.ts keeps a paged list.
'use client'
import { type AnyClass, ORIGIN, type Origin, type Watched } from '@halley/aso/remote'
import type { EventsOf, RoomHandle, RoomOptions } from '@halley/aso/room'
import type { Run, RunStatus, Workflow } from '@halley/aso/run'
import { useEffect, useMemo, useRef } from 'react'
import type { Client, Identity } from '../client.ts'
import { HalleyError } from '../errors.ts'
import { toJson } from '../values.ts'
import { keepLive, type Live, type LiveError, LOADING } from './live.ts'
import { type Identified, type LivePages, type Page, PagedList, type PageSource } from './pages.ts'
import { handleOf, type Subscription, useShared } from './shared.ts'

export type { Live, LiveError, LivePages }

interface Watchable<Args extends unknown[], T> {
  /** Yields the method's result, and again whenever that changes. */
  watch(...args: Args): AsyncGenerator<Watched<T>, void, void>
}

/** Stands for a hook that has nothing to follow at the moment. */
type Skipped = false | null | undefined

const IDLE = { isLoading: false } as const

/**
 * The result of a method, which follows each change: `useWatch(client.object<Board>('board',
 * id).cards, { limit: 30 })`.
 */
export function useWatch<Args extends unknown[], T>(
  method: Watchable<Args, T> | Skipped,
  ...args: Args
): Live<T> {
  return useShared(method ? watchOf(method, args) : undefined, method ? LOADING : IDLE)
}

/** `useWatch` for a query function: `useQuery(client.queries<typeof Lot>('lot').endingSoon)`. */
export const useQuery = useWatch

/**
 * All parameters of a query function but the last, which is the cursor. Optional ones have to be
 * given too, or the cursor would take their place. `[team: string, after?: string]` gives `[team:
 * string]`.
 */
type BeforeCursor<Args> = { [At in keyof Args]-?: [Args[At]] } extends [
  ...infer Leading,
  [infer Cursor]
]
  ? string | undefined extends Cursor
    ? Extract<{ [At in keyof Leading]: Leading[At] extends [infer Arg] ? Arg : never }, unknown[]>
    : NoCursor
  : NoCursor

type NoCursor = [error: 'the last parameter of the function has to be `after?: string`']

const NO_PAGES = {
  items: [],
  isLoading: false,
  isLoadingMore: false,
  hasMore: false,
  loadMore() {}
} as const
const LOADING_PAGES = { ...NO_PAGES, isLoading: true } as const

/**
 * A live list that grows page by page, and has each item once:
 * `usePaginatedQuery(issues.ofTeam, team)`. The query function takes `after?: string` as its last
 * parameter, passes it to `query`, and returns the page.
 *
 * An item that moves to another page stays on its old one for about a quarter of a second. If it
 * moves again in that time, it can be missing or appear twice until the next update. If over 20
 * pages of new items arrive at once, the list is cut there, and `loadMore` fetches the rest. The
 * list restarts when the arguments change, the user signs out, or the cursors no longer fit the
 * query.
 */
export function usePaginatedQuery<Args extends unknown[], Item extends Identified>(
  method: Watchable<Args, Page<Item>> | Skipped,
  ...args: BeforeCursor<Args>
): LivePages<Item> {
  return useShared(method ? pagesOf(method, args) : undefined, method ? LOADING_PAGES : NO_PAGES)
}

/**
 * The status of a run: `useRun(client.workflow<typeof fulfil>('fulfil', id))`. A run that has not
 * started has neither a value nor an error.
 */
export function useRun<W extends Workflow, Progress = unknown>(
  run: Run<W> | Skipped
): Live<RunStatus<Awaited<ReturnType<W>>, Progress>> {
  type Status = RunStatus<Awaited<ReturnType<W>>, Progress>
  // A run has its method `status` under ORIGIN.
  const live = useWatch(run && (Reflect.get(run, ORIGIN) as Watchable<[], Status>))
  return live.error?.code === 'RUN_UNKNOWN' ? IDLE : live
}

/** Who the client's user is, as methods see it. It follows a sign-in and a sign-out. */
export function useUser(client: Client): Live<Identity> {
  const start = keepLive<Identity>(client, {
    run: async (show) => show({ value: await client.whoami() }),
    followsUser: false
  })
  return useShared({ client, key: 'user', start }, LOADING)
}

export interface UseRoomOptions<T> extends Omit<RoomOptions<T>, 'keepTrying'> {
  /** A listener for each event. They may change with each render. */
  readonly on?: { readonly [Name in keyof EventsOf<T>]?: (value: EventsOf<T>[Name]) => void }
  /** Events may have been lost, as after a reconnect. */
  readonly onMissed?: () => void
}

type Functions = Partial<Record<string, (...args: unknown[]) => unknown>>

type RoomState<T> = Pick<RoomHandle<T>, 'status' | 'error' | 'id' | 'peers'>

export type LiveRoom<T> = RoomState<T> &
  Pick<RoomHandle<T>, 'setPresence' | 'call' | 'emit' | 'rejoin'>

const JOINING = { status: 'joining', error: undefined, id: undefined, peers: [] } as const
const OUTSIDE = { ...JOINING, status: 'left' } as const

/**
 * Joins a room for as long as the component is mounted, and keeps trying after a refusal.
 * Components that name the same room and `args` share one connection.
 */
export function useRoom<T = AnyClass>(
  client: Client,
  name: string,
  id: string | Skipped,
  { on = {}, onMissed, ...options }: UseRoomOptions<T> = {}
): LiveRoom<T> {
  const key = keyOf(['room', name, id || ''], options.args ?? [])
  // biome-ignore lint/correctness/useExhaustiveDependencies: the key stands for the room
  const subscription = useMemo(() => {
    if (!id) return undefined
    const start = joining(() => client.room<T>(name, id, { ...options, keepTrying: true }))
    return { client, key, seat: `${name}/${id}`, start }
  }, [client, key])
  const state = useShared<RoomState<T>>(subscription, id ? JOINING : OUTSIDE)

  // The listeners may change with each render, so they are read from a ref. They are added to the
  // room again only when the subscription or the names of the events change.
  const listeners = useRef({ on, onMissed })
  useEffect(() => {
    listeners.current = { on, onMissed }
  })
  const events = JSON.stringify(Object.keys(on))
  useEffect(() => {
    if (subscription === undefined) return
    const room = handleOf(subscription) as unknown as RoomHandle
    const removers = (JSON.parse(events) as string[]).map((event) =>
      room.on(event, (value) => (listeners.current.on as Functions)[event]?.(value))
    )
    removers.push(room.onMissed(() => listeners.current.onMissed?.()))
    return () => {
      for (const remove of removers) remove()
    }
  }, [subscription, events])

  // `call` and `emit` look the room up when they are used, because rendering must not join it.
  const actions = useMemo(() => {
    const room = () => subscription && handleOf(subscription)
    const send = (kind: 'call' | 'emit', method: string, args: unknown[]): unknown => {
      const joined = room()
      if (joined !== undefined) return (joined[kind] as Functions)[method]?.(...args)
      if (kind === 'emit') return undefined
      return Promise.reject(new HalleyError('NOT_JOINED', 'the hook has no id of a room'))
    }
    const methods = <Kind extends 'call' | 'emit'>(kind: Kind) =>
      new Proxy({} as RoomHandle<T>[Kind], {
        get: (_, method) =>
          typeof method === 'string' && method !== 'then'
            ? (...args: unknown[]) => send(kind, method, args)
            : undefined
      })
    const setPresence: RoomHandle<T>['setPresence'] = (presence) => room()?.setPresence(presence)
    return {
      setPresence,
      rejoin: () => room()?.rejoin(),
      call: methods('call'),
      emit: methods('emit')
    }
  }, [subscription])
  return useMemo(() => ({ ...state, ...actions }), [state, actions])
}

/** The `start` of a subscription that joins a room, and shows its status and its peers. */
function joining<T>(join: () => RoomHandle<T>): Subscription<RoomState<T>, RoomHandle<T>>['start'] {
  return (show) => {
    const room = join()
    const changed = (): void =>
      show({ status: room.status, error: room.error, id: room.id, peers: room.peers })
    room.onStatus(changed)
    room.onPeers(changed)
    return { handle: room, retry: () => room.rejoin(), stop: () => void room.leave() }
  }
}

/** The subscription that watches a method. Its ORIGIN names its client, its instance and itself. */
function watchOf<Args extends unknown[], T>(
  method: Watchable<Args, T>,
  args: Args
): Subscription<Live<T>> {
  const origin: Origin | undefined = Reflect.get(method, ORIGIN)
  if (origin === undefined)
    throw new TypeError(
      'the hook needs a method of client.object() or client.queries(), such as board.list, and its arguments behind it'
    )
  const start = keepLive<T>(origin.client, {
    async run(show, signal) {
      const states = method.watch(...args)
      signal.addEventListener('abort', () => void states.return())
      for await (const state of states) show(state)
    },
    followsUser: true
  })
  return { client: origin.client, key: keyOf(origin.names, args), start }
}

/** The subscription that keeps a paged list, with a watch for each page. */
function pagesOf<Args extends unknown[], Item extends Identified>(
  method: Watchable<Args, Page<Item>>,
  args: readonly unknown[]
): Subscription<LivePages<Item>> {
  const withCursor = (cursor?: string) => (cursor === undefined ? args : [...args, cursor]) as Args
  const { client, key } = watchOf(method, withCursor())
  const source: PageSource<Item> = (cursor, show) => watchOf(method, withCursor(cursor)).start(show)
  const start: Subscription<LivePages<Item>>['start'] = (show) => {
    const list = new PagedList(source, show)
    return { handle: undefined, retry: () => list.retry(), stop: () => list.stop() }
  }
  return { client, key: `pages ${key}`, start }
}

/**
 * A text that is the same for equal hooks. Each argument is wrapped in a list, to tell undefined
 * (`[]`) from null.
 * @throws HalleyError VALUE_INVALID
 */
function keyOf(names: readonly string[], args: readonly unknown[]): string {
  return JSON.stringify([
    names,
    args.map((arg) => (arg === undefined ? [] : [toJson(arg, 'the arguments', 'payload')]))
  ])
}

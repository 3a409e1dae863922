// The author's side of a room (docs/build/rooms.md): the base class, and what its methods can do. A
// bundle gets ../guest/room.js instead.
import type { Caller } from '../object.ts'

/**
 * One client that has joined the instance. A user with two tabs has two connections, and a client
 * that joins again gets a new one.
 */
export interface Connection<Info = unknown> extends Pick<Caller, 'user' | 'claims' | 'address'> {
  /** The id of the connection. */
  readonly id: string
  /**
   * The value that `onJoin` returned. Every client in the room can see it. It is absent during
   * `onJoin`.
   */
  readonly info?: Info
}

/**
 * - `left`: the client has left, or its socket has closed in a room without a grace period
 * - `lost`: its gateway has stopped, or was silent for too long; the client has joined again; a
 *   backup was restored; or its socket has closed in a room with a grace period
 * - `expired`: its token or JWT has ended, or `onJoin` no longer admits it as it did
 * - `disconnected`: the class has ended it
 */
export type LeaveReason = 'left' | 'lost' | 'expired' | 'disconnected'

/** Connections, or their ids. */
type Audience = string | Connection | readonly (string | Connection)[]

export interface BroadcastOptions {
  /**
   * The connections that receive the event. If you omit the option, all receive it. If you pass
   * `undefined`, none does.
   */
  readonly to?: Audience | undefined
  /** The connections that do not receive the event. Default: none. */
  readonly except?: Audience | undefined
}

/** The type of `this.room`, through which a class reaches the clients that have joined it. */
export interface RoomContext<Events, Info = unknown> {
  /**
   * The connection that has made this call, or that joins or leaves. Undefined in any other call.
   */
  readonly connection: Connection<Info> | undefined
  /** The number of connections. */
  readonly size: number
  /** Returns all connections, in no particular order. */
  connections(): Connection<Info>[]
  /** Returns the connection with this id, or undefined if there is none. */
  get(id: string): Connection<Info> | undefined
  /** Sends an event to the connected clients, once the call is committed. */
  broadcast<Name extends keyof Events & string>(
    name: Name,
    value: Events[Name],
    options?: BroadcastOptions
  ): void
  /**
   * Ends a connection. `onLeave` runs after this call. Returns false if there is no such
   * connection. @param message an explanation that the client receives
   */
  disconnect(connection: string | Connection, message?: string): boolean
}

/** The settings of a room, which its class declares as `static roomOptions`. */
export interface RoomSettings {
  /**
   * The number of connections beyond which a join fails with ROOM_FULL. Default and maximum:
   * 20,000, or 1,000 with a grace period.
   */
  readonly maxConnections?: number
  /** Whether clients can see who else is in the room. Default: true. */
  readonly presence?: boolean
  /**
   * How long `onLeave` waits for the return of a client that has not left on purpose. Default: 0.
   * Maximum: 600,000.
   */
  readonly graceMs?: number
}

declare const TYPES: unique symbol

/**
 * Extend this class to let clients join its instances. It may define `onJoin(connection, ...args)`
 * and `onLeave(connection, reason, successor)`.
 *
 * @typeParam Events the value of each event that it broadcasts, by name
 * @typeParam Presence the value that each client shows to the others. Clients can send anything, so
 *   the type is only an expectation
 * @typeParam Info what `onJoin` returns, and so the `info` of the connections in `this.room`
 */
export class Room<
  Events extends object = Record<string, unknown>,
  Presence = unknown,
  Info = unknown
> {
  declare readonly [TYPES]?: { readonly events: Events; readonly presence: Presence }

  /** The connections of this instance, and the functions that send events to them. */
  protected get room(): RoomContext<Events, Info> {
    throw new TypeError(
      'this.room exists only in the sandbox; run the class with halley-dht/testing'
    )
  }
}

type TypesOf<T> = typeof TYPES extends keyof T
  ? NonNullable<T[typeof TYPES]>
  : { readonly events: Record<string, unknown>; readonly presence: unknown }

export type EventsOf<T> = TypesOf<T> extends { readonly events: infer Events } ? Events : never

export type PresenceOf<T> =
  TypesOf<T> extends { readonly presence: infer Presence } ? Presence : never

/** What the class's `onJoin` takes after the connection. */
export type JoinArgumentsOf<T> = T extends {
  onJoin(connection: never, ...args: infer Args): unknown
}
  ? Args
  : unknown[]

/** What the class's `onJoin` returns to admit a client. */
export type InfoOf<T> = T extends { onJoin(...args: never): infer Result }
  ? // biome-ignore lint/suspicious/noConfusingVoidType: a method without a result declares it
    Exclude<Awaited<Result>, boolean | null | void>
  : unknown

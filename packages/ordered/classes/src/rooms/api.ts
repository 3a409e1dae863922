// The types of `node.classes.join`: one connection of a room, as a gateway opens it for a remote
// client. `node.room` is the form for programs.
import type { RoomOptions, RoomUpdate } from '@halley/aso/room'
import type { CallOptions, CallResult } from '@halley/local-client'
import type { Value } from '@halley/model'

export type NodeRoomOptions<T> = RoomOptions<T> &
  Pick<CallOptions, 'address' | 'user' | 'jwt' | 'actAs' | 'isVisitor'>

export interface JoinOptions
  extends Pick<
    CallOptions,
    'address' | 'user' | 'jwt' | 'actAs' | 'proof' | 'isVisitor' | 'requestId'
  > {
  /**
   * For `onJoin`. A `proof` signs the call of the method `#onJoin` with these arguments. Default:
   * none.
   */
  readonly args?: readonly (Value | undefined)[]
  /** Default: null. */
  readonly presence?: Value
  /**
   * The id of this client's earlier connection, which leaves first. Ids are no secret, so never
   * take this from a remote client.
   */
  readonly replaces?: string | undefined
  /**
   * Instead of joining, waits for a change of what `onJoin` read when it refused the connection
   * `replaces`, and then ends as `lost`. Default: false.
   */
  readonly waits?: boolean | undefined
  /**
   * Runs each emit of the connection, and may drop it by not calling `send`. Default: it is sent.
   */
  readonly meter?:
    | ((method: string, send: () => Promise<CallResult>) => Promise<unknown>)
    | undefined
}

/**
 * Is called with each update of the connection, never before `join` has returned. It must not
 * throw, or change the update: the connections of a node get the same object, so that a gateway can
 * encode it once. A failed join is reported as `left`, with its error.
 */
export type RoomListener = (update: RoomUpdate) => void

export interface RoomConnection {
  /** The id of the connection. */
  readonly id: string
  /** Whether the room has a grace period. A broken socket is then to be reported as `lost`. */
  readonly hasGrace: boolean
  /**
   * Only the latest value is passed on, so calling this often costs the room nothing.
   * @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE
   */
  setPresence(presence: Value): void
  /**
   * Calls a method as this connection. Without a user in `options`, the caller is the one that has
   * joined.
   * @throws HalleyError NOT_JOINED, and those of `classes.call`
   */
  call(
    method: string,
    args?: readonly (Value | undefined)[],
    options?: CallOptions
  ): Promise<CallResult>
  /**
   * The same without an answer or a retry. Returns false if the call was dropped, because the
   * connection emits too fast or has not joined.
   * @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE
   */
  emit(method: string, args?: readonly (Value | undefined)[]): boolean
  /** For a client that does not read: nothing but `left` is heard until `resume`. */
  pause(): void
  /** The listener hears all peers, and `missed` if an event was dropped meanwhile. */
  resume(): void
  /**
   * A connection ends with the reason `expired` when its JWT does. This replaces the JWT, or ends
   * the connection if the claims differ.
   * @throws HalleyError JWT_INVALID, also if it names another user; JWT_EXPIRED
   */
  renew(jwt: string): Promise<void>
  /**
   * The listener hears `left` when `onLeave` has run, and nothing before that.
   * @param reason for `onLeave`. Default: `left`
   */
  leave(reason?: 'left' | 'lost' | 'expired'): void
}

/** A connection as an operator sees it. */
export interface ConnectionView {
  /** The id of the connection. */
  readonly id: string
  /** The node at which it has joined, or `-` during its grace period. */
  readonly gateway: string
  /** The value of `comet.caller.user` when the client joined. */
  readonly user?: string
  /** The network address of the client. */
  readonly address?: string
  /** What `onJoin` has returned for the connection. */
  readonly info?: Value
  /** Milliseconds since 1970. */
  readonly joinedAt: number
  /** Absent while its gateway is silent, and in a room without presence. */
  readonly presence?: Value
}

export interface ConnectionsPage {
  /** The number of connections in the whole room. */
  readonly count: number
  /** The first 100, in the order of their ids. */
  readonly connections: readonly ConnectionView[]
}

export interface RoomCommands {
  /**
   * Joins an instance of a class that extends `Room`. `node.room` is the typed form, which also
   * joins again after a fault.
   * @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE, if the presence or an argument is
   */
  join(name: string, id: string, options: JoinOptions, listener: RoomListener): RoomConnection
  /** The connections of an instance, at all gateways. */
  connections(name: string, id: string): Promise<ConnectionsPage>
}

// The type of an active object, for authors who write in TypeScript:
//
//   import type { ActiveObject, Local } from '@halley/aso'
//
//   declare const local: Local<{ gets: number }>
//
//   interface Greeting {
//     value: string
//   }
//
//   export default {
//     value: 'Hello world!',
//     onGet() {
//       local.gets = (local.gets ?? 0) + 1
//       return { value: this.value, gets: local.gets }
//     }
//   } satisfies ActiveObject<Greeting>
//
// `local` and `comet` are declared in the object's own file, because the type of `local` differs
// for each object, and because both exist only in handlers.
import type { Answer, Coordinates, Message, Neighbor, Tick } from './comet.ts'
import type { Storable, Unstorable } from './storable.ts'

/**
 * The type of a single object, with its state, its helper methods and its handlers.
 *
 * @typeParam Own the properties of the state, and functions that handlers call as `this.name()`
 * @typeParam Payload the payload of a get or a delete. Clients can send anything, so a type other
 *   than `unknown` is only an expectation
 * @typeParam Incoming the value of an update. The same applies to it
 */
export type ActiveObject<Own extends object, Payload = unknown, Incoming = unknown> = Own &
  Faults<Own> &
  Handlers<Own, Payload, Incoming> &
  ThisType<Own>

/** The client whose request caused the event. */
export interface Caller<Payload = unknown> {
  /** The libp2p peer id of the node that received the request. */
  readonly id: string
  /** IP address of the client, if it is known. */
  readonly address?: string
  /**
   * The public key of the user who signed the request, or `issuer#subject` of one who signed in
   * with the JWT of an identity provider.
   */
  readonly user?: string
  /** The verified claims of that JWT, such as `sub` and `email`. */
  readonly claims?: { readonly [name: string]: unknown }
  /** The id of a signed put, delete or call. A retry has the same id. */
  readonly request?: string
  /**
   * The network coordinates that the node reports; absent until it has measured a round trip.
   * Access the property directly: it is not included when the caller is copied or returned in a
   * reply.
   */
  readonly coordinates?: Coordinates
  /** The payload of the get or the delete. */
  readonly payload?: Payload
  /**
   * If a handler of another object sent the request: the key of that object, as the node with this
   * id reports it.
   */
  readonly object?: string
  /**
   * Set if the client is watching the object. `onGet` then fails with METHOD_WRITES if it changes
   * anything.
   */
  readonly watching?: true
  /**
   * A token that is set if the client waits for a deferred reply. You can pass it to `comet.reply`
   * once.
   */
  readonly capability?: string
}

/** One of the concurrent versions that `onMerge` combines. */
export interface Sibling<Own extends object> {
  /** The state of this version. */
  readonly state: Data<Own>
  /** The id of the version. In `onMerge`, `this` is the state of the last sibling in the list. */
  readonly version: string
  /**
   * The time of the write in milliseconds since 1970, by the clock of the node that made it. A tick
   * does not advance it.
   */
  readonly writtenAt: number
  /**
   * On an open network: the version belongs to another object, which was created under this key in
   * a partition. Anybody may have written it.
   */
  readonly rival?: true
}

/**
 * The state of one replica. It is never replicated, and is empty when the object is made. It is
 * emptied again when the object is deleted or expires.
 */
export type Local<Own extends object> = { [Name in keyof Own]?: Storable<Own[Name]> }

interface Handlers<Own extends object, Payload, Incoming> {
  /**
   * Runs when the object is created under an unused key. Return `this` or nothing to store the
   * object, or `null` to refuse.
   */
  onPut?(caller: Caller<never>): Awaitable<Stored<Own> | null>
  /**
   * Runs when a client puts a value with `update`. Return `this` or nothing to store the changes,
   * or `null` to refuse. Another object replaces the state, and must omit none of its properties.
   * The handlers stay.
   */
  onUpdate?(incoming: Incoming, caller: Caller<never>): Awaitable<Incoming | Stored<Own> | null>
  /**
   * Runs when this code is deployed over other code. `this` is the old state, with the initial
   * values of new properties, and `previous` a copy of the old state. A property stays until you
   * delete it. Return `this` or nothing to store the state, or `null` to refuse.
   *
   * If it runs later, for a write that has missed the deploy, `caller` has only the `id`, `user`
   * and `claims` of the client that deployed. For that, copies and exports keep claims of up to
   * 2 KB until the next deploy.
   */
  onUpgrade?(previous: unknown, caller: Caller<never>): Awaitable<Stored<Own> | null>
  /** Runs on each get, and returns the reply. Without this handler, the reply is the state. */
  onGet?(caller: Caller<Payload>): unknown
  /**
   * Runs when a timer of the object is due, and is retried if it fails. Code that never names
   * `setTimer` has a timer named `tick`, every ten minutes.
   *
   * A deploy adds `tick` only if the old code did not qualify for it and the object has no timer.
   *
   * When a failed tick finally succeeds, `due` is the time of the first failure, and `missed`
   * counts the later ticks.
   */
  onTimer?(timer: Tick): unknown
  /**
   * Runs for a message from another ordered object, and returns its answer. Throw to refuse it.
   * Without this handler, all messages are refused.
   */
  onMessage?(message: Message, caller: Caller<never>): unknown
  /** Runs once for each message and webhook that this object has sent, and receives the outcome. */
  onAnswer?(answer: Answer): unknown
  /**
   * Runs when the object is first stored, and every ten minutes. Returns the nodes that hold copies
   * besides the homes: elements of `neighbors`, or their ids. It may change only `local`. Each
   * chosen node costs one operation, from an allowance that the other handlers do not share.
   */
  selectReplicas?(
    neighbors: readonly Neighbor[]
    // biome-ignore lint/suspicious/noConfusingVoidType: returning nothing chooses nobody
  ): Awaitable<readonly (string | Neighbor)[] | null | void>
  /**
   * Runs on a delete, and permits it only by returning `true`. Without it, only the creator may
   * delete. It runs once for each sibling, or only for those that the delete's context names.
   */
  onDelete?(caller: Caller<Payload>): Awaitable<boolean>
  /**
   * Runs when concurrent versions meet, and returns the version that replaces them. It must be
   * pure: it has no clock, no randomness, no node, and no `local`. It may set timers with `at`, and
   * clear them.
   *
   * The latest write comes last in `siblings`. Rivals and versions that have just been upgraded
   * come first. If the siblings together exceed a limit, the handler gets them two at a time.
   *
   * A duration in the merged `replication.lifetime` lasts as long as the side that has it, or else
   * counts from the latest write. A merge with an outranked rival never shortens the lifetime. The
   * merged quorum applies from the next write on.
   */
  onMerge?(siblings: readonly Sibling<Own>[]): Awaitable<Stored<Own>>
}

/** A state to store. Nothing means `this`. */
// biome-ignore lint/suspicious/noConfusingVoidType: a handler that returns nothing stores `this`
type Stored<Own extends object> = Own | Data<Own> | void

type Awaitable<T> = T | Promise<T>

// biome-ignore lint/suspicious/noExplicitAny: stands for any function
type Method = (...args: any[]) => unknown

/** The state without functions. */
type Data<Own extends object> = {
  [Name in keyof Own as Own[Name] extends Method ? never : Name]: Own[Name]
}

/**
 * A type that no object satisfies if a part of the state cannot be stored, such as a RegExp;
 * otherwise `unknown`, which changes nothing. The check also covers optional properties. If the
 * object has the property, the compiler reports the error there.
 */
type Faults<Own extends object> =
  Storable<State<Own>> extends Unstorable<unknown>
    ? Storable<State<Own>> & FaultsByName<State<Own>>
    : unknown

type FaultsByName<Own> = {
  [Name in keyof Own as Storable<Own[Name]> extends Unstorable<unknown> ? Name : never]: Storable<
    Pick<Own, Name>
  >
}

/** The data properties of an object: all but its functions, including optional ones. */
type State<Own> = {
  [Name in keyof Own as Exclude<Own[Name], undefined> extends Method ? never : Name]: Own[Name]
}

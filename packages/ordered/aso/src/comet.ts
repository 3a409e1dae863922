// The type of the global `comet`, through which handlers use their node and the network, and the
// types of its arguments and results. An object's file declares it:
//
//   declare const comet: Comet

import type { AnyClass, Receiver } from './remote.ts'
import type { Rows } from './rows.ts'

export interface Comet {
  /**
   * The rows of an ordered object, sorted by key. `rows.within<Card>('card/')` returns a typed view
   * of some of them.
   */
  readonly rows: Rows
  /**
   * Returns the time in milliseconds since 1970, by the clock of the node that runs the handler.
   */
  getSystemTime(): number
  /** An alias of `getSystemTime`, for the programs of the Comet paper. */
  systemTime(): number
  /** Returns the IP address of the node that runs the handler. */
  getNodeIP(): string
  /** Returns the libp2p peer id of the node that runs the handler. */
  getNodeID(): string
  /**
   * Returns the node's network coordinates, or undefined until the node has measured a round trip.
   */
  coordinates(): Coordinates | undefined
  /** Returns the key under which the object is stored. */
  getASOKey(): string
  /**
   * Returns a value that stays in memory between the calls of an ordered instance, such as a parsed
   * document. `load` builds it from the state and the rows whenever it is missing, which can happen
   * in any call. If a call fails, its changes to the value are discarded.
   */
  cached<T>(name: string, load: () => T): T
  /** Makes the next `comet.cached` of this name load its value again. */
  dropCached(name: string): void
  /** Returns the number of bytecode instructions that this event may still use. */
  remaining(): number
  /**
   * Returns the SHA-256 hash of bytes or of a UTF-8 string, in hex. `onMerge` may use it, because
   * the result is the same at every node.
   */
  hash(data: string | Uint8Array): string
  /**
   * Checks an Ed25519 signature. Returns false if the signature is wrong, or if the key or the
   * signature is malformed. A signature whose first half is a point of small order, which no honest
   * signer makes, can cost another 500,000 steps.
   *
   * @param publicKey 32 bytes, or a string of them in base64url, as `halley keygen` prints it, or
   *   in hex
   * @param signature 64 bytes, or a string of them in base64url or hex
   */
  verify(
    publicKey: string | Uint8Array,
    data: string | Uint8Array,
    signature: string | Uint8Array
  ): boolean
  /** Logs a line of at most 2,048 characters. `halley try` and `halley logs` show it. */
  log(...parts: readonly unknown[]): void
  /** Deletes the object after this event. In `onPut` it fails the event: return `null` there. */
  deleteSelf(): void
  /**
   * Sets a timer, which runs `onTimer`. It replaces the timer of the same name. An object has at
   * most 16 timers. In `onMerge`, it needs `at`.
   */
  setTimer(name: string, options: TimerOptions): void
  /** Removes the timer, if there is one. */
  clearTimer(name: string): void
  /**
   * Sends a message from one ordered object to another:
   * `comet.send<Account>('account/bob').deposit(5)`. It commits with this event, and takes effect
   * exactly once, after this object's earlier messages to that receiver. The result goes to
   * `onAnswer`.
   */
  send<T = AnyClass>(key: string, options?: SendOptions): Receiver<T>
  /**
   * Sends an HTTP request from an ordered object to a destination that the operator has named. It
   * commits with this event, and is delivered at least once. The response goes to `onAnswer`.
   */
  webhook(destination: string, options?: WebhookOptions): void
  /**
   * With `nodes`, runs `onGet` on this object's copies at those nodes. `key` must be the object's
   * own key. All promises of `comet` reject with an Error that has a `code`.
   */
  get(
    key: string,
    nodes: readonly (string | Neighbor)[],
    payload?: unknown
  ): Promise<readonly NodeAnswer[]>
  /**
   * Without `nodes`, reads another object as a client would, and resolves to undefined if that
   * object does not exist. This requires code that an operator has signed.
   */
  get(key: string, nodes?: undefined, payload?: unknown): Promise<unknown>
  /**
   * `put(key, value)` sends an update to another object, and rejects with NOT_FOUND if that object
   * does not exist. This requires code that an operator has signed.
   */
  put(key: string, data: unknown): Promise<unknown>
  // This overload has to follow the one above. Otherwise it would also match the calls whose key
  // has the type `any`.
  /** `put(this, nodes)` stores extra copies of this object on the given nodes. */
  put(object: object, nodes: readonly (string | Neighbor)[]): Promise<readonly NodeTook[]>
  /**
   * `put(key, this, nodes)` is the long form of `put(this, nodes)`, in which `key` must be the
   * object's own key. The copies have the state at the end of the event. Each node keeps its copy
   * for half an hour after the last such call. The homes of the object always keep theirs.
   */
  put(
    key: string,
    data: object,
    nodes: readonly (string | Neighbor)[]
  ): Promise<readonly NodeTook[]>
  /**
   * Deletes a plain value, or another object whose `onDelete` permits it. Resolves to false if
   * there is none. This requires code that an operator has signed.
   */
  delete(key: string, payload?: unknown): Promise<boolean>
  /**
   * Finds the nodes that are responsible for a key, by default the object's own. With
   * `unreachable`, the result includes nodes that are not responding.
   */
  lookup(
    key?: string,
    options?: {
      /**
       * Includes the nodes that are not responding. Default: false. A silent node stays in the list
       * for 12 minutes after the last attempt to contact it. A `get` reports TIMEOUT for such a
       * node.
       */
      readonly unreachable?: boolean
    }
  ): Promise<readonly Neighbor[]>
  /** Answers a waiting caller of this or an earlier event. Each capability can be used once. */
  reply(capability: string, data?: unknown): void
  /** Sends the same reply to up to 1,024 waiting callers. This counts as one action. */
  replyAll(capabilities: readonly string[], data?: unknown): void
  /**
   * Returns whether the caller with this capability may still be waiting. The result becomes false
   * about a minute after the caller's deadline.
   */
  isWaiting(capability: string): boolean
  /**
   * Sets the answer that the client gets once the event is durable. You can use it in a put, a
   * delete, or a get whose `onGet` returns nothing.
   */
  answer(value?: unknown): void
}

export interface SendOptions {
  /** A value that Halley passes back to `onAnswer`. The receiver does not see it. */
  readonly context?: unknown
}

export interface WebhookOptions extends SendOptions {
  /** The HTTP method. Default: POST. */
  readonly method?: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** A path to append to the destination's URL. It may include a query string. */
  readonly path?: string
  /**
   * A string or bytes are sent as they are, `URLSearchParams` as a form, and any other value as
   * JSON.
   */
  readonly body?: unknown
  /** The Content-Type header. By default, it is derived from the type of the body. */
  readonly contentType?: string
  /**
   * The webhook fails permanently after this many attempts. Default: 440, which take three days.
   */
  readonly attempts?: number
}

/** The argument of `onMessage`. */
export interface Message {
  /** The key of the sender. */
  readonly from: string
  /** The class of the sender, if it is an instance. */
  readonly class?: string
  /** The name of the method that the sender called. */
  readonly method: string
  /** The arguments of that call. */
  readonly args: readonly unknown[]
}

/** The argument of `onAnswer`: the outcome of a message or a webhook. */
export type Answer<Context = unknown> = {
  /** For a webhook, its Idempotency-Key. */
  readonly id: string
  /** The key of the receiver, or the name of the destination. */
  readonly to: string
  /** The method of the receiving object, or the HTTP method. */
  readonly method: string
  /** The `context` that the sender has given to the send. */
  readonly context: Context
  /** Absent if it succeeded. */
  readonly error?: {
    /** The code of the error. */
    readonly code: string
    /** The message of the error. */
    readonly message: string
  }
  /**
   * An earlier answer said that it had failed. An operator has resent it since, and it has
   * succeeded.
   */
  readonly resent?: true
} & (
  | {
      /** It was a message to another object. */
      readonly kind: 'message'
      /** The arguments of the message. */
      readonly args: readonly unknown[]
      /** What the receiver's method has returned. */
      readonly value?: unknown
    }
  | {
      /** It was a webhook. */
      readonly kind: 'webhook'
      /** The path below the URL of the destination. */
      readonly path: string
      /** Absent if there was no response. */
      readonly status?: number
      /** Parsed if it is JSON. Otherwise text, or bytes if it is not UTF-8. */
      readonly body?: unknown
      /** Why a webhook that has succeeded has no `body`, although the destination sent one. */
      readonly missingBody?: 'too-large' | 'cut-off'
    }
)

/** A node near the key. */
export interface Neighbor {
  /** libp2p peer id. */
  readonly id: string
  /** IP address of the node, if the node that runs the handler knows it. */
  readonly address?: string
  /**
   * Whether this neighbor has stopped responding. It is set only by a lookup with the option
   * `unreachable`.
   */
  readonly unreachable?: boolean
}

/** The result for one node that was given a copy. Without `error`, it keeps the copy. */
export interface NodeTook {
  /** The id of the node. */
  readonly node: string
  /** The reason why the node did not take the copy. */
  readonly error?: {
    /** The code of the error. */
    readonly code: string
    /** The message of the error. */
    readonly message: string
  }
}

/** The answer of the copy at one node. */
export type NodeAnswer =
  | {
      /** The id of the node. */
      readonly node: string
      /** What the copy has answered. */
      readonly value: unknown
      /** Absent, because the node has answered. */
      readonly error?: undefined
    }
  | {
      /** The id of the node. */
      readonly node: string
      /** Why the node has given no answer. */
      readonly error: {
        /** The code of the error. */
        readonly code: string
        /** The message of the error. */
        readonly message: string
      }
      /** Absent, because the node has given no answer. */
      readonly value?: undefined
    }

/**
 * The network coordinates of a node. They estimate the round-trip time between any two nodes: the
 * distance between their vectors plus both heights.
 */
export interface Coordinates {
  /** The node's position in three dimensions, in milliseconds. */
  readonly vector: readonly number[]
  /** The delay that the node's own link adds, in milliseconds. */
  readonly height: number
  /** The typical error of an estimate, as a fraction of the round-trip time from 0 to 1. */
  readonly error: number
}

/** Milliseconds, or a string such as `500ms`, `90s`, `1h30m`, `8 hours`, `30d` or `2w`. */
export type Duration = number | string

/**
 * The schedule of a timer. `after` or `at` sets the first tick, and `every` makes the timer repeat.
 * With only `every`, the first tick comes after one interval.
 */
export interface TimerOptions {
  /**
   * Time until the first tick. It cannot be combined with `at`. A delay below the minimum is raised
   * to that minimum.
   */
  readonly after?: Duration
  /**
   * The time of the first tick: a Date, or milliseconds since 1970. It cannot be combined with
   * `after`.
   */
  readonly at?: Date | number
  /** Interval between ticks. Without it the timer runs once. */
  readonly every?: Duration
  /**
   * `primary` (the default): one tick for the object. `replica`: a tick at each replica, which can
   * only change `local`.
   */
  readonly on?: 'primary' | 'replica'
}

/** The argument of `onTimer`. A tick is one event of a timer. */
export interface Tick {
  /** Name of the timer. */
  readonly name: string
  /**
   * When the tick was due, in milliseconds since 1970. If several ticks were missed, the first of
   * them.
   */
  readonly due: number
  /** Number of further ticks that were missed. This event replaces them. */
  readonly missed: number
  /** Whether the timer runs once for the object, or on each replica. */
  readonly on: 'primary' | 'replica'
}

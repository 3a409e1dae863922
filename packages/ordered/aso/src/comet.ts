// The type of the global `comet`, through which handlers use their node and the network, and the types of its
// arguments and results. An object's file declares it:
//
//   declare const comet: Comet

import type { AnyClass, Receiver } from './remote.ts'
import type { Rows } from './rows.ts'

export interface Comet {
  /** The sorted collection of an ordered object. `rows.within<Card>('card/')` gives a part of it a type. */
  readonly rows: Rows
  /** Milliseconds since 1970, by the clock of the node that runs the handler. */
  getSystemTime(): number
  /** Another name for `getSystemTime`, which Comet's programs use. */
  systemTime(): number
  /** IP address of the node. */
  getNodeIP(): string
  /** libp2p peer id of the node. */
  getNodeID(): string
  /** Network coordinates of the node; undefined until it has measured a round trip. */
  coordinates(): Coordinates | undefined
  /** The key that the object is stored under. */
  getASOKey(): string
  /**
   * A value that stays in memory between the calls of an ordered instance, such as a parsed document. `load` builds it from the state and
   * the rows whenever it is missing, which can be at any call. A call that fails leaves it as it was.
   */
  cached<T>(name: string, load: () => T): T
  /** Makes the next `comet.cached` of this name load its value again. */
  dropCached(name: string): void
  /** Number of bytecode instructions that this event may still use. */
  remaining(): number
  /** SHA-256 of bytes, or of a string in UTF-8, in hex. `onMerge` may use it, because the result is the same at every node. */
  hash(data: string | Uint8Array): string
  /**
   * Checks an Ed25519 signature. Returns false also if the key or the signature is malformed.
   * @param publicKey 32 bytes, or a string of them in base64url, as `halley keygen` prints it, or in hex
   * @param signature 64 bytes, or a string of them in base64url or hex
   */
  verify(publicKey: string | Uint8Array, data: string | Uint8Array, signature: string | Uint8Array): boolean
  /** Logs a line of at most 2,048 characters. `halley try` and `halley logs` show it. */
  log(...parts: readonly unknown[]): void
  /** Deletes the object after this event. */
  deleteSelf(): void
  /** Sets a timer, which runs `onTimer`. It replaces the timer of the same name. An object has at most 16 timers. */
  setTimer(name: string, options: TimerOptions): void
  /** Removes the timer, if there is one. */
  clearTimer(name: string): void
  /**
   * Sends a message from one ordered object to another: `comet.send<Account>('account/bob').deposit(5)`. It commits with this event, and
   * takes effect exactly once, after this object's earlier messages to that receiver. The result goes to `onAnswer`.
   */
  send<T = AnyClass>(key: string, options?: SendOptions): Receiver<T>
  /**
   * Sends an HTTP request from an ordered object to a destination that the operator has named. It commits with this event, and is delivered
   * at least once. The response goes to `onAnswer`.
   */
  webhook(destination: string, options?: WebhookOptions): void
  /**
   * Gets this object from the copies at the given nodes. `key` has to be its own key.
   * All promises of `comet` reject with an Error that has a `code`.
   */
  get(key: string, nodes: readonly (string | Neighbor)[], payload?: unknown): Promise<readonly NodeAnswer[]>
  /** Gets another object, like a client; undefined if there is none. Only for code that an operator has signed. */
  get(key: string, nodes?: undefined, payload?: unknown): Promise<unknown>
  /** `comet.put(this, nodes)` gives copies of this object to the nodes, under its own key. */
  put(object: object, nodes: readonly (string | Neighbor)[]): Promise<readonly NodeTook[]>
  /** Puts a value over another object. Rejects with NOT_FOUND if there is none. Only for code that an operator has signed. */
  put(key: string, data: unknown): Promise<unknown>
  /**
   * Gives copies of this object to the given nodes, in its state at the end of the event. `key` has to be its own key, and `data` has to be
   * `this`. Each node keeps its copy for half an hour after the last such call. The homes of the object always keep theirs.
   */
  put(key: string, data: object, nodes: readonly (string | Neighbor)[]): Promise<readonly NodeTook[]>
  /** Deletes another object, unless its `onDelete` refuses; false if there is none. Only for code that an operator has signed. */
  delete(key: string, payload?: unknown): Promise<boolean>
  /** The nodes that are responsible for a key. Default: the object's own key. With `unreachable`, also those that do not answer this node. */
  lookup(key?: string, options?: { readonly unreachable?: boolean }): Promise<readonly Neighbor[]>
  /** Answers a waiting caller of this or an earlier event. Each capability can be used once. */
  reply(capability: string, data?: unknown): void
  /** Answers all of these waiting callers, at most 1,024, with the same data. It is one action. */
  replyAll(capabilities: readonly string[], data?: unknown): void
  /** Whether the caller with this capability may still be waiting. It turns false about a minute after the caller's deadline. */
  isWaiting(capability: string): boolean
  /** Sets the answer that the client gets once the event is durable. For a put, a delete, or a get whose `onGet` returns nothing. */
  answer(value?: unknown): void
}

export interface SendOptions {
  /** A value that `onAnswer` gets back. It is not sent. */
  readonly context?: unknown
}

export interface WebhookOptions extends SendOptions {
  /** Default: POST. */
  readonly method?: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** Is appended to the destination's URL, and may have a query. */
  readonly path?: string
  /** A string or bytes are sent as they are, `URLSearchParams` as a form, and any other value as JSON. */
  readonly body?: unknown
  /** Default: by the type of the body. */
  readonly contentType?: string
  /** The webhook is given up after this many attempts. Default: 440, which take three days. */
  readonly attempts?: number
}

/** The argument of `onMessage`. */
export interface Message {
  /** The key of the sender. */
  readonly from: string
  /** The class of the sender, if it is an instance. */
  readonly class?: string
  readonly method: string
  readonly args: readonly unknown[]
}

/** The argument of `onAnswer`: what became of a message or a webhook. */
export type Answer<Context = unknown> = {
  /** For a webhook, its Idempotency-Key. */
  readonly id: string
  /** The key of the receiver, or the name of the destination. */
  readonly to: string
  readonly method: string
  readonly context: Context
  /** Absent if it succeeded. */
  readonly error?: { readonly code: string; readonly message: string }
  /** An earlier answer said that it had failed. An operator has resent it since, and it has succeeded. */
  readonly resent?: true
} & (
  | { readonly kind: 'message'; readonly args: readonly unknown[]; readonly value?: unknown }
  | {
      readonly kind: 'webhook'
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
  /** The node does not answer the one that runs the handler. Only a lookup with the option `unreachable` tells. */
  readonly unreachable?: boolean
}

/** The result for one node that was given a copy. Without `error`, it keeps the copy. */
export interface NodeTook {
  readonly node: string
  readonly error?: { readonly code: string; readonly message: string }
}

/** The answer of the copy at one node. */
export type NodeAnswer =
  | { readonly node: string; readonly value: unknown; readonly error?: undefined }
  | {
      readonly node: string
      readonly error: { readonly code: string; readonly message: string }
      readonly value?: undefined
    }

/**
 * The network coordinates of a node. They estimate the round-trip time between any two nodes: the distance between their vectors plus both
 * heights.
 */
export interface Coordinates {
  /** Three numbers, in milliseconds. */
  readonly vector: readonly number[]
  /** In milliseconds. */
  readonly height: number
  /** Usual error of the estimate, as a share of the round-trip time, 0 to 1. */
  readonly error: number
}

/** Milliseconds, or a string such as `500ms`, `90s`, `1h30m`, `8 hours`, `30d` or `2w`. */
export type Duration = number | string

/** The first tick is `after` a time, `at` a moment, or after one interval. With `every` the timer repeats. */
export interface TimerOptions {
  /** Time until the first tick. Not together with `at`. */
  readonly after?: Duration
  /** Moment of the first tick: a Date, or milliseconds since 1970. Not together with `after`. */
  readonly at?: Date | number
  /** Interval between ticks. Without it the timer runs once. */
  readonly every?: Duration
  /** `primary` (the default): one tick for the object. `replica`: a tick at each replica, which can only change `local`. */
  readonly on?: 'primary' | 'replica'
}

/** The argument of `onTimer`. A tick is one event of a timer. */
export interface Tick {
  /** Name of the timer. */
  readonly name: string
  /** When the tick was due, in milliseconds since 1970. If several ticks were missed, the first of them. */
  readonly due: number
  /** Number of further ticks that were missed. This event replaces them. */
  readonly missed: number
  readonly on: 'primary' | 'replica'
}

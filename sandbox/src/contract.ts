// The sandbox's public types: the invocation that a caller passes in, and the outcome that it gets
// back.
import type { Limits } from './limits.ts'
import type { Decision, EventType, InvocationError, Usage } from './machine/outcome.ts'
import type { Rows } from './rows.ts'
import type { PlainObject, Value } from './values/value.ts'

/**
 * A Vivaldi network coordinate. Two nodes' coordinates predict the round-trip time between them.
 */
export type Coordinates = {
  /** The position, in milliseconds. */
  readonly vector: readonly number[]
  /** Milliseconds. */
  readonly height: number
  /** The typical relative error of a prediction. */
  readonly error: number
}

export interface Caller {
  /** The id of the node through which the request has come. */
  readonly id: string
  /** The network address of the caller. */
  readonly address?: string
  /**
   * Not included in the handler's copy of the caller. The handler fetches coordinates on demand.
   */
  readonly coordinates?: Coordinates
  /** The value that the caller has passed with the request. */
  readonly payload?: Value
  /** The user who made the request. */
  readonly user?: string
  /** What an identity provider says about that user. */
  readonly claims?: Value
  /** The id of a signed write. A retry has the same id. */
  readonly request?: string
  /** If the caller is a handler: the key of its object. `id` is then the node that runs it. */
  readonly object?: string
  /** Lets a handler answer this caller later, once: comet.reply(capability, data). */
  readonly capability?: string
}

export interface SandboxEvent {
  /** The kind of event, which selects the handler. */
  readonly type: EventType
  /** Who has caused the event. */
  readonly caller?: Caller
  /**
   * For an update: the value that was put. For an upgrade: the state under the previous code.
   * Otherwise the message, answer or value to validate.
   */
  readonly incoming?: Value
  /** For a merge: the concurrent versions. */
  readonly siblings?: Value
  /** For a select event: the nodes to choose from. */
  readonly neighbors?: Value
  /** Set for a timer event. */
  readonly timer?: Value
  /** The time that the handler's clock shows, in milliseconds since the epoch. */
  readonly time: number
  /** The seed of Math.random and `crypto`. Random values are only as secret as it is. */
  readonly seed: string
}

export interface Invocation {
  /** An ES module whose default export is the object. */
  readonly code: string
  /** The file name that errors and stacks show for it; default `object.aso.js`. */
  readonly name?: string | undefined
  /** The event whose handler runs. */
  readonly event: SandboxEvent
  /**
   * The object's replicated state. For `load`, `put` and `upgrade` it overrides the initial data in
   * the code.
   */
  readonly state?: Value | undefined
  /** This replica's own state; default `{}`. */
  readonly local?: Value | undefined
  /** Makes the handler fail with LOCAL_WITHHELD as soon as it uses `local`. Default: false. */
  readonly withholdLocal?: boolean | undefined
  /**
   * Opens the store behind `comet.rows`, which throws if this is absent. It is called when a run
   * first uses rows. An invocation may run again from its start, so only the store that was opened
   * last counts. That store has all writes when the outcome is `ok`.
   */
  readonly rows?: (() => Rows) | undefined
  /** Limits for this invocation, which override those of the sandbox. */
  readonly limits?: Partial<Limits> | undefined
  /**
   * An operator has deployed the code. It gets the sandbox's `deployedLimits`, which `limits` can
   * only lower. Default: false, for a stranger's code.
   */
  readonly isDeployed?: boolean | undefined
  /** What comet.getASOKey returns. */
  readonly key?: string | undefined
  /** What comet.getNodeID, comet.getNodeIP and comet.coordinates return. */
  readonly node?:
    | {
        /** The id of the node. */
        readonly id: string
        /** The network address of the node. */
        readonly address?: string
        /** The network coordinates of the node. */
        readonly coordinates?: Coordinates | undefined
      }
    | undefined
  /**
   * The key in the fair queue. Invocations with one key run in order; different keys are served
   * round-robin. Default: the code's hash.
   */
  readonly fairness?: string
}

export type Action =
  | {
      /** The handler has logged a line. */
      readonly type: 'log'
      /** The line. */
      readonly text: string
    }
  | {
      /** The handler has deleted its object. */
      readonly type: 'deleteSelf'
    }
  | {
      /** The handler has set a timer. */
      readonly type: 'setTimer'
      /** The name of the timer. */
      readonly name: string
      /** Times are milliseconds or text such as 10m. */
      readonly after?: number | string
      /** The time of the first tick. */
      readonly at?: number | string
      /** The interval between ticks, if the timer repeats. */
      readonly every?: number | string
      /** `primary`: it runs once for the object. `replica`: it runs at each home. */
      readonly on?: 'primary' | 'replica'
    }
  | {
      /** The handler has cleared a timer. */
      readonly type: 'clearTimer'
      /** The name of the timer. */
      readonly name: string
    }
  /** A message to the object with the key `to`. */
  | {
      /** The handler has sent a message. */
      readonly type: 'send'
      /** The key of the receiver. */
      readonly to: string
      /** The method to call. */
      readonly method: string
      /** The arguments of the method. */
      readonly args: readonly Value[]
      /** The indices of the arguments that were undefined. `args` has null there. */
      readonly undefinedAt?: readonly number[]
      /** The options as the handler has given them. */
      readonly options?: Value
    }
  /** An HTTP request to the destination `to`. The caller checks its options. */
  | {
      /** The handler has sent a webhook. */
      readonly type: 'webhook'
      /** The name of the destination. */
      readonly to: string
      /** The options as the handler has given them. */
      readonly options?: Value
    }
  /**
   * `request` starts a workflow's `fetch`, with its body in pieces. `abort` cancels it, and its
   * `options` are the context of that request.
   */
  | {
      /** `request` starts a workflow's `fetch`, and `abort` cancels it. */
      readonly type: 'request' | 'abort'
      /** The options of a request. For `abort`: the context of the request to cancel. */
      readonly options?: Value
      /** The body of a request, in pieces. */
      readonly body?: readonly Value[]
    }
  /** What a node needs to know from an object with crdt fields. */
  | {
      /** The handler has created or written such fields. */
      readonly type: 'crdt'
      /** Their types, if the event has created or upgraded the state. */
      readonly declaration?: Value
      /**
       * With the declaration: why it is refused in new code, if a number or a collection in it has
       * no type.
       */
      readonly missingType?: string
      /**
       * The entries that any other event has written, as pairs of a container's path and its keys.
       */
      readonly written?: Value
      /** In a merge: the author has written no onMerge. */
      readonly isDefault?: Value
    }
  /** Answers a caller of this or an earlier event, identified by its capability. */
  | {
      /** The handler has answered a waiting caller. */
      readonly type: 'reply'
      /** Identifies that caller. */
      readonly capability: string
      /** The answer. */
      readonly data: Value
    }

/**
 * A call from a handler to its host: comet.get, comet.put, comet.delete, comet.lookup, or a read.
 */
export type Call =
  | {
      /** The number of the call, which its result has to repeat. */
      readonly id: number
      /** The handler has called `comet.get`. */
      readonly type: 'get'
      /** The key of the object. */
      readonly key: string
      /** The nodes whose copies are asked, if the handler has named any. */
      readonly nodes?: readonly string[]
      /** The value for the `caller.payload` of that object's handler. */
      readonly payload?: Value
    }
  | {
      /** The number of the call, which its result has to repeat. */
      readonly id: number
      /** The handler has called `comet.put`. */
      readonly type: 'put'
      /** The key of the object. */
      readonly key: string
      /** Default: the object itself, put as `this` under its own key. */
      readonly value?: Value
      /** The nodes that are to keep a copy, if the handler has named any. */
      readonly nodes?: readonly string[]
    }
  | {
      /** The number of the call, which its result has to repeat. */
      readonly id: number
      /** The handler has called `comet.delete`. */
      readonly type: 'delete'
      /** The key of the object. */
      readonly key: string
      /** The value for the `caller.payload` of that object's handler. */
      readonly payload?: Value
    }
  /** The payload has the options. */
  | {
      /** The number of the call, which its result has to repeat. */
      readonly id: number
      /** The handler has called `comet.lookup`. */
      readonly type: 'lookup'
      /** The key whose nodes are sought. */
      readonly key: string
      /** The options of the lookup. */
      readonly payload?: Value
    }
  /**
   * A method of the instance with this key, or a query function of the class with this name. The
   * payload is `{ method, args }`, and each argument is `{ value }`, or `{}` if it is undefined.
   */
  | {
      /** The number of the call, which its result has to repeat. */
      readonly id: number
      /** `object` reads another instance, and `queries` calls a query function. */
      readonly type: 'object' | 'queries'
      /** `CLASS/ID` of the instance, or the name of the class. */
      readonly key: string
      /** The method to call, and its arguments. */
      readonly payload: Value
    }

/**
 * The result of a call: the value that resolves its promise, or the `code` and `message` of the
 * Error that rejects it.
 */
export type CallResult =
  | {
      /** The `id` of the call. */
      readonly id: number
      /** The call has succeeded. */
      readonly ok: true
      /** What resolves its promise. */
      readonly value?: Value
    }
  | {
      /** The `id` of the call. */
      readonly id: number
      /** The call has failed. */
      readonly ok: false
      /** What rejects its promise. */
      readonly error: {
        /** The code of the error. */
        readonly code: string
        /** The message of the error. */
        readonly message: string
      }
    }

/** The handler has finished. */
export interface Finished {
  /** The handler has not failed. */
  readonly ok: true
  /** Absent, because the handler is not suspended. */
  readonly chain?: undefined
  /** What the handler's result means for the request. */
  readonly decision: Decision
  /** The object's state after the handler. */
  readonly state: Value
  /** Whether the handler has changed the state. */
  readonly stateChanged: boolean
  /** The replica's private data after the handler. */
  readonly local: PlainObject
  /** Whether the handler has changed `local`. */
  readonly localChanged: boolean
  /** The answer for the caller, such as what `onGet` has returned. Undefined if there is none. */
  readonly reply: Value | undefined
  /** What the handler has asked its host to do, in order. */
  readonly actions: readonly Action[]
  /**
   * Whether the outcome, usage counts included, is independent of `time`, `seed` and coordinates,
   * and can therefore be cached. True if the handler read neither the clock nor coordinates, drew
   * no random number, used no rows and made no host call.
   */
  readonly repeatable: boolean
  /**
   * A class's method has run for a watcher, is repeatable, and has not looked at its caller. So any
   * watcher of the same call would get this outcome.
   */
  readonly ignoresCaller?: true
  /** The handler has made a host call, and has read the clock before or after that. */
  readonly hasReadClock?: true
  /** Names of the object's handlers. */
  readonly handlers: readonly string[]
  /** The resources that the handler has used. */
  readonly usage: Usage
}

/**
 * The handler is suspended until its host calls return. Its effects so far are reported only when
 * it finishes.
 */
export interface Waiting {
  /** The handler has not failed. */
  readonly ok: true
  /** The id with which to resume or drop the suspended handler. */
  readonly chain: string
  /** The calls that it made since it was last suspended. */
  readonly actions: readonly Call[]
  /** The handler's total usage so far. */
  readonly usage: Usage
  /** Absent until the handler has finished. */
  readonly decision?: undefined
  /** Absent until the handler has finished. */
  readonly state?: undefined
  /** Absent until the handler has finished. */
  readonly stateChanged?: undefined
  /** Absent until the handler has finished. */
  readonly local?: undefined
  /** Absent until the handler has finished. */
  readonly localChanged?: undefined
  /** Absent until the handler has finished. */
  readonly reply?: undefined
  /** Absent until the handler has finished. */
  readonly repeatable?: undefined
  /** Absent until the handler has finished. */
  readonly handlers?: undefined
}

export interface Failed {
  /** The invocation has failed. */
  readonly ok: false
  /** Why it has failed. */
  readonly error: InvocationError
  /** The lines that the handler logged before it failed, if there are any. */
  readonly logs?: readonly string[]
  /** The resources that were used until it failed. */
  readonly usage: Usage
}

export type Outcome = Finished | Waiting | Failed

/**
 * The outcome of a handler that has finished in a batch. Unlike `Finished`, it has the state in
 * CBOR.
 */
export interface Stored extends Omit<Finished, 'state'> {
  /**
   * The state after the event, in CBOR. If it has not changed, these are the very bytes that the
   * event was given.
   */
  readonly stored: Uint8Array
  /** A large reply in CBOR. Reading `reply` then decodes it. */
  readonly storedReply?: Uint8Array
  /** Names the heap that the object keeps after this event, if it keeps one (`Batch.cache`). */
  readonly cacheStamp?: number | undefined
}

export type StoredOutcome = Stored | Waiting | Failed

/**
 * Events of one object, which run in turn. Each has a fresh heap and a meter of its own, and gets
 * the state and `local` that the last successful one left.
 *
 * At least the first event runs. The batch ends early after a fixed number of steps, and after an
 * event that creates, replaces or deletes the object. An event that awaits the host runs alone: it
 * ends the batch, and is left out unless it is the first.
 */
export interface Batch extends Omit<Invocation, 'event' | 'state' | 'rows'> {
  /**
   * The state in CBOR, as nodes store it. Nobody may change these bytes, or those of an outcome.
   */
  readonly state?: Uint8Array | undefined
  /**
   * Lets deployed code keep its heap for `comet.cached`. Only the first event then runs. `name`
   * identifies the object. `stamp` is the `cacheStamp` of the event that left the given state and
   * rows; without it, the event begins with a fresh heap.
   */
  readonly cache?:
    | {
        /** Identifies the object. */
        readonly name: string
        /**
         * The `cacheStamp` of the event that left the given state and rows. If it is undefined, the
         * event begins with a fresh heap.
         */
        readonly stamp: number | undefined
      }
    | undefined
  /**
   * Lets deployed code without a cache wait and resume in the caller's thread while it is short. If
   * it outgrows that, a worker repeats it with the same results, so its rows must not change
   * meanwhile. The caller must not resume it again before the last resumption has been answered.
   */
  readonly resumesInline?: boolean | undefined
  /**
   * For a caller that only encodes the rows, actions and replies. Their large Maps and Sets may
   * then have boxed numeric keys, such as `Object(5n)`, which no choice of keys makes slow to
   * build.
   */
  readonly boxesKeys?: boolean | undefined
  /** For a caller that reads the replies itself, so that none is translated to CBOR first. */
  readonly readsReplies?: boolean | undefined
  /**
   * The rows of an event are opened only after the outcomes of all earlier events that wrote rows
   * have been taken.
   */
  readonly events: readonly Pick<Invocation, 'event' | 'rows'>[]
  /**
   * Is given each outcome, in order. If it returns false, the event counts as failed: later ones
   * see nothing of it.
   */
  take(outcome: StoredOutcome, index: number): boolean
}

// The trace: everything that happened in a simulated run, in order. The checkers know nothing else
// of the run. trace-text.ts writes it as text.

import type { Millis } from '@halley/basics'
import type {
  Actor,
  ClientRequest,
  ClientResponse,
  EncodedValue,
  Key,
  Member,
  Message,
  NodeId,
  ObjectRecord,
  Tick,
  Usage
} from '@halley/model'
import type { ClockOptions } from './clock.ts'

/**
 * The work that a node has in flight, by its own report. `routes` are its clients' requests,
 * `questions` its RPCs, and `turns` the events of objects.
 */
export interface Load {
  readonly reads: number
  readonly writes: number
  readonly routes: number
  readonly questions: number
  readonly hints: number
  readonly turns: number
}

export type EventBody =
  // the life of a node
  | { readonly type: 'started'; readonly actor: Actor; readonly clock: ClockOptions }
  | { readonly type: 'crashed'; readonly lostStores: number }
  /** The machine died, and its disk with it. */
  | { readonly type: 'gone' }
  /** In a ring: the node has left, and holds no copies. */
  | { readonly type: 'left' }
  /** In a ring: the members, as the node knows them. */
  | { readonly type: 'members'; readonly members: readonly Member[] }
  | { readonly type: 'paused'; readonly ms: Millis }
  /** The wall clock was set. */
  | { readonly type: 'clock'; readonly byMs: Millis; readonly clock: ClockOptions }
  /** The node threw, which is always a bug. */
  | { readonly type: 'threw'; readonly error: string }
  /** One of the node's own assertions failed. */
  | { readonly type: 'broken'; readonly message: string }
  // clients; `call` is the number of a request, unique in the run
  | {
      readonly type: 'asked'
      readonly call: number
      readonly client: string
      readonly request: ClientRequest
      /** The request's id, which its retries share. */
      readonly id?: string
      readonly proof?: string
    }
  | { readonly type: 'answered'; readonly call: number; readonly response: ClientResponse }
  /** A client that watches an object gets its next state. */
  | {
      readonly type: 'shown'
      readonly watcher: string
      readonly key: Key
      readonly response: ClientResponse
    }
  // the network; `node` is the sender of a `sent`, and the receiver of the others
  | { readonly type: 'sent'; readonly to: NodeId; readonly message: Message }
  | { readonly type: 'received'; readonly from: NodeId; readonly message: Message }
  | {
      readonly type: 'dropped'
      readonly from: NodeId
      readonly message: Message
      readonly why: string
    }
  | { readonly type: 'connected'; readonly peer: NodeId }
  | { readonly type: 'lost'; readonly peer: NodeId }
  /** One direction of a link stops carrying messages, or carries them again. */
  | { readonly type: 'cut'; readonly to: NodeId }
  | { readonly type: 'healed'; readonly to: NodeId }
  // the disk
  | {
      readonly type: 'stored'
      readonly key: Key
      readonly record?: ObjectRecord
      readonly local?: EncodedValue | null
      /** The copy was removed. */
      readonly forgotten?: true
      /** The disk keeps the former record for the operator. */
      readonly isSetAside?: true
      readonly hints: readonly NodeId[]
      readonly unhints: readonly NodeId[]
      /** When the node began the store. */
      readonly askedAt: Millis
    }
  /** A store failed (`unstored`), or a load (`unloaded`). */
  | { readonly type: 'unstored'; readonly key: Key }
  | { readonly type: 'unloaded'; readonly key: Key }
  /** The copy was damaged. */
  | { readonly type: 'damaged'; readonly key: Key }
  // the overlay and the sandbox
  /** A lookup has found the key's preference list. */
  | {
      readonly type: 'located'
      readonly key: Key
      readonly list: readonly NodeId[]
      readonly tookMs: Millis
    }
  | {
      readonly type: 'invoking'
      /** The handler has run already, in a batch with an earlier event. */
      readonly isBatched?: true
      /** The node's number for this event of the object. */
      readonly turn: number
      readonly key: Key
      readonly event: string
      /** The timer, in a timer event. */
      readonly tick?: Tick
    }
  | {
      readonly type: 'invoked'
      readonly turn: number
      readonly key: Key
      readonly event: string
      readonly program: string
      readonly outcome: string
      /** Present if the handler has ended. */
      readonly usage?: Usage
    }
  /** The node gives up a handler that waits for an answer. */
  | { readonly type: 'given up'; readonly turn: number; readonly key: Key }
  // time: the node was woken for `deadline`, and `next` is its next deadline; all by its own clock
  | {
      readonly type: 'ticked'
      readonly now: Millis
      readonly deadline: Millis
      readonly next?: Millis
    }
  // the phases of a run, and at its end all copies, hints and open work
  | { readonly type: 'phase'; readonly name: Phase }
  | { readonly type: 'holds'; readonly key: Key; readonly record: ObjectRecord }
  | { readonly type: 'keeps'; readonly home: NodeId; readonly keys: readonly Key[] }
  | { readonly type: 'load'; readonly load: Load }

/** Why a message was dropped, if it could not be decoded. The error follows. */
export const MALFORMED = 'malformed: '

/**
 * Faults strike during `safety`, and are over from `healed` on. The later phases read all keys for
 * the checkers (../run/run.ts).
 */
export type Phase =
  'safety' | 'healed' | 'full' | 'full look' | 'room' | 'reading' | 'last look' | 'end'

/** One line of the trace. `node` is empty if the event concerns the whole world. */
export type TraceEvent = { readonly at: Millis; readonly node: NodeId } & EventBody

export type EventOf<Type extends TraceEvent['type']> = Extract<TraceEvent, { type: Type }>

export class Trace {
  readonly events: TraceEvent[] = []
  readonly #now: () => Millis
  #listener: ((event: TraceEvent) => void) | undefined

  constructor(now: () => Millis) {
    this.#now = now
  }

  /** Adds an event. The trace keeps the object that it is given, so every event needs its own. */
  add(node: NodeId, happening: EventBody): void {
    const event = happening as EventBody & { at: Millis; node: NodeId }
    event.at = this.#now()
    event.node = node
    if (this.#listener === undefined) this.events.push(event)
    else this.#listener(event)
  }

  /**
   * From now on, passes the events to `listener` and does not keep them. This is for very long
   * runs.
   */
  listen(listener: (event: TraceEvent) => void): void {
    this.#listener = listener
  }
}

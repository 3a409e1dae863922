// The path of a request through the gateway, and the types along it. A route is a function from a
// Call (any request, not only the call of a method) to an Answer (the response), and knows nothing
// about the transport. A token's "right" is what the manual calls its scope.
//
//   connections/    accept sockets, and enforce the limits on connections and memory
//   adapters/       turn a request into a Call:    fastify.ts        any HTTP request
//                                                  fast-path.ts      a repeated simple request
//                                                  socket-session.ts a message on a WebSocket
//   access/         admit.ts decides whether the request may run: stopping, Host and Origin, token,
//                   right. limited.ts refuses it if it is too large to parse, and visits.ts keeps a
//                   visitor to its share of the CPU
//   routes/         check the Call (parsing/), ask the node, and return an Answer or throw
//                   (errors/)
//   adapters/       write the Answer
import type { IncomingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import type { JoinOptions, RoomConnection, RoomListener } from 'halley'
import type { Right } from './access/tokens.ts'
import type { RouteDescription } from './routes/description.ts'

export interface Route {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  /** A pattern whose parameters are whole segments: `/v1/objects/:key`. */
  readonly path: string
  readonly about: RouteDescription
  readonly answer: (call: Call) => Answer | Promise<Answer>
}

export interface Call {
  /** Identifies the request in the logs. */
  readonly id: string
  readonly method: string
  /**
   * The description of the route, which lists the query parameters and body properties that are
   * allowed.
   */
  readonly about: RouteDescription
  /** The parameters in the path, in order: percent-decoded, but not yet validated. */
  readonly params: readonly string[]
  /** The URL after the `?`, still encoded. */
  readonly query: string
  /** Names are in lower case. */
  readonly headers: Readonly<IncomingHttpHeaders>
  /** Undefined if the body is empty. */
  readonly body: Body | undefined
  /**
   * For a class that answers HTTP: the whole URL, the instance's part of its path, and the headers
   * as they came.
   */
  readonly original?: {
    readonly url: string
    readonly path: string
    readonly headers: [string, string][]
  }
  /** The client's IP address, if it is known. */
  readonly address: string | undefined
  /** Identifies the connection: the same object for all its requests. */
  readonly connection: object
  /** On a WebSocket: stops reading further requests, until the returned function is called. */
  readonly pauseReading?: () => () => void
  /** On a WebSocket: the id of the request there, and the rooms of the client. */
  readonly socket?: { readonly request: number; readonly rooms: JoinedRooms }
  /** For a join: charges the emits of its connection to the client's share of the CPU. */
  readonly meter?: JoinOptions['meter']
  /**
   * Whether the client's token has only the right `call` or `owned`. A token can change while a
   * watch runs.
   */
  readonly isVisitor: () => boolean
  /**
   * For a right that depends on more than the route.
   * @throws GatewayError unless the client's token has it now
   */
  readonly requireRight: (right: Right) => void
  /**
   * Creates a signal that aborts if the client stops waiting. It is a function because gets need
   * none, and signals are expensive.
   */
  readonly signal: () => AbortSignal
  /**
   * Whether the client has disconnected, or has cancelled the request. Absent for a request of this
   * process.
   */
  readonly isGone?: () => boolean
  /** After `isGone`, over HTTP: finds out whether the client has closed only its sending side. */
  readonly isReceiving?: () => Promise<boolean>
  /**
   * Tells the client that a method has run, and will reply later. Absent unless the client has
   * asked for such messages (adapters/socket-frames.ts).
   */
  readonly onWaiting?: (() => void) | undefined
}

export interface JoinedRooms {
  /** Resolves when the class has admitted the client. */
  join(request: number, joining: Joining): Promise<Answer>
  /** @param key `CLASS/ID` @param id of the connection @throws HalleyError NOT_JOINED */
  find(key: string, id: string): Pick<RoomConnection, 'call'>
}

export interface Joining {
  /** `CLASS/ID` */
  readonly key: string
  readonly open: (listener: RoomListener) => RoomConnection
  /** An error as the client may see it. */
  readonly shown: (error: Error) => Error
  readonly signal: AbortSignal
}

export interface Body {
  /** For `bytes`, `text` has one character for each byte (Latin-1). */
  readonly type: 'code' | 'json' | 'bytes'
  readonly text: string
  /** How many values the text has as JSON. */
  readonly values: number
}

/** Has at most one of `body`, `content`, `changes` and `rest`. */
export interface Answer {
  readonly status: number
  /** Names are in lower case. */
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** Sent as JSON. */
  readonly body?: object | undefined
  /** If `body` shows only a part of what the request has worked on, a visitor pays for this. */
  readonly unabridged?: object
  /** Sent unchanged, with the `content-type` in `headers`. Only HTTP can carry it. */
  readonly content?: string | Buffer | Readable
  /** The states of a watched object. Each adapter streams them in its own format. */
  readonly changes?: AsyncGenerator<State, void, void>
  /**
   * For a join: resolves with its last answer, when the client has left the room.
   * adapters/socket-rooms.ts sends the earlier ones.
   */
  readonly rest?: Promise<Answer>
}

/** One event of a watch. A client that reconnects sends the `tag` of the last state that it has. */
export type State =
  | { readonly tag: string; readonly body: object; readonly error?: undefined }
  | { readonly error: Error }

/** Splits a URL at its `?`. */
export function splitUrl(url: string): { readonly path: string; readonly query: string } {
  const at = url.indexOf('?')
  return at < 0 ? { path: url, query: '' } : { path: url.slice(0, at), query: url.slice(at + 1) }
}

// The globals that guest code finds in the interpreter, besides those of the language. Authors see
// a narrower `comet`, with comments (packages/ordered/aso/src/comet.ts). Here its parameters are
// unknown, because any code may call it.

declare var comet: Comet
declare var local: unknown

interface Comet {
  getSystemTime(): number
  getNodeID(): string | undefined
  getNodeIP(): string | undefined
  coordinates(): unknown
  readonly caller: Caller | undefined
  readonly rows: Rows
  /** Undefined while the module loads. */
  getASOKey(): string | undefined
  cached<Value>(name: string, load: () => Value): Value
  dropCached(name: string): void
  remaining(): number
  log(...parts: unknown[]): void
  deleteSelf(): void
  setTimer(name: unknown, options: Partial<Record<'after' | 'at' | 'every' | 'on', unknown>>): void
  clearTimer(name: unknown): void
  send(to: unknown, options?: unknown): Record<string, (...args: unknown[]) => void>
  workflow(name: unknown, id: unknown): object
  sleep(): never
  receive(): never
  object: Reads['object']
  readonly queries: Reads['queries'] | undefined
  progress(): never
  restart(): never
  webhook(to: unknown, options?: { body?: unknown; contentType?: unknown }): void
  hash(data: unknown): string
  verify(publicKey: unknown, data: unknown, signature: unknown): boolean
  get(key: unknown, nodes: unknown, payload: unknown): Promise<unknown>
  put(key: unknown, data: unknown, nodes: unknown): Promise<unknown>
  delete(key: unknown, payload: unknown): Promise<unknown>
  lookup(key: unknown, options?: { unreachable?: unknown }): Promise<unknown>
  reply(capability: unknown, data: unknown): void
  replyAll(capabilities: readonly unknown[], data: unknown): void
  isWaiting(capability: unknown): boolean
  answer(value: unknown): void

  // For the adapters of classes, and for workflows.
  '@halley.uncounted'<Result>(work: () => Result): Result
  '@halley.room'(method: string, key?: unknown, value?: unknown): unknown
  '@halley.checkOptions'?(owner: string, options: unknown, known: Record<string, unknown>): void
  '@halley.replaceCaller'(caller: Caller): void
  '@halley.privates'?(isHidden: boolean): boolean
  '@halley.request'(request: HttpRequest & { key: string; context: unknown }): void
  '@halley.abort'(context: unknown): void
}

/** The methods of `comet` by which a class reads other instances. */
interface Reads {
  object(name: unknown, id: unknown): object
  queries(name: unknown): object
}

interface Rows {
  get(key: unknown): unknown
  put(key: unknown, value: unknown): void
  delete(key: unknown): void
  list(range?: unknown): { key: string; value: unknown }[]
  count(range?: unknown): number
  within(prefix: unknown): Rows
}

/** The caller of the event (packages/ordered/aso/src/object.ts). */
interface Caller {
  id?: string
  address?: string
  user?: string
  claims?: object
  object?: string
  payload?: unknown
  /** Set only for workflows. */
  isVisitor?: boolean
}

/** What another object has sent with `comet.send`. */
interface Message {
  from: string
  class?: string
  method: string
  args: unknown[]
}

/**
 * What the compiler knows of a method or a workflow. `check` returns the index of the first
 * argument with a wrong type, if any.
 */
type Signature = [
  parameters: string[],
  fewest: number,
  most: number,
  check?: (args: unknown[]) => number | undefined
]

/**
 * Makes a request a step of the workflow. `take` gets each part of the response, until one lacks
 * `more`, or until `abort` is called.
 */
type PerformRequest = (request: HttpRequest, take: (part: HttpResponsePart) => void) => () => void

/** `RequestOptions`, in packages/dht/model/src/requests/http.ts. */
interface HttpRequest {
  url: string
  method: string
  headers: string[][]
  body?: Uint8Array
}

/** `ResponsePart`, in packages/dht/model/src/requests/http.ts. */
interface HttpResponsePart {
  head?: { status: number; statusText: string; headers: string[][] }
  body?: Uint8Array
  error?: CodedFailure
  more?: boolean
}

/** An error as a value. */
interface CodedFailure {
  code: string
  message: string
}

interface Error {
  code?: string
}

interface SymbolConstructor {
  /**
   * TypeScript cannot tell registered symbols apart. So in types, `Symbol.for('halley.room')` is
   * the key `'@halley.room'`.
   */
  for<Key extends `halley.${string}`>(key: Key): `@${Key}`
}

// Code may add properties to Object.prototype, so descriptors and the handlers of proxies must not
// inherit from it.
interface PropertyDescriptor {
  __proto__?: null
}

interface ProxyHandler<T extends object> {
  __proto__?: null
}

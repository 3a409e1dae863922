// What the bootstrap gives to the scripts that define globals (`provide`, in bootstrap/globals.js).
// These scripts have no more rights than the object's own code, and need not guard against replaced
// built-ins.

/** Adds a line to the event's log. */
export function log(line: string): void

/** Runs the task, and discards what it logs. */
export function quietly<Result>(task: () => Result): Result

/**
 * Unguessable bytes.
 * @param what names the caller in the error of an event that must be deterministic
 */
export function random(what: string, length: number): Uint8Array

/** The revision of the rules that the code runs under (sandbox/src/rules.ts). */
export const rules: number

/** A DOMException. Under revision 1 of the rules, it is an ordinary error with this name. */
export function failure(name: string, message: string): Error

/** From exception.js. Undefined under revision 1. */
export const DOMException:
  | (new (
      message?: string,
      name?: string
    ) => { name: string; message: string; stack?: string })
  | undefined

/** From streams/first.js or streams/standard.js, whichever is installed. */
export const streams: {
  isDisturbed(stream: object): boolean
  /** A stream of these bytes, which may be detached. */
  ofBytes(bytes: Uint8Array): InstanceType<typeof ReadableStream>
}

/** From dom.js: set if the bundle's events and signals follow the DOM standard. */
export const followsDom: true | undefined

/** From events.js, for the workflow engine. */
export const events: {
  /** Gets the errors of listeners, which are then not thrown. */
  report?: (thrown: unknown) => void
  /**
   * Aborts the signal. `notice` is called with each listener that runs, and without one when code
   * reads the abort, also from a signal that follows this one.
   */
  abort(signal: AbortSignal, reason: unknown, notice?: (listener?: object) => void): void
}

/** Gives services to the scripts that are installed later. */
export function share(
  added: Partial<{
    failure: (name: string, message: string) => object
    DOMException: typeof DOMException
    streams: typeof streams
    followsDom: typeof followsDom
    events: typeof events
  }>
): void

/**
 * Calls `listener` with the module's default export once the module has run, before the host takes
 * that object apart.
 */
export function onLoaded(listener: (object: Fields | undefined) => void): void

/**
 * Tells the host something at the end of the event, like an action, but without counting as one.
 */
export function report(action: { type: string; [field: string]: unknown }): void

/**
 * The host copies the data that a handler sends or answers. From now on, each such copy is made
 * inside `around`.
 */
export function aroundCopies(around: <Result>(task: () => Result) => Result): void

export type Fields = Record<PropertyKey, unknown>

/** The type of a field that merges by itself (packages/dht/model/src/crdt/declaration.ts). */
export interface FieldDeclaration {
  type: 'counter' | 'latest' | 'max' | 'min' | 'set' | 'map' | 'record'
  initial?: unknown
  of?: FieldDeclaration
  fields?: Record<string, FieldDeclaration>
  formerNames?: string[]
}

/** Gives `comet` these methods. */
export function provideReads(methods: Reads): void

/**
 * Calls another object. With the type `object`, it calls a method of the instance with this key.
 * With `queries`, it calls a query function of the class whose name is `key`.
 */
export function read(type: keyof Reads, key: string, call: object): Promise<unknown>

/**
 * Compares two strings quickly, with the collator of this key. Returns undefined if the caller has
 * to ask `host` instead.
 */
export function collate(key: string, a: unknown, b: unknown): number | undefined

/** Throws where `Intl` is forbidden. `isReading` is false if a formatter is only being created. */
export function needLocales(isReading: boolean): void

/** Whether the event is a merge or a validation. */
export function isPure(): boolean

/** Whether the module's top level runs. */
export function isLoading(): boolean

/**
 * The decoded bytes, the number of characters read, and the error, if any (../web/byte-text.ts).
 */
export type Decoded = [bytes: Uint8Array, read: number, error: string | null]

/**
 * Runs one of the host's operations (../web/operations.ts). Null means that the input is invalid.
 */
export function host(name: 'random', length: number, draw: number): Uint8Array
export function host(name: 'atob' | 'btoa' | 'encoding', text: string): string | null
export function host(
  name: 'toBase64',
  bytes: Uint8Array,
  isUrl: boolean,
  omitsPadding: boolean
): string
export function host(name: 'toHex', bytes: Uint8Array): string
export function host(
  name: 'fromBase64',
  text: string,
  room: number,
  isUrl: boolean,
  lastChunk: string
): Decoded
export function host(name: 'fromHex', text: string, room: number): Decoded
export function host(name: 'encode', text: string): Uint8Array
export function host(
  name: 'encodeInto',
  text: string,
  room: number
): [read: number, bytes: Uint8Array]
export function host(
  name: 'decode',
  bytes: Uint8Array,
  encoding: string,
  isFatal: boolean,
  isStream: boolean
): [text: string, read: number] | null
export function host(name: 'parseUrl', url: string, base: string | null): UrlParts | null
export function host(
  name: 'changeUrl',
  url: string,
  part: keyof UrlParts,
  value: string
): UrlParts | null
export function host(name: 'parseQuery', query: string): string[][]
export function host(name: 'writeQuery', pairs: string[][]): string
export function host(name: 'parseUrlencoded', body: Uint8Array): ParsedForm
export function host(
  name: 'parseMultipart',
  contentType: string,
  body: Uint8Array
): ParsedForm | null
export function host(
  name: 'intl',
  kind: string,
  key: string,
  method: string,
  operands: unknown[]
): Settled<unknown>
export function host<Value>(name: 'subtle', operation: string, request: object): Settled<Value>

// The operations of workflows (../web/runs.ts).
export function host<Value>(
  name: 'measure',
  boxed: { value: Value },
  isCopied: boolean
): Measured<Value>
/**
 * Runs a turn: the workflow's function, with the time and the seed of one journal entry. Returns
 * the steps left for further entries, or where it paused.
 */
export function host(
  name: 'continue',
  seed: string,
  time: number,
  rules: number,
  pause: Pause | null
): number | Pause | null
/** Whether the code that is running is cleanup. With an argument, it also changes that. */
export function host(name: 'cleanup', isCleanup?: boolean): boolean
/**
 * Gives the journal's next entry the whole of the limits. False if it has to wait for another
 * event.
 */
export function host(name: 'begin', isReplay: boolean): boolean
export function host(name: 'rejections'): string[]
export function host(name: 'duration', text: string): number | { message: string }
export function host(name: 'isInstance', className: string, id: string): boolean

/** What the host needs to continue a turn in the next event (../machine/turns.ts). */
export interface Pause {
  seed: string
}

/** The encoded size of a value, and either its copy, if that was asked for, or its digest. */
export interface Measured<Value> {
  bytes: number
  copy: Value
  digest: string
  /** With the digest: whether a text in the value has a frame of an error's stack. */
  hasStack: boolean
}

/** A result, or else the name and the message of an error (../web/services.ts). */
interface Settled<Value> {
  value: Value
  error?: string
  message: string
  isOfLibrary?: boolean
}

export type UrlParts = Record<
  | 'href'
  | 'origin'
  | 'protocol'
  | 'username'
  | 'password'
  | 'host'
  | 'hostname'
  | 'port'
  | 'pathname'
  | 'search'
  | 'hash',
  string
>

export type ParsedForm = [names: string[], values: (string | ParsedFile)[]]

/** `start` and `end` are offsets in the body. */
export type ParsedFile = [name: string, type: string, start: number, end: number]

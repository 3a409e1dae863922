// The types of web streams: sources, sinks, transformers and their controllers. This is the part of
// the standard that both implementations have, the small one (first.js) and the standard one
// (standard.js).

declare global {
  var ReadableStream: typeof import('./readable.js').ReadableStream
  var WritableStream: typeof import('./writable.js').WritableStream
  var TransformStream: typeof import('./transform.js').TransformStream
}

export interface Source {
  type?: 'bytes'
  start?(controller: SourceController): unknown
  pull?(controller: SourceController): unknown
  cancel?(reason: unknown): unknown
}

export interface SourceController {
  readonly desiredSize: number | null
  /** Only a standard stream of bytes has it, while a BYOB reader waits. */
  readonly byobRequest?: { respond(bytes: number): void } | null
  enqueue(chunk: unknown): void
  close(): void
  error(error: unknown): void
}

export interface Read {
  value: unknown
  done: boolean
}

export interface Sink {
  start?(controller: SinkController): unknown
  write?(chunk: unknown, controller: SinkController): unknown
  close?(): unknown
  abort?(reason: unknown): unknown
}

export interface SinkController {
  error(error: unknown): void
}

export interface Transformer {
  start?(controller: TransformController): unknown
  transform?(chunk: unknown, controller: TransformController): unknown
  flush?(controller: TransformController): unknown
  cancel?(reason: unknown): unknown
}

export interface TransformController
  extends Pick<SourceController, 'desiredSize' | 'enqueue' | 'error'> {
  terminate(): void
}

export interface Strategy {
  highWaterMark?: number
}

export interface PipeOptions {
  preventClose?: boolean
  preventAbort?: boolean
  preventCancel?: boolean
  signal?: {
    readonly reason: unknown
    addEventListener(type: 'abort', listener: () => void): void
    throwIfAborted(): void
  }
}

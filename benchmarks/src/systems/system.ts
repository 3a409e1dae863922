// The interface of all stores that are measured. Each node of a system runs in a process of its
// own, and so does the client that asks it. A system that is a program runs as a child of the
// client's process.

export interface StartOptions {
  readonly bootstrap: readonly string[]
  /** A folder for the node's data. */
  readonly data: string
  /** The (N, R, W) of objects, for Halley. Default: that of the system. */
  readonly quorum?: { readonly n: number; readonly r: number; readonly w: number }
  /** The folder of the checkout whose code runs, for Halley. Default: this one. */
  readonly checkout?: string
  /** Whether the node only asks, and stores nothing. */
  readonly isVisitor?: boolean
}

export interface System {
  /** Other nodes join through these. */
  readonly addresses: readonly string[]
  /** Process ids of programs that do the node's work. */
  readonly pids?: readonly number[]
  put(key: string, value: Uint8Array): Promise<void>
  /**
   * Resolves to the bytes that were put, or to the reply of an active object. Rejects if nothing is
   * found.
   */
  get(key: string): Promise<unknown>
  /** Puts an active object, if the system has them. */
  putActive?(key: string, code: string): Promise<void>
  /** Starts an HTTP gateway to the node, and resolves to its URL. */
  serve?(): Promise<string>
  /** Like `serve`, but starts an HTTP server that answers at once and does nothing else. */
  serveNothing?(): Promise<string>
  /** The open connections, if the system has any. */
  connections?(): number
  /** The connections that the node has opened since its start. */
  dials?(): number
  stop(): Promise<void>
}

export type Start = (options: StartOptions) => Promise<System>

/** Starts a system that can do without a folder. */
export type StartInMemory = (
  options: Omit<StartOptions, 'data'> & { data?: string }
) => Promise<System>

/** The error of a get that finds nothing. */
export function absent(key: string): Error {
  return Object.assign(new Error(`${key} was put and is not there`), { code: 'ABSENT' })
}

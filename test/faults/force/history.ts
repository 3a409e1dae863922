// The history of a fault test: the clients' requests and answers. The checkers see nothing else.
//
// Each put writes a list of tags. A tag is a unique name for one put, such as `c2.17`, so the tags
// in a get's answer show which writes have survived.

/** A version in the answer of a get. Its last tag is that of the put that wrote it. */
export interface Shown {
  readonly version: string
  readonly tags: readonly string[]
}

export type Answer =
  /** The answer of a get: all versions, or none if there is no object. A conflict has no value. */
  | {
      readonly ok: true
      readonly context?: string
      readonly shown: readonly Shown[]
      readonly hasValue?: boolean
    }
  /** The answer of a put or a delete: the versions that it wrote. */
  | { readonly ok: true; readonly context?: string; readonly versions: readonly string[] }
  | { readonly ok: false; readonly code: string }

/** One request with its answer. */
export interface Call {
  readonly id: number
  readonly client: string
  /** The node that received the request. */
  readonly node: string
  readonly op: 'get' | 'put' | 'delete'
  readonly key: string
  /**
   * The tags that a put writes. The last one is its own, and the others are from the versions that
   * it has read.
   */
  readonly tags?: readonly string[]
  /** The earlier call whose context this put or delete carries. */
  readonly basis?: number
  /** Milliseconds, by the same clock for all calls. */
  readonly startedAt: number
  readonly endedAt: number
  /**
   * Absent if the connection broke or the client gave up. The write may still have taken effect, or
   * do so later.
   */
  readonly answer?: Answer
}

/** How clients use a key. The key begins with this word. */
export type Use =
  /** Each put keeps all tags that its client has read, so the set only grows. */
  | 'set'
  /** Each put replaces the versions that its client has read. */
  | 'register'
  /** Like a register, but clients also delete it. */
  | 'deleted'

export function usageOf(key: string): Use {
  const [use] = key.split('-')
  if (use !== 'set' && use !== 'register' && use !== 'deleted')
    throw new Error(`unknown use of a key: ${key}`)
  return use
}

export interface History {
  readonly calls: readonly Call[]
  /** The reads of every key through every node, after all faults have ended. */
  readonly lastLook: readonly Call[]
  /** Intervals without faults, from the first time to just before the second. */
  readonly calm: readonly (readonly [number, number])[]
  /**
   * Whether a disk was damaged, or went back in time. Then a write without an acknowledgement may
   * be lost, even if a get has returned it.
   */
  readonly damaged: boolean
}

/** The versions that a get returned. Empty for other calls. */
export function shownTo({ answer }: Call): readonly Shown[] {
  return answer?.ok === true && 'shown' in answer ? answer.shown : []
}

export function tagOf({ tags }: { readonly tags?: readonly string[] }): string | undefined {
  return tags?.at(-1)
}

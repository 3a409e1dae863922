// What the adapters of this folder know of an author's class, and what they make of it. The sandbox
// declares `comet`, `Caller` and `Signature` (sandbox/src/guest/globals.d.ts).

/** The fields of an instance. */
export type State = Record<string, unknown>

export type Method = (this: unknown, ...args: unknown[]) => unknown

type Hook =
  `on${'Get' | 'Put' | 'Update' | 'Upgrade' | 'Message' | 'Timer' | 'Merge' | 'Join' | 'Leave'}`

export type Prototype = Partial<Record<Hook, Method>> & Record<string, Method>

/** The static members of this class come from the author, so the adapters check them. */
export interface AuthorClass {
  new (): State
  prototype: Prototype
  ordered?: unknown
  senders?: Record<string, unknown>
  roomOptions?: { maxConnections?: number; presence?: unknown; graceMs?: number }
  migrations?: { '@halley.migrations'?: MigrationHooks }
  '@halley.http'?: true
}

/** The public methods, or the query functions, by their names. It has no prototype. */
export type Signatures = Record<string, Signature>

/** What the compiler has found out about the fields (../classes/fields.ts). */
export interface DeclaredFields {
  /** These may be absent. */
  optional: string[]
  /**
   * These get an initial value. Absent for a bundle of an earlier release
   * (../old-data/construction.ts).
   */
  initialised?: string[]
  /** The `#private` ones. */
  privates?: string[]
  /** These have no initial value, and get one from a method other than onUpgrade. */
  assigned?: string[]
  /**
   * Whether onUpgrade relies on `this` and `previous` sharing their objects
   * (../classes/previous.ts).
   */
  isShared?: boolean
}

/** The object that a node runs. It may have further handlers. */
export interface Handlers {
  onGet(this: State, caller: Caller): unknown
  onTimer?(this: State, tick: { name: string }): unknown
  [handler: PropertyKey]: unknown
}

/** What a get with an empty call returns. */
export interface Description {
  name: string
  ordered: boolean
  methods: { name: string; parameters: string[] }[]
}

/** The part of a range that queries.js checks. It comes from the author. */
export interface QueryRange {
  where?: object
  filter?: object
}

export type Query = (
  Class: object | undefined,
  index: string,
  range?: QueryRange
) => Promise<unknown>

/** The node's answer to `count`. */
export interface Counted {
  count: number
  /** The instances that the index cannot hold. */
  unindexed?: number
}

export interface MigrationHooks {
  /** Marks all migrations as finished, for a new instance. */
  created(state: State): void
  /** Takes over the progress of the previous state, and runs the first batch. */
  upgraded(state: State, previous: State | undefined): void
  /** Absent if the class has no migrations. */
  adapt?(object: Handlers, own: Prototype, ordered: boolean): void
}

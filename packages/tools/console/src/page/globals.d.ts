// Constants that bin/build.ts injects into the page.

/** Path of the web worker that runs handlers. */
declare const TRIALS: string

/** Path of the web worker with the simulated network. */
declare const WORLD: string

/** What to do about an error, by its code: from the packages' tables of errors. */
declare const REMEDIES: Readonly<Record<string, string>>

/** The objects in examples, the smallest first. */
declare const EXAMPLES: readonly {
  readonly name: string
  readonly about: string
  readonly isOrdered: boolean
  readonly code: string
}[]

/** Functions of `comet`: from packages/ordered/aso. */
declare const COMET: readonly {
  readonly name: string
  readonly type: string
  readonly about: string
}[]

declare module '*.css'

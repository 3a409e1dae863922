// What the host gives to the bootstrap: its functions (HOST, in ../../machine/bootstrap.ts), and
// two limits that it enforces too. A function that takes `operands` returns its result in an array,
// or undefined if it cannot copy them out of the heap.

/** The instructions that the handler has left. */
export function remaining(): number
/** The id of a new call to another object. */
export function announce(): number
export function time(): number
/** The network coordinates of the caller and of the node. */
export function coordinates(): unknown[]
/** Ends the run, because it has touched a `local` that is withheld. */
export function withholdLocal(): never

export function hash(operands: unknown[]): [string] | undefined
export function verify(operands: unknown[]): [boolean] | undefined
export function web(operands: unknown[]): [unknown] | undefined
export function rows(operands: unknown[]): [unknown] | [code: string, message: string] | undefined
export function collate(key: string, a: unknown, b: unknown): number | undefined

/** Keeps a line of the log outside the heap, where it survives a failure. */
export function note(line: string): void
/** Copies a value out of the heap, and returns the index of the copy (../../machine/journal.ts). */
export function copy(boxed: [unknown], name: string, isOfCall: boolean): number
/**
 * Begins work that has an allowance of its own, 1 for a check and 2 for a load, or ends it with 0
 * (../../machine/meter.ts).
 */
export function exempt(work: 0 | 1 | 2): void

export const MAX_ACTIONS: number
export const MAX_TEXT: number

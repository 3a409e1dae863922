// What the bootstrap gives to the scripts that define globals (`provide`, in bootstrap/globals.js). These scripts have no more rights than
// the object's own code, and need not guard against replaced built-ins.

/** Adds a line to the event's log. */
export function log(line: string): void

/** Unguessable bytes. @param what names the caller in the error of an event that must be deterministic */
export function random(what: string, length: number): Uint8Array

/** An error with the name of a DOMException. */
export function failure(name: string, message: string): Error

/** Compares two strings quickly, with the collator of this key. Returns undefined if the caller has to ask `host` instead. */
export function collate(key: string, a: unknown, b: unknown): number | undefined

/** Throws where `Intl` is forbidden. */
export function needLocales(isReading: boolean): void

/** Whether the event is a merge or a validation. */
export function isPure(): boolean

/** Whether the module's top level runs. */
export function isLoading(): boolean

/** Runs one of the host's operations (../web/operations.ts). Null means that the input is invalid. */
export function host(name: 'random', length: number, draw: number): Uint8Array

// The operations of workflows (../web/runs.ts).
export function host<Value>(name: 'measure', boxed: { value: Value }, isCopied: boolean): Measured<Value>
export function host(name: 'continue', seed: string, time: number): number | null
export function host(name: 'duration', text: string): number | { message: string }
export function host(name: 'isInstance', className: string, id: string): boolean

/** The encoded size of a value, and either its copy, if that was asked for, or its digest. */
export interface Measured<Value> {
  bytes: number
  copy: Value
  digest: string
}

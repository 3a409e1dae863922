// An instance of a class is an ordinary object under the key `CLASS/ID`. Its code is a stub that
// names a version of the class, and the hash of that version's source. So records stay small, and
// storage, repair and export need to know nothing about classes.
import { ModelError } from '../errors.ts'
import { type Key, parseKey, sha256 } from './key.ts'
import type { Dot } from './version.ts'

export interface ClassVersion {
  /** Counts the deploys of the class. An instance never goes back to a lower number. */
  readonly version: number
  /** SHA-256 of the source. */
  readonly hash: string
}

/**
 * What a request does to an instance:
 * - `call`: the payload names a method. The instance is created or upgraded first, in the same
 *   event
 * - `call-existing`: the same, but a call that would create the instance fails
 * - `visit`: as `call`, for a visitor who starts a workflow's run. The run recognizes visitors by
 *   this mode and by `call-existing`
 * - `upgrade`: only upgrades the instance
 * - `remove`: deletes the instance without asking its onDelete
 */
export const INSTANCE_MODES = ['call', 'call-existing', 'upgrade', 'remove', 'visit'] as const

/**
 * The version of the class and the mode, in a request to an instance. The origin adds them, so they
 * are not signed and may differ between attempts.
 */
export interface InstanceTerms extends ClassVersion {
  readonly mode: (typeof INSTANCE_MODES)[number]
}

/**
 * A placeholder for the id (dot) of a write that has not been stored. It is in the reply of an
 * instance that does not exist yet, and in the history of a merge (unstored.ts).
 */
export const UNSTORED: Dot = { actor: '0'.repeat(16), counter: 1 }

/**
 * The largest source of a class in a cluster that strangers can join, in UTF-8 bytes. It fits into
 * one plain value.
 */
export const CLASS_BYTES = 1024 * 1024

/** The largest source of a class in a private cluster. */
export const DEPLOYED_CLASS_BYTES = 4 * CLASS_BYTES

const CLASS_NAME = /^[a-z][\w-]{0,63}$/i

export function isClassName(name: unknown): name is string {
  return typeof name === 'string' && CLASS_NAME.test(name)
}

/** @throws ModelError REQUEST_INVALID */
export function parseClassName(name: unknown): string {
  if (isClassName(name)) return name
  throw new ModelError(
    'REQUEST_INVALID',
    'the name of a class has up to 64 ASCII letters, digits, hyphens and underscores, and begins with a letter'
  )
}

/** @throws ModelError KEY_INVALID, REQUEST_INVALID */
export function instanceKey(name: string, id: string): Key {
  return parseKey(`${parseClassName(name)}/${parseKey(id)}`)
}

/**
 * Whether a canary for this percentage of the instances includes the key. The first 32 bits of the
 * key's hash put it into one of 100 buckets.
 */
export function isInShare(key: string, percent: number): boolean {
  return percent === 100 || Number.parseInt(sha256(key).slice(0, 8), 16) % 100 < percent
}

const STUB =
  /^throw 'version (\d{1,15}) of a class with the source ([0-9a-f]{64}) needs a newer Halley'$/

/**
 * The stub for a version of a class. It is a `throw` statement, because a node that predates
 * classes runs the text as it is.
 */
export function stubOf({ version, hash }: ClassVersion): string {
  return `throw 'version ${version} of a class with the source ${hash} needs a newer Halley'`
}

/** Undefined for any other code. */
export function parseStub(source: string | undefined): ClassVersion | undefined {
  if (source === undefined) return undefined
  if (source === last?.source) {
    // Each Raft group has its own copy of the text. Remember this copy, because only identical
    // strings compare in constant time.
    last.source = source
    return last.parsed
  }
  const [, version, hash] = STUB.exec(source) ?? []
  if (hash === undefined) return undefined
  last = { source, parsed: { version: Number(version), hash } }
  return last.parsed
}

/**
 * A one-entry cache: each step of a call asks again, and the next call is often of the same class.
 */
let last: { source: string; readonly parsed: ClassVersion } | undefined

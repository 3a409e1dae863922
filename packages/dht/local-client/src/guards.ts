// Catches mistakes in guards: the options that restrict a request, such as `ifMatch`. An untyped program may misspell one, or pass it to a
// method that lacks it. If that were ignored, the request would run unrestricted. Other unknown options are harmless, and stay allowed.
import { conditionWarnings, warnOnce } from '@halley/model/spelling'
import { invalidRequest } from './errors.ts'
import type { PutOptions } from './options.ts'

const warn = warnOnce((line) => console.warn(line))

const GUARDS = [
  'pin',
  'ownedBy',
  'update',
  'ifAbsent',
  'ifMatch',
  'ifNoneMatch',
  'dryRun',
  'idempotencyKey',
  'user',
  'jwt',
  'actAs'
]

/** The gateway passes these options with most requests, so they skip the check. */
const HARMLESS = new Set([
  'address',
  'requestId',
  'traced',
  'idempotencyKey',
  'idempotencyScope',
  'elapsedMs',
  'after'
])

const BY_LOWER_CASE = new Map(GUARDS.map((guard) => [guard.toLowerCase(), guard]))

/** Prints warnings about the code of a put, unless it has an address. It is then a remote client's, which gets them in the response. */
export function warnAuthor({ address }: PutOptions, warnings: readonly string[]): void {
  if (address === undefined) warn(warnings)
}

/**
 * @param lacking the guards that the calling method does not support.
 * @throws HalleyError REQUEST_INVALID
 */
export function checkGuards(options: object, ...lacking: string[]): void {
  for (const name in options) {
    if (HARMLESS.has(name) || !Object.hasOwn(options, name)) continue
    const guard = BY_LOWER_CASE.get(name.toLowerCase().replace(/[-_]/g, ''))
    const value = (options as Record<string, unknown>)[name]
    if (value === undefined || value === false) continue
    if (guard === undefined) warn(conditionWarnings(name))
    else if (lacking.includes(guard)) throw invalidRequest(`this method has no option "${guard}"`)
    else if (name !== guard) throw invalidRequest(`the option "${name}" is spelt "${guard}"`)
  }
}

// Refuses the options that a method does not have. An untyped program may misspell a condition such
// as `ifMatch`, or pass it to a method that lacks it. If that were ignored, the request would run
// unrestricted.
import type { RoomOptions } from '@halley/aso/room'
import { type OptionNames, unknownOption } from '@halley/basics/spelling'
import { HalleyError } from './errors.ts'
import type * as Types from './types.ts'

const EXPECTED = { signal: true, pin: true, ownedBy: true } as const
const CONDITIONAL = { ...EXPECTED, repeatable: true, ifMatch: true, ifNoneMatch: true } as const
const WRITE = { ...CONDITIONAL, update: true, ifAbsent: true } as const
const CODE = {
  code: true,
  signature: true,
  ownerKey: true,
  owned: true,
  handTo: true,
  adopt: true
} as const
const KEPT = { n: true, r: true, w: true, ttl: true } as const

/** The names of the options of each method. The constants above are groups that they share. */
const METHODS = {
  get: {
    ...EXPECTED,
    repeatable: true,
    payload: true,
    wait: true,
    ownCopy: true
  } satisfies OptionNames<Types.GetOptions>,
  watch: { ...EXPECTED, payload: true } satisfies OptionNames<Types.WatchOptions>,
  put: {
    ...WRITE,
    ...KEPT,
    ...CODE,
    value: true,
    context: true
  } satisfies OptionNames<Types.PutOptions>,
  set: { ...WRITE, ...KEPT } satisfies OptionNames<Types.SetOptions>,
  deploy: { ...WRITE, ...CODE, dryRun: true } satisfies OptionNames<Types.DeployOptions>,
  update: { ...KEPT, signal: true } satisfies OptionNames<Types.UpdateOptions>,
  delete: {
    ...CONDITIONAL,
    payload: true,
    context: true,
    ownerKey: true,
    owned: true,
    force: true
  } satisfies OptionNames<Types.DeleteOptions>,
  object: { wait: true, signal: true } satisfies OptionNames<Types.ObjectOptions>,
  queries: { signal: true } satisfies OptionNames<Types.QueryOptions>,
  workflow: { signal: true },
  room: { presence: true, args: true, keepTrying: true } satisfies OptionNames<RoomOptions>
}

/** @throws HalleyError REQUEST_INVALID */
export function checkOptions(method: keyof typeof METHODS, options: object): void {
  refuseUnknown(method, options, METHODS[method])
}

/**
 * @param owner the name of the function that was given the options, for the message
 * @throws HalleyError REQUEST_INVALID if an option is not among the properties of `known`
 */
export function refuseUnknown(owner: string, options: object, known: object): void {
  const fault = unknownOption(owner, options, known)
  if (fault !== undefined) throw new HalleyError('REQUEST_INVALID', fault)
}

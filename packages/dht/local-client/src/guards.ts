// Refuses the options that a method does not have. An untyped program may misspell a condition such
// as `ifMatch`, or pass it to a method that lacks it. If that were ignored, the request would run
// unrestricted.
import { type OptionNames, unknownOption, warnOnce } from '@halley/basics/spelling'
import { invalidRequest } from './errors.ts'
import type {
  CallOptions,
  DeleteOptions,
  DeployOptions,
  GetOptions,
  InspectOptions,
  PutOptions,
  SetOptions
} from './options.ts'

const warn = warnOnce((line) => console.warn(line))

// Groups of option names, from which `METHODS` is put together.
const USER = { address: true, user: true, proof: true, jwt: true, actAs: true } as const
const RETRIES = { idempotencyKey: true, idempotencyScope: true, elapsedMs: true } as const
const ASKED = { ...USER, ...RETRIES, requestId: true, traced: true, signal: true } as const
const EXPECTED = { ...ASKED, pin: true, ownedBy: true } as const
const CONDITIONAL = { ...EXPECTED, ifMatch: true, ifNoneMatch: true } as const
export const OWNERSHIP = { ownerKey: true, ownerProof: true } as const
const OWNER = { ...OWNERSHIP, owned: true } as const
const WRITE = {
  ...CONDITIONAL,
  ...OWNER,
  handTo: true,
  adopt: true,
  update: true,
  ifAbsent: true
} as const
const CODE = { code: true, signature: true } as const
const SET = { ...WRITE, n: true, r: true, w: true, ttl: true } as const
const CALL = { ...ASKED, wait: true, isVisitor: true, after: true, onWaiting: true } as const

/** The options that each method accepts. */
const METHODS = {
  put: { ...SET, ...CODE, value: true, context: true } satisfies OptionNames<PutOptions>,
  set: SET satisfies OptionNames<SetOptions>,
  deploy: { ...WRITE, ...CODE, dryRun: true } satisfies OptionNames<DeployOptions>,
  get: { ...EXPECTED, payload: true, wait: true, ownCopy: true } satisfies OptionNames<GetOptions>,
  delete: {
    ...CONDITIONAL,
    ...OWNER,
    payload: true,
    context: true,
    force: true
  } satisfies OptionNames<DeleteOptions>,
  call: CALL satisfies OptionNames<CallOptions>,
  query: { ...ASKED, isVisitor: true },
  // The options of an instance apply to its calls and to its watches.
  watch: { ...CALL, ...EXPECTED, payload: true, authorizeRun: true },
  room: { ...USER, isVisitor: true, args: true, presence: true, keepTrying: true },
  inspect: OWNER satisfies OptionNames<InspectOptions>
}

/** @throws HalleyError REQUEST_INVALID */
export function checkOptions(method: keyof typeof METHODS, options: object): void {
  refuseUnknown(method, options, METHODS[method])
}

/** @throws HalleyError REQUEST_INVALID */
export function refuseUnknown(owner: string, options: object, known: object): void {
  const fault = unknownOption(owner, options, known)
  if (fault !== undefined) throw invalidRequest(fault)
}

/**
 * Prints warnings about the code of a put. A remote client, which has an address, gets them in the
 * response.
 */
export function warnAuthor({ address }: PutOptions, warnings: readonly string[]): void {
  if (address === undefined) warn(warnings)
}

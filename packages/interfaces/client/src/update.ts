// The client's `update`: optimistic concurrency control. It reads a value, changes it, and writes
// it back on condition that nobody has written meanwhile. Nothing but the value changes: no
// conflicting version is dropped unread, and the lifetime and N, R and W stay as they are.
import { steadyMs } from '@halley/clock'
import { pause } from './connection.ts'
import { HalleyError } from './errors.ts'
import type { GetResult, SetOptions, Updated, UpdateOptions, WriteResult } from './types.ts'
import { toJson } from './values.ts'

/** What the client needs of the answer to `GET /v1/objects/KEY/inspect`. */
export interface Inspected {
  readonly versions: readonly { readonly handlers: readonly string[] }[]
  /** Absent if there is no object. */
  readonly quorum?: { readonly n: number; readonly r: number; readonly w: number }
}

/** The requests for one key. */
export interface KeyOperations<T> {
  get(): Promise<GetResult<T>>
  set(value: T, options: SetOptions): Promise<WriteResult>
  inspect(): Promise<Inspected>
}

export async function update<T>(
  object: KeyOperations<T>,
  change: (value: T | undefined, siblings: readonly T[]) => T | Promise<T>,
  options: UpdateOptions,
  timeoutMs: number
): Promise<Updated<T>> {
  const endMs = steadyMs() + timeoutMs
  const { ttl = 'keep', ...others } = options
  const { n, r, w } = others
  const isValueOnly = ttl === 'keep' && (n ?? r ?? w) === undefined
  for (let attempts = 0; ; attempts++) {
    const read = await object.get()
    const { found, context, siblings = [] } = read
    const before = (siblings.at(-1) ?? read).value
    // If `change` returns a value with this JSON, nothing has to be written. Undefined if a write
    // is needed in any case. It is serialized now, because `change` may mutate its argument.
    const unchanged = found && siblings.length === 0 && isValueOnly ? textOf(before) : undefined
    const value = await applyChange(change, before, read)
    if (textOf(value) === unchanged) return updated(value, read)
    try {
      const terms = found
        ? { ...(await quorumFor(object, options)), ifMatch: context, update: true, ttl }
        : { ifAbsent: true, ...(ttl !== 'keep' && { ttl }) }
      const written = await object.set(value, { ...others, ...terms })
      return updated(value, written)
    } catch (error) {
      if (!hasCode(error, 'PRECONDITION_FAILED')) throw error
      if (steadyMs() > endMs)
        throw new HalleyError(
          'TIMEOUT',
          `others changed the object ${attempts + 1} times meanwhile`
        )
      await pause(attempts)
    }
  }
}

function updated<T>(value: T, { context, revision }: GetResult<T> | WriteResult): Updated<T> {
  return { value, context, ...(revision !== undefined && { revision }) }
}

/**
 * Runs `change`. Its result replaces all versions, so if they conflict, it must have read its
 * second argument, the siblings. Getters on the list detect that. `change.length` cannot, because
 * it does not count a parameter with a default value, nor those after it.
 * @throws HalleyError CONFLICT if it has not read them; VALUE_INVALID if it returns nothing
 */
async function applyChange<T>(
  change: (value: T | undefined, siblings: readonly T[]) => T | Promise<T>,
  before: T | undefined,
  { siblings: versions = [], isConflict, context }: GetResult<T>
): Promise<T> {
  let isRead = !isConflict
  const siblings = versions.map(({ value }) => value)
  for (const [at, { value }] of versions.entries())
    Object.defineProperty(siblings, at, {
      get: () => {
        isRead = true
        return value
      },
      // The list stays writable, so that `change` can sort it, for example.
      set: (other) => Object.defineProperty(siblings, at, { value: other, writable: true })
    })
  const value = await change(before, siblings)
  if (value === undefined)
    throw new HalleyError(
      'VALUE_INVALID',
      'the function returned nothing; it has to return the new value'
    )
  // A function may return the list of siblings itself. Serializing its result runs their getters,
  // which counts as reading them.
  textOf(value)
  if (isRead) return value
  const message = `the object has ${versions.length} concurrent versions, and nothing was written; the function gets them as its second argument, and has to make one value of them`
  throw new HalleyError('CONFLICT', message, { siblings: versions.length, context })
}

/**
 * If the options give only some of N, R and W, takes the others from the stored object. A node
 * would fill them in from its own defaults.
 */
async function quorumFor<T>(
  object: KeyOperations<T>,
  { n, r, w }: UpdateOptions
): Promise<SetOptions> {
  const given = [n, r, w].filter((number) => number !== undefined).length
  const { quorum } = given === 0 || given === 3 ? {} : await object.inspect()
  if (quorum === undefined) return {}
  const copies = n ?? quorum.n
  return { n: copies, r: r ?? Math.min(quorum.r, copies), w: w ?? Math.min(quorum.w, copies) }
}

function textOf(value: unknown): string {
  return JSON.stringify(toJson(value, 'the value'))
}

/** Whether the request has failed with this code, and has certainly not taken effect. */
function hasCode(error: unknown, code: string): boolean {
  return error instanceof HalleyError && error.code === code && error.details.outcome === undefined
}

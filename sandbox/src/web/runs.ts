// The host operations that the engine of workflows calls (../guest/workflows/). They hash the
// content of steps, and run turns: stretches of the workflow's function in which the time and the
// random seed come from an entry of the journal, and not from the event.
import { hash } from 'node:crypto'
import { instanceKey, ModelError, parseDuration } from '@halley/model'
import { encodedSize } from '../values/size.ts'
import { isPlainObject, type Value } from '../values/value.ts'
import type { Pause, Services } from './services.ts'

/** Per byte of a value whose digest is taken. */
const DIGEST_STEPS = 4

/**
 * The overloads of `host` in ../guest/host.d.ts name each operation's operands. `continue` runs a
 * turn. One that is too long for an event returns a `Pause`, from which the next event continues.
 * `begin` gives the journal's next entry the whole of the limits.
 */
export function operateForRun(
  name: Value | undefined,
  [first, second, third, fourth]: readonly Value[],
  services: Services
): Value {
  const text = typeof first === 'string' ? first : ''
  switch (name) {
    case 'measure': {
      const value = isPlainObject(first) ? (first.value ?? null) : null
      const bytes = encodedSize(value)
      services.spend(DIGEST_STEPS * bytes)
      return { bytes, ...(second === true ? { copy: value } : digestOf(value)) }
    }
    case 'continue':
      if (!Number.isSafeInteger(second) || typeof third !== 'number') return null
      return services.takeTurn({
        seed: text,
        time: second as number,
        rules: third,
        pause: pauseIn(fourth)
      })
    case 'cleanup':
      return services.inCleanup(typeof first === 'boolean' ? first : undefined)
    case 'begin':
      return services.beginEntry(first === true)
    case 'rejections':
      return services.takeRejections()
    case 'duration':
      return unlessInvalid(() => parseDuration(text))
    case 'isInstance':
      return typeof unlessInvalid(() => instanceKey(text, String(second))) === 'string'
    default:
      return null
  }
}

function pauseIn(value: Value | undefined): Pause | undefined {
  const { seed, random, draws, steps } = isPlainObject(value)
    ? value
    : ({} as Record<string, Value>)
  if (typeof seed !== 'string' || typeof random !== 'bigint') return undefined
  return typeof draws === 'number' && typeof steps === 'number'
    ? { seed, random, draws, steps }
    : undefined
}

function unlessInvalid(parse: () => Value): Value {
  try {
    return parse()
  } catch (error) {
    if (error instanceof ModelError) return { message: error.message }
    throw error
  }
}

/** The end of a frame in a stack, such as `at pay (order.ts:12:5)`. */
const FRAME = /\.[cm]?[jt]sx?:\d{1,9}:\d{1,9}\)/

/**
 * Journals store the digest, so it must not depend on the interpreter's format, or change with a
 * release.
 */
function digestOf(value: Value): { digest: string; hasStack: boolean } {
  let hasStack = false
  const text = JSON.stringify(value, function (this: Record<string, unknown>, key, part: unknown) {
    // `part` is the result of `toJSON`, if the value has that method. `own` is the value itself.
    const own = this[key]
    if (own instanceof Uint8Array) {
      hasStack ||= FRAME.test(
        Buffer.from(own.buffer, own.byteOffset, own.length).toString('latin1')
      )
      return { $bytes: hash('sha256', own, 'base64') }
    }
    if (own instanceof Map || own instanceof Set) return { $items: [...own] }
    return typeof own === 'bigint' ? { $bigint: own.toString(16) } : part
  })
  return {
    digest: hash('sha256', text, 'base64url').slice(0, 16),
    hasStack: hasStack || FRAME.test(text)
  }
}

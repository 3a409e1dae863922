// The interpreter's side of `comet.rows`: checks a handler's arguments, charges steps, and puts the
// rows that it reads into its heap. The rows themselves are in the caller's thread (../rows.ts).
// Writes are buffered, and sent there with the next read or when the handler ends.

import { nearestName } from '@halley/basics/spelling'
import type { RowRange } from '@halley/model'
import { ATTEMPT, ROW_LIMITS } from '../limits.ts'
import type { Row, RowChannel, RowExchange, RowRead, RowWrite } from '../rows.ts'
import { ValueReader } from '../values/decode.ts'
import { encodeItems } from '../values/encode.ts'
import { encodedSize } from '../values/size.ts'
import { isPlainObject, SizeError, type Value, ValueError } from '../values/value.ts'
import { formatNumber } from './exhaustion.ts'
import { copyOperands, FREE_COPY_STEPS, spend } from './host-functions.ts'
import { AttemptEnded } from './instance.ts'
import { deserialise, type Interpreter, type Pointer } from './interpreter.ts'
import { checkedBytes, type Strictness } from './losses.ts'
import type { InvocationMeter } from './meter.ts'
import { InvocationFailure } from './outcome.ts'

/** Steps for each call, besides one for each byte of its arguments. */
const CALL_STEPS = 250

/** Further steps for a read. They bound how often a worker waits for the caller's thread. */
const READ_STEPS = 1_000

/** The prefix of a method's name if the call is for the rows of the object's room. */
const ROOM = 'room.'

const OPERANDS = ['the method', 'the prefix', 'the key', 'the row'].map((name) => ({
  name,
  isStored: name === 'the row'
}))

/** An error that the handler can catch. */
class RowError extends Error {
  readonly code: string

  constructor(message: string, code = 'ARGUMENT_INVALID') {
    super(message)
    this.code = code
  }
}

/** The use of rows by one run of a handler. */
export class RowAccess {
  isUsed = false
  readonly #maxBytes: number
  readonly #channel: RowChannel | undefined
  readonly #boxesKeys: boolean
  #unsent: RowWrite[] = []
  /**
   * The first exchange makes the caller's thread open the rows afresh, because an invocation may
   * run again from its start.
   */
  #isFirst = true
  /** Whether the current call is for `Rows.room`. */
  #isOfRoom = false
  #calls = 0
  readonly #written = { rows: 0, bytes: 0 }

  /**
   * @param boxesKeys see `Batch.boxesKeys` in ../contract.ts
   * @param maxBytes what the handler may write
   */
  constructor(
    channel: RowChannel | undefined,
    boxesKeys = false,
    maxBytes: number = ROW_LIMITS.writtenBytes
  ) {
    this.#maxBytes = maxBytes
    this.#channel = channel
    this.#boxesKeys = boxesKeys
  }

  /**
   * The writes that have not been sent yet, for the reply of a finished handler. Undefined if the
   * handler has used no rows.
   */
  get last(): RowExchange | undefined {
    return this.isUsed && this.#channel !== undefined ? this.#exchange() : undefined
  }

  /**
   * @param operands [method, the prefix of `within`, first argument, second argument]
   * @param strictness decides whether a row that loses something in its serialisation is an error
   *   or a warning (losses.ts)
   * @returns [result], [error code, message], or 0 if an argument is not a value
   */
  call(
    interpreter: Interpreter,
    meter: InvocationMeter,
    operands: Pointer,
    strictness: Strictness
  ): Pointer {
    if (!meter.inHandler) return 0
    this.isUsed = true
    if (++this.#calls > ROW_LIMITS.calls) throw tooManyCalls()
    spend(interpreter, CALL_STEPS)
    const { steps } = interpreter.instance.meters
    const [left, written] = [steps.value, this.#written.rows]
    const bytes = copyOperands(interpreter, operands)
    const copying = left - steps.value
    if (bytes === undefined) return 0
    let found: readonly (Value | undefined)[]
    try {
      const checked = checkedBytes(interpreter, operands, bytes, OPERANDS, strictness)
      if (typeof checked === 'string') throw new RowError(checked, 'VALUE_INVALID')
      found = [this.#run(interpreter, new ValueReader(checked, this.#boxesKeys), checked.length)]
    } catch (error) {
      if (!(error instanceof RowError || error instanceof ValueError)) throw error
      found = [error instanceof RowError ? error.code : 'VALUE_INVALID', error.message]
    }
    // A write gets back the steps for copying its row, up to a bound. The allowed number of writes
    // would otherwise exceed the limit on steps.
    if (this.#written.rows > written) meter.refund(Math.min(copying, FREE_COPY_STEPS))
    const message = encodeItems('a row', found, 2)
    // An attempt runs in the caller's thread, under lower limits (../pool/attempts.ts). A large
    // result is left to a worker.
    if (interpreter.instance.host.attempted && message.length > ATTEMPT.limits.stateBytes)
      throw new AttemptEnded()
    // Only a value that was read counts as input, which raises the handler's limits. An error or an
    // empty result does not.
    if (found.length > 1 || found[0] === undefined) return deserialise(interpreter, message)
    return meter.receive(message, () => deserialise(interpreter, message))
  }

  /**
   * Reads the call's operands, and carries it out.
   * @param length the bytes of the operands
   */
  #run(interpreter: Interpreter, reader: ValueReader, length: number): Value | undefined {
    spend(interpreter, length)
    const next = (name: string): Value | undefined => {
      try {
        return reader.next(name, ROW_LIMITS.rowBytes)
      } catch (error) {
        if (!(error instanceof SizeError)) throw error
        throw tooLarge(name, 'more than that')
      } finally {
        // Shared parts make a value larger than its message.
        spend(interpreter, Math.max(0, reader.spent - length))
      }
    }
    const [name, base, first] = [
      next('the method') as string,
      next('the prefix') as string,
      next('the key')
    ]
    this.#isOfRoom = name.startsWith(ROOM)
    const method = this.#isOfRoom ? name.slice(ROOM.length) : name
    if (this.#channel === undefined)
      throw new RowError(
        'comet.rows exists only in ordered objects; deploy this one with --ordered, or as a class that is ordered',
        'ROWS_UNAVAILABLE'
      )
    if (method !== 'put' && method !== 'delete') spend(interpreter, READ_STEPS)
    if (method === 'get') return this.#read({ type: 'get', key: keyOf(base, first) })
    if (method === 'count') return this.#read({ type: 'count', range: rangeOf(base, first) })
    // This is `put` or `delete`. A delete has undefined as its row.
    if (method !== 'list') return this.#write(keyOf(base, first), next('the row'))
    const range = rangeOf(base, first)
    const rows = this.#read({ type: 'list', range, limit: limitOf(first) }) as readonly Row[]
    return base === ''
      ? rows
      : rows.map(({ key, value }) => ({ key: key.slice(base.length), value }))
  }

  #read(read: RowRead): Value | undefined {
    const answer = (this.#channel as RowChannel)({
      ...this.#exchange(),
      read: this.#isOfRoom ? { ...read, isOfRoom: true } : read
    })
    if ('fault' in answer)
      throw new InvocationFailure({ code: 'SANDBOX_FAULT', message: answer.fault })
    if ('code' in answer) throw new RowError(answer.message, answer.code)
    return answer.value
  }

  #write(key: string, value: Value | undefined): undefined {
    const size = value === undefined ? 0 : encodedSize(value)
    if (size > ROW_LIMITS.rowBytes) throw tooLarge('the row', formatNumber(size))
    const written = this.#written
    const bytes = written.bytes + Buffer.byteLength(key) + size
    if (written.rows === ROW_LIMITS.writtenRows || bytes > this.#maxBytes)
      throw new RowError(
        `a handler may put or delete ${formatNumber(ROW_LIMITS.writtenRows)} rows, with ${formatNumber(this.#maxBytes)} bytes in all; leave the rest to another event`,
        'ROWS_EXCEEDED'
      )
    written.rows++
    written.bytes = bytes
    this.#unsent.push(this.#isOfRoom ? [key, value, true] : [key, value])
  }

  #exchange(): RowExchange {
    const exchange = { isFirst: this.#isFirst, writes: this.#unsent }
    this.#isFirst = false
    this.#unsent = []
    return exchange
  }
}

/** The handler cannot catch this, or a loop that catches errors would continue. */
function tooManyCalls(): InvocationFailure {
  const message = `a handler may call comet.rows and this.room ${formatNumber(ROW_LIMITS.calls)} times; leave the rest to another event`
  return new InvocationFailure({ code: 'ROWS_EXCEEDED', message })
}

function tooLarge(what: string, size: string): RowError {
  return new RowError(
    `${what} may take ${formatNumber(ROW_LIMITS.rowBytes)} bytes encoded, and takes ${size}`,
    'ROW_TOO_LARGE'
  )
}

/** Checks a key, and returns it with `base` in front: the prefix of `comet.rows.within`, or ''. */
function keyOf(base: string, key: Value | undefined, what = 'the key of a row'): string {
  if (typeof key !== 'string')
    throw new RowError(
      `${what} has to be a string${typeof key === 'number' ? '; pad numbers with zeros, so that they sort' : ''}`
    )
  const bytes = Buffer.byteLength(base + key)
  if (bytes <= ROW_LIMITS.keyBytes) return base + key
  throw new RowError(
    `${what} has ${formatNumber(bytes)} bytes; at most ${formatNumber(ROW_LIMITS.keyBytes)} are allowed`
  )
}

const RANGE_OPTIONS = ['prefix', 'start', 'end', 'after', 'reverse', 'limit']

/** `null` counts as absent, because JSON has no `undefined`. */
function rangeOf(base: string, options: Value | undefined): RowRange {
  const given = options ?? {}
  if (!isPlainObject(given))
    throw new RowError("a range of rows has to be an object, such as { prefix: 'card/' }")
  const { prefix, start, end, after, reverse, limit: _, ...others } = given
  const [unknown] = Object.keys(others)
  if (unknown !== undefined)
    throw new RowError(
      `a range of rows has no option ${unknown.slice(0, 64)}; the nearest one is ${nearestName(unknown, RANGE_OPTIONS)}`
    )
  if (typeof (reverse ?? false) !== 'boolean') throw new RowError('reverse has to be true or false')
  const bound = (name: string, key: Value | undefined): string | undefined =>
    key === undefined || key === null ? undefined : keyOf(base, key, name)
  return {
    prefix: bound('prefix', prefix ?? ''),
    start: bound('start', start),
    end: bound('end', end),
    after: bound('after', after),
    reverse: reverse === true
  }
}

function limitOf(options: Value | undefined): number {
  const limit =
    (options as { readonly limit?: Value } | null | undefined)?.limit ?? ROW_LIMITS.usualPage
  if (typeof limit !== 'number' || !Number.isInteger(limit) || limit < 0)
    throw new RowError('limit has to be a whole number')
  if (limit <= ROW_LIMITS.pageRows) return limit
  throw new RowError(
    `a page has at most ${formatNumber(ROW_LIMITS.pageRows)} rows; ask for the next one with after`,
    'ROWS_EXCEEDED'
  )
}

// Converts an invocation (contract.ts) into the encoded request that an interpreter runs
// (machine/outcome.ts): checks and encodes the values, hashes the code, and turns the seed into a
// number.
//
// The values travel in a frame: one buffer of messages, each an encoded array (machine/frame.ts). A
// resumption continues a suspended handler with the results of its host calls. `without` and
// `wrapping` are explained at `Part` in values/encode.ts.

import { createHash } from 'node:crypto'
import { interned, type Mutable } from '@halley/basics'
import { LRUCache } from 'lru-cache'
import type { CallResult, Coordinates, Invocation, SandboxEvent } from './contract.ts'
import { type Limits, MAXIMAL_LIMITS, type RunLimits } from './limits.ts'
import { joinMessages } from './machine/frame.ts'
import { CREATING_EVENTS, EVENT_TYPES, PURE_EVENTS } from './machine/handlers.ts'
import type { EventRequest } from './machine/outcome.ts'
import { rowChannel } from './rows.ts'
import { encode, encodeParts, type Messages, type Part } from './values/encode.ts'
import { encodedSize } from './values/size.ts'
import { isPlainObject, SizeError, ValueError } from './values/value.ts'

/**
 * The hashes of 1,024 sources are remembered. A large source counts once more for each 64 K
 * characters, because it stays in memory.
 */
const HASHED = 1024
const LARGE_CHARACTERS = 65_536

/** Caches the SHA-256 of source code. */
export class Hashes {
  readonly #known = new LRUCache<string, string>({ maxSize: HASHED })

  of(code: string): string {
    const known = this.#known.get(code)
    if (known !== undefined) return known
    const hash = createHash('sha256').update(code).digest('base64url')
    this.#known.set(interned(code), hash, { size: 1 + Math.floor(code.length / LARGE_CHARACTERS) })
    return hash
  }
}

/**
 * The frame of a resumption.
 * @throws ValueError, and SizeError when a result is larger than it may be
 */
export function encodeResults(results: readonly CallResult[], { stateBytes }: Limits): Uint8Array {
  // This generous bound only stops the encoding early. The exact sizes are checked below.
  const maxBytes = 2 * stateBytes
  const ids = encodeParts([{ name: 'the ids', value: results.map(({ id }) => id), maxBytes }])
  const parts = results.map((result) => ({
    name: `the result of call ${result.id}`,
    value: result.ok
      ? { id: result.id, ok: true, value: result.value }
      : {
          id: result.id,
          ok: false,
          code: String(result.error.code),
          message: String(result.error.message)
        },
    maxBytes,
    // The answers of replicas come as { value: [{ node, value }] }.
    wrapping: 3
  }))
  const bytes = encodeParts(parts)
  for (const { name, value } of parts) {
    const used = encodedSize(value.value ?? value.message ?? null)
    if (used > stateBytes) throw new SizeError(name, used, stateBytes, true)
  }
  return joinMessages(ids, bytes)
}

/**
 * FNV-1a over the seed's characters, twice with different offsets. Not secret: it only has to
 * differ between seeds.
 */
function seedOf(seed: string): bigint {
  let low = 0x811c9dc5
  let high = 0x9747b28c
  for (let index = 0; index < seed.length; index++) {
    const unit = seed.charCodeAt(index)
    low = Math.imul(low ^ unit, 0x01000193)
    high = Math.imul(high ^ unit, 0x85ebca6b) ^ (high >>> 13)
  }
  HALVES.setInt32(0, high)
  HALVES.setInt32(4, low)
  return HALVES.getBigUint64(0)
}

const HALVES = new DataView(new ArrayBuffer(8))

/**
 * The request is mutable, because batch.ts sets `isStored` and `boxesKeys` afterwards.
 *
 * @param chain the id under which the handler is stored if it is suspended
 * @param attemptBytes given for an attempt, which runs in the caller's thread: the most bytes that
 *   each part of the input may take. Coordinates are then encoded only if the handler asks for them
 * @param stateMessage `[state]`, if the state is encoded already
 * @throws ValueError, SizeError when a part is larger than it may be, and RangeError for an unknown
 *   event
 */
export function requestOf(
  invocation: Invocation,
  hash: string,
  limits: RunLimits,
  chain: number,
  attemptBytes?: number,
  stateMessage?: Uint8Array
): Mutable<EventRequest> {
  const { code, event, node } = invocation
  const { type, time, seed } = event
  if (!EVENT_TYPES.includes(type)) throw new RangeError(`there is no event of type ${type}`)
  const maxBytes = Math.min(attemptBytes ?? limits.stateBytes, limits.stateBytes)
  // What an object has stored may be above the current limit, which may have been lowered since.
  const storedBytes = attemptBytes ?? MAXIMAL_LIMITS.stateBytes
  const messages = encode(writeInvocation, { invocation, stateMessage, maxBytes, storedBytes })
  // A caller that is passed to the handler has been encoded by now, so reading it cannot run a
  // getter.
  const place = ARGUMENTS[type].includes(CALLER) ? event.caller?.coordinates : undefined
  const coordinates = () => encodeCoordinates(place, node?.coordinates, seed, maxBytes)
  // Encoding can wait only if it cannot fail, because by then the handler is running.
  const isLazy =
    attemptBytes !== undefined && hasStandardShape(place) && hasStandardShape(node?.coordinates)
  return {
    code,
    hash,
    type,
    frame: isLazy ? messages : concatenated(messages, coordinates()),
    coordinates: isLazy ? coordinates : undefined,
    rows: invocation.rows && rowChannel(invocation.rows),
    time,
    seed: seedOf(seed),
    limits,
    chain,
    address: event.caller?.address,
    isStored: false,
    boxesKeys: false
  }
}

interface Input {
  readonly invocation: Invocation
  readonly stateMessage: Uint8Array | undefined
  /**
   * The size limit of a part of the input, and the higher one of a part that the object has stored.
   */
  readonly maxBytes: number
  readonly storedBytes: number
}

/**
 * Writes the first two messages of the request's frame: the object and the event. machine/frame.ts
 * lists their items.
 */
function writeInvocation(
  messages: Messages,
  { invocation, stateMessage, maxBytes, storedBytes }: Input
): void {
  const { event, local = EMPTY, withholdLocal = false, key, node } = invocation
  const { type } = event
  const state = stateMessage === undefined ? invocation.state : undefined
  if (state !== undefined && !isPlainObject(state))
    throw new ValueError('the state', 'is not a plain object')
  if (!isPlainObject(local)) throw new ValueError('local', 'is not a plain object')
  // The time travels outside the frame, so that the frame does not vary with it.
  if (!Number.isFinite(event.time)) throw new ValueError('the time', `is ${event.time}`)
  // The first message has three items. If the state is encoded already, the other two are appended
  // to its message (`endAfter`).
  messages.begin(3)
  if (stateMessage === undefined)
    messages.part(
      'the state',
      state ?? (CREATING_EVENTS.has(type) ? undefined : EMPTY),
      storedBytes
    )
  messages.part("the node's id", node?.id ?? '', maxBytes)
  messages.part("the node's address", node?.address ?? '', maxBytes)
  if (stateMessage === undefined) messages.end()
  else messages.endAfter(stateMessage)
  const [first, second] = ARGUMENTS[type]
  messages.begin(7)
  messages.part('local', withholdLocal ? EMPTY : local, storedBytes)
  // The first argument may be ten times as large as another part. For a merge or an upgrade it
  // holds stored states, so their higher limit is the base.
  const holdsStates = type === 'merge' || type === 'upgrade'
  writeArgument(messages, first, event, 10 * (holdsStates ? storedBytes : maxBytes))
  writeArgument(messages, second, event, maxBytes)
  messages.part('pure', PURE_EVENTS.has(type) && type, maxBytes)
  messages.part("the caller's index", first === CALLER ? 1 : 2, maxBytes)
  messages.part('withheld', withholdLocal, maxBytes)
  messages.part('the key', key ?? '', maxBytes)
  messages.end()
}

function writeArgument(
  messages: Messages,
  argument: Argument,
  event: SandboxEvent,
  maxBytes: number
): void {
  const { name, field, without, wrapping } = argument
  messages.part(name, field && event[field], maxBytes, without, wrapping)
}

function concatenated(first: Uint8Array, second: Uint8Array): Uint8Array {
  const whole = new Uint8Array(first.length + second.length)
  whole.set(first)
  whole.set(second, first.length)
  return whole
}

const EMPTY = Object.freeze({})

function encodeCoordinates(
  caller: Coordinates | undefined,
  node: Coordinates | undefined,
  seed: string,
  maxBytes: number
): Uint8Array {
  return encodeParts([
    { name: "the caller's coordinates", value: caller, maxBytes },
    { name: "the node's coordinates", value: node, maxBytes },
    { name: 'the seed', value: seed.toWellFormed(), maxBytes: Number.POSITIVE_INFINITY }
  ])
}

/** Whether the coordinates have the standard shape, which always encodes successfully. */
function hasStandardShape(place: Coordinates | undefined): boolean {
  if (place === undefined) return true
  if (!isPlainObject(place)) return false
  for (const name in place)
    if (name !== 'vector' && name !== 'height' && name !== 'error') return false
  const { vector, height, error } = place
  return (
    Array.isArray(vector) &&
    vector.length <= MAX_AXES &&
    Number.isFinite(height) &&
    Number.isFinite(error) &&
    vector.every(Number.isFinite)
  )
}

const MAX_AXES = 16

/** An argument of a handler, and the field of the event that has it. */
interface Argument extends Omit<Part, 'value' | 'maxBytes'> {
  readonly field?: keyof SandboxEvent
}

const CALLER: Argument = {
  name: 'the caller',
  field: 'caller',
  without: 'coordinates',
  wrapping: 1
}
const INCOMING: Argument = { name: 'the incoming value', field: 'incoming' }
const NONE: Argument = { name: 'an argument' }

/** The two arguments that the handler of each event gets. */
const ARGUMENTS: Readonly<Record<SandboxEvent['type'], readonly [Argument, Argument]>> = {
  get: [CALLER, NONE],
  put: [CALLER, NONE],
  delete: [CALLER, NONE],
  update: [INCOMING, CALLER],
  upgrade: [INCOMING, CALLER],
  message: [INCOMING, CALLER],
  answer: [{ name: 'the answer', field: 'incoming', wrapping: 2 }, NONE],
  validate: [{ name: 'the entry', field: 'incoming', wrapping: 1 }, NONE],
  timer: [{ name: 'the timer', field: 'timer' }, NONE],
  merge: [{ name: 'the siblings', field: 'siblings', wrapping: 2 }, NONE],
  select: [{ name: 'the neighbors', field: 'neighbors' }, NONE],
  load: [NONE, NONE]
}

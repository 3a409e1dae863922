// Converts an invocation (contract.ts) into the encoded request that an interpreter runs (machine/outcome.ts): checks and encodes the
// values, hashes the code, and turns the seed into a number.

import { createHash } from 'node:crypto'
import { interned } from '@halley/model'
import { LRUCache } from 'lru-cache'
import type { CallResult, Coordinates, Invocation, SandboxEvent } from './contract.ts'
import { type Limits, MAXIMAL_LIMITS, type RunLimits } from './limits.ts'
import type { Running } from './machine/chains.ts'
import { joinMessages } from './machine/frame.ts'
import { CREATING_EVENTS, PURE_EVENTS } from './machine/handlers.ts'
import type { MachineRequest } from './machine/outcome.ts'
import { EVENT_TYPES } from './pool/jobs.ts'
import { rowChannel } from './rows.ts'
import { encode, encodeParts, type Part } from './values/encode.ts'
import { allocate } from './values/sink.ts'
import { encodedSize } from './values/size.ts'
import { isPlainObject, SizeError, ValueError } from './values/value.ts'

/** The hashes of 1,024 sources are remembered. A large source counts once more for each 64 K characters, because it stays in memory. */
const HASHED = 1024
const LARGE_CHARACTERS = 65_536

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

/** The frame of a resumption. @throws ValueError, and SizeError when a result is larger than it may be */
export function encodeResults(results: readonly CallResult[], { stateBytes }: Limits): Uint8Array {
  const maxBytes = 2 * stateBytes
  const ids = encodeParts([{ name: 'the ids', value: results.map(({ id }) => id), maxBytes }])
  const parts = results.map((result) => ({
    name: `the result of call ${result.id}`,
    value: result.ok
      ? { id: result.id, ok: true, value: result.value }
      : { id: result.id, ok: false, code: String(result.error.code), message: String(result.error.message) },
    maxBytes,
    // The answers of replicas come as { value: [{ node, value }] }.
    wrapping: 3
  }))
  const { bytes } = encodeParts(parts)
  for (const { name, value } of parts) {
    const used = encodedSize(value.value ?? value.message ?? null)
    if (used > stateBytes) throw new SizeError(name, used, stateBytes, true)
  }
  return joinMessages(ids.bytes, bytes)
}

/** FNV-1a over the seed's characters, twice with different offsets. Not secret: it only has to differ between seeds. */
function seedOf(seed: string): bigint {
  let low = 0x811c9dc5
  let high = 0x9747b28c
  for (let index = 0; index < seed.length; index++) {
    const unit = seed.charCodeAt(index)
    low = Math.imul(low ^ unit, 0x01000193)
    high = Math.imul(high ^ unit, 0x85ebca6b) ^ (high >>> 13)
  }
  return (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0)
}

/** A batch completes its requests afterwards. */
type Draft = { -readonly [Field in keyof Running['request']]: Running['request'][Field] }

/**
 * @param attemptBytes if it runs in the caller's thread: the most that each part may take. Coordinates are then encoded only if the
 * handler asks for them
 * @throws ValueError, SizeError when a part is larger than it may be, and RangeError for an unknown event
 */
export function requestOf(
  invocation: Invocation,
  hash: string,
  limits: RunLimits,
  chain: number,
  attemptBytes?: number
): Draft {
  const { code, event } = invocation
  const { type, time } = event
  if (!EVENT_TYPES.includes(type)) throw new RangeError(`there is no event of type ${type}`)
  const { frame, coordinates } = encodeInvocation(invocation, limits, attemptBytes)
  const rows = invocation.rows && rowChannel(invocation.rows)
  return {
    code,
    hash,
    type,
    frame,
    coordinates,
    rows,
    time,
    seed: seedOf(event.seed),
    limits,
    chain,
    address: event.caller?.address,
    isStored: false,
    boxesKeys: false
  }
}

function encodeInvocation(
  invocation: Invocation,
  { stateBytes }: Limits,
  attemptBytes: number | undefined
): Pick<MachineRequest, 'frame' | 'coordinates'> {
  const isAttempt = attemptBytes !== undefined
  const maxBytes = Math.min(attemptBytes ?? stateBytes, stateBytes)
  // What an object has stored may be above the current limit, which may have been lowered since.
  const stored = attemptBytes ?? MAXIMAL_LIMITS.stateBytes
  const { event, state, local = EMPTY, withholdLocal = false, key, node } = invocation
  if (state !== undefined && !isPlainObject(state)) throw new ValueError('the state', 'is not a plain object')
  if (!isPlainObject(local)) throw new ValueError('local', 'is not a plain object')
  // The time travels outside the frame, so that the frame does not vary with it.
  if (!Number.isFinite(event.time)) throw new ValueError('the time', `is ${event.time}`)
  const overlaid = CREATING_EVENTS.has(event.type)
  const both = argumentsOf(event)
  const first = both[0]
  const second = both[1]
  const passesCaller = first.name === CALLER || second.name === CALLER
  const firstBytes = 10 * (event.type === 'merge' || event.type === 'upgrade' ? stored : maxBytes)
  const frame = encode((messages) => {
    messages.begin(3)
    messages.part('the state', state ?? (overlaid ? undefined : EMPTY), stored)
    messages.part("the node's id", node?.id ?? '', maxBytes)
    messages.part("the node's address", node?.address ?? '', maxBytes)
    messages.end()
    messages.begin(7)
    messages.part('local', withholdLocal ? EMPTY : local, stored)
    messages.part(first.name, first.value, firstBytes, first.without, first.wrapping)
    messages.part(second.name, second.value, maxBytes, second.without, second.wrapping)
    messages.part('pure', PURE_EVENTS.has(event.type), maxBytes)
    messages.part("the caller's index", first.name === CALLER ? 1 : 2, maxBytes)
    messages.part('withheld', withholdLocal, maxBytes)
    messages.part('the key', key ?? '', maxBytes)
    messages.end()
  })
  // A caller that is passed to the handler has been encoded by now, so reading it cannot run a getter.
  const places = [passesCaller ? event.caller?.coordinates : undefined, node?.coordinates]
  if (isAttempt && places.every(hasStandardShape))
    return { frame, coordinates: () => encodeCoordinates(places, event.seed, maxBytes) }
  const coordinates = encodeCoordinates(places, event.seed, maxBytes)
  const whole = allocate(frame.length + coordinates.length)
  whole.set(frame)
  whole.set(coordinates, frame.length)
  return { frame: whole }
}

const EMPTY = Object.freeze({})

function encodeCoordinates(
  places: readonly (Coordinates | undefined)[],
  seed: string,
  maxBytes: number
): Uint8Array {
  const [caller, node] = places
  return encodeParts([
    { name: "the caller's coordinates", value: caller, maxBytes },
    { name: "the node's coordinates", value: node, maxBytes },
    { name: 'the seed', value: seed.toWellFormed(), maxBytes: Number.POSITIVE_INFINITY }
  ]).bytes
}

/** Whether the coordinates have the standard shape, which always encodes successfully. */
function hasStandardShape(place: Coordinates | undefined): boolean {
  if (place === undefined) return true
  if (!isPlainObject(place) || Object.keys(place).length !== 3) return false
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

type Argument = Omit<Part, 'maxBytes'>

const CALLER = 'the caller'
const NONE: Argument = { name: 'an argument', value: undefined }

function argumentsOf(event: SandboxEvent): readonly [Argument, Argument] {
  const caller = { name: CALLER, value: event.caller, without: 'coordinates', wrapping: 1 }
  switch (event.type) {
    case 'update':
    case 'upgrade':
    case 'message':
      return [{ name: 'the incoming value', value: event.incoming }, caller]
    case 'answer':
      return [{ name: 'the answer', value: event.incoming, wrapping: 2 }, NONE]
    case 'validate':
      return [{ name: 'the entry', value: event.incoming, wrapping: 1 }, NONE]
    case 'timer':
      return [{ name: 'the timer', value: event.timer }, NONE]
    case 'merge':
      return [{ name: 'the siblings', value: event.siblings, wrapping: 2 }, NONE]
    case 'select':
      return [{ name: 'the neighbors', value: event.neighbors }, NONE]
    case 'load':
      return [NONE, NONE]
    default:
      return [caller, NONE]
  }
}

// Stores the journal of a workflow's run in the run's rows. An entry is written when it arrives.
// What the function did when it saw the entry goes into separate rows, because that may happen in a
// later event.
//
//   000000012            the entry, without its large parts
//   000000012.value      its value, if that is large
//   000000012.body0, …   its bytes, in pieces
//   000000012.steps0, …  the steps that began and ended
//
// An entry is one input of the run, such as a signal or the outcome of a step. formats.d.ts has the
// fields. `real` is the `comet` of the run's own instance.
/** @import { Effects, Entry, Input, Run } from './formats.js' */
import { measure, real } from './values.js'

/**
 * @typedef {Entry & { isApart?: true, bodyBytes?: number }} EntryRow says which of its parts have
 *   rows of their own
 */
/**
 * @typedef {Effects & { count?: number }} StepsRow the first has `ended`, `isEnd` and the `count`
 *   of these rows, the others only `began`
 */

const INLINE_BYTES = 16_384
const PIECE_BYTES = 65_000
const STEPS_IN_ROW = 100

/** @type {StepsRow} */
const NO_STEPS = { began: [], ended: [] }

const { rows } = real
const entryRow = /** @type {(key: string) => EntryRow} */ (rows.get)
const bodyRow = /** @type {(key: string) => Uint8Array} */ (rows.get)
const stepsRow = /** @type {(key: string) => StepsRow | undefined} */ (rows.get)

/** @param {number} index */
const rowKey = (index) => `${index}`.padStart(9, '0')

/**
 * Adds an input to the journal. Returns the entry as a later `readEntry` would.
 * @param {Run} run
 * @param {Input} input
 */
export const append = (run, input) => {
  run.updatedAt = Math.max(run.updatedAt ?? 0, Date.now())
  const { body, ...small } = { ...input, index: run.entries++, at: run.updatedAt }
  const { copy, bytes } = measure(small, 'an entry of the journal', true)
  const entry = /** @type {Entry} */ (copy)
  const key = rowKey(entry.index)
  entry.bytes = bytes + (body?.length ?? 0)
  const isApart = bytes > INLINE_BYTES && entry.value !== undefined
  const isInline = body === undefined || body.length <= INLINE_BYTES
  if (isApart) rows.put(`${key}.value`, entry.value)
  for (let at = 0; !isInline && at * PIECE_BYTES < body.length; at++)
    rows.put(`${key}.body${at}`, body.slice(at * PIECE_BYTES, (at + 1) * PIECE_BYTES))
  if (body !== undefined) entry.body = body
  rows.put(key, {
    ...entry,
    ...(isApart && { value: undefined, isApart }),
    ...(!isInline && { body: undefined, bodyBytes: body.length })
  })
  run.bytes += entry.bytes
  return entry
}

/**
 * @param {number} index
 * @returns {Entry}
 */
export const readEntry = (index) => {
  const key = rowKey(index)
  const { isApart, bodyBytes, ...entry } = entryRow(key)
  if (isApart) entry.value = rows.get(`${key}.value`)
  if (bodyBytes === undefined) return entry
  entry.body = new Uint8Array(bodyBytes)
  for (let at = 0; at * PIECE_BYTES < bodyBytes; at++)
    entry.body.set(bodyRow(`${key}.body${at}`), at * PIECE_BYTES)
  return entry
}

/**
 * Adds to an entry what was not known when it was written.
 * @param {number} index
 * @param {{ isRetried: true } | { isMuted: true } | { step: 0 } | { at: number, rules?: number }}
 *   fields
 */
export const amendEntry = (index, fields) =>
  rows.put(rowKey(index), { ...entryRow(rowKey(index)), ...fields })

/**
 * @param {number} index
 * @param {Effects} effects
 */
export const writeEffects = (index, { began, ended, isEnd }) => {
  const count = Math.max(Math.ceil(began.length / STEPS_IN_ROW), 1)
  for (let at = 0; at < count; at++)
    rows.put(`${rowKey(index)}.steps${at}`, {
      began: began.slice(at * STEPS_IN_ROW, (at + 1) * STEPS_IN_ROW),
      ...(at === 0 && { ended, isEnd, count })
    })
}

/**
 * @param {number} index
 * @returns {Effects}
 */
export const readEffects = (index) => {
  const { count = 1, ...found } = stepsRow(`${rowKey(index)}.steps0`) ?? NO_STEPS
  for (let at = 1; at < count; at++)
    found.began.push(.../** @type {StepsRow} */ (stepsRow(`${rowKey(index)}.steps${at}`)).began)
  return found
}

/**
 * Returns the number of rows that it has deleted.
 * @param {number} index
 */
export const removeEntry = (index) => {
  const key = rowKey(index)
  const { isApart, bodyBytes = 0 } = entryRow(key)
  const { count = 0 } = stepsRow(`${key}.steps0`) ?? NO_STEPS
  const keys = isApart ? [key, `${key}.value`] : [key]
  for (let at = 0; at * PIECE_BYTES < bodyBytes; at++) keys.push(`${key}.body${at}`)
  for (let at = 0; at < count; at++) keys.push(`${key}.steps${at}`)
  for (const one of keys) rows.delete(one)
  return keys.length
}

// Stores the journal of a run (run.js) in its rows. An entry is written when it arrives. What the function did when it
// saw the entry follows in rows of their own, because that may happen in a later event.
//
//   000000012            the entry, without its large parts
//   000000012.value      its value, if that is large
//   000000012.body0, …   its bytes, in pieces
//   000000012.steps0, …  the steps that began and ended
'use strict'
;() => {
  const { rows } = globalThis.comet
  const { measure } = globalThis[Symbol.for('halley.execution')]

  const INLINE_BYTES = 16_384
  const PIECE_BYTES = 65_000
  const STEPS_IN_ROW = 100
  const NO_STEPS = { began: [], ended: [] }

  const keyOf = (index) => `${index}`.padStart(9, '0')

  /** Returns the entry as a later `read` would, with its size in `bytes`. */
  const write = (given) => {
    const { body, ...small } = given
    const { copy, bytes } = measure(small, 'an entry of the journal', true)
    const key = keyOf(copy.index)
    copy.bytes = bytes + (body?.length ?? 0)
    const isApart = bytes > INLINE_BYTES && copy.value !== undefined
    const isInline = body === undefined || body.length <= INLINE_BYTES
    if (isApart) rows.put(`${key}.value`, copy.value)
    let pieces = 0
    for (; !isInline && pieces * PIECE_BYTES < body.length; pieces++)
      rows.put(`${key}.body${pieces}`, body.slice(pieces * PIECE_BYTES, (pieces + 1) * PIECE_BYTES))
    if (body !== undefined) copy.body = body
    rows.put(key, {
      ...copy,
      ...(isApart && { value: undefined, isApart }),
      ...(!isInline && { body: undefined, bodyBytes: body.length })
    })
    return copy
  }

  const read = (index) => {
    const key = keyOf(index)
    const { isApart, bodyBytes, ...entry } = rows.get(key)
    if (isApart) entry.value = rows.get(`${key}.value`)
    if (bodyBytes === undefined) return entry
    entry.body = new Uint8Array(bodyBytes)
    for (let at = 0; at * PIECE_BYTES < bodyBytes; at++)
      entry.body.set(rows.get(`${key}.body${at}`), at * PIECE_BYTES)
    return entry
  }

  const markRetried = (index) => rows.put(keyOf(index), { ...rows.get(keyOf(index)), isRetried: true })

  const writeSteps = (index, { began, ended, isEnd }) => {
    const count = Math.max(Math.ceil(began.length / STEPS_IN_ROW), 1)
    for (let at = 0; at < count; at++)
      rows.put(`${keyOf(index)}.steps${at}`, {
        began: began.slice(at * STEPS_IN_ROW, (at + 1) * STEPS_IN_ROW),
        ...(at === 0 && { ended, isEnd, count })
      })
  }

  const readSteps = (index) => {
    const { count = 1, ...found } = rows.get(`${keyOf(index)}.steps0`) ?? NO_STEPS
    for (let at = 1; at < count; at++) found.began.push(...rows.get(`${keyOf(index)}.steps${at}`).began)
    return found
  }

  /** Returns the number of rows that it has deleted. */
  const remove = (index) => {
    const key = keyOf(index)
    const { isApart, bodyBytes = 0 } = rows.get(key)
    const { count = 0 } = rows.get(`${key}.steps0`) ?? {}
    const keys = isApart ? [key, `${key}.value`] : [key]
    for (let at = 0; at * PIECE_BYTES < bodyBytes; at++) keys.push(`${key}.body${at}`)
    for (let at = 0; at < count; at++) keys.push(`${key}.steps${at}`)
    for (const one of keys) rows.delete(one)
    return keys.length
  }

  return { [Symbol.for('halley.journal')]: { write, read, markRetried, writeSteps, readSteps, remove } }
}

// Prepares a message with maps or sets (format.ts) for the interpreter, whose decoder knows
// neither. It makes two messages. The first is the original with an array in place of each Map and
// Set. The second is a plan, by which ../guest/collections.js turns these arrays back:
//
//   plan := [key, 'Map' or 'Set' or null, the plan of that part, …]
//           for the parts that are collections, or contain some
import { Cursor } from './cursor.ts'
import { encodeItems } from './encode.ts'
import { TAG } from './format.ts'
import { VALUE_DEPTH, type Value } from './value.ts'

/**
 * @param message a message that the sandbox has encoded or checked, so it is well-formed and not
 *   nested too deeply
 */
export function withArrays(message: Uint8Array): {
  readonly bytes: Uint8Array
  readonly plan: Uint8Array
} {
  const bytes = new Uint8Array(message)
  const cursor = new Cursor(bytes, 1)
  const names = Array.from({ length: cursor.unsigned() }, () => cursor.text())

  /**
   * The plan for the properties of an object (`isNamed`), or for the items of an array, Map or Set.
   */
  function planOfParts(isNamed: boolean): readonly Value[] {
    let plan: Value[] | undefined
    for (let count = cursor.unsigned(), index = 0; index < count; index++) {
      // An odd `name` holds an index, and an even one points into `names` (format.ts).
      const name = isNamed ? cursor.unsigned() : 2 * index + 1
      const tag = bytes[cursor.at]
      const inner = planOfNext()
      const kind = tag === TAG.map ? 'Map' : tag === TAG.set ? 'Set' : null
      if (kind === null && inner === NOTHING) continue
      plan ??= []
      plan.push(
        name % 2 === 1 ? (name - 1) / 2 : names[name / 2 - 1]!,
        kind,
        inner === NOTHING ? null : inner
      )
    }
    return plan ?? NOTHING
  }

  /**
   * Reads past the next value and returns its plan. The tag of a Map or Set is overwritten with
   * that of an array.
   */
  function planOfNext(): readonly Value[] {
    switch (cursor.byte()) {
      case TAG.object:
        return planOfParts(true)
      case TAG.array:
      case TAG.map:
      case TAG.set:
        bytes[cursor.at - 1] = TAG.array
        return planOfParts(false)
      case TAG.date:
        return planOfNext()
      case TAG.typedArray:
        // The kind, length and offset of a typed array precede its buffer.
        for (let field = 0; field < 3; field++) cursor.unsigned()
        return planOfNext()
      case TAG.buffer: {
        const length = cursor.unsigned()
        cursor.unsigned()
        cursor.take(length)
        break
      }
      case TAG.text: {
        const head = cursor.unsigned()
        cursor.take(head % 2 === 1 ? head - 1 : head / 2)
        break
      }
      case TAG.bigint:
        cursor.take(cursor.unsigned())
        break
      case TAG.float:
        cursor.take(8)
        break
      case TAG.integer:
      case TAG.reference:
        cursor.unsigned()
    }
    return NOTHING
  }

  return { bytes, plan: encodeItems('the plan', [planOfNext()], VALUE_DEPTH) }
}

const NOTHING: readonly Value[] = []

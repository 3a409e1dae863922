// Fails a deploy whose onUpgrade would repeat the rename of a field. onUpgrade runs at every
// deploy, and a field that the code no longer declares stays in the state. So
// `this.title = previous.name` would bring back the old name at the next deploy, over whatever was
// written since.
import { type Content, encodeValue } from '@halley/model'
import type { Outcome } from '../handlers/invocation.ts'
import { propertiesOf } from '../steps/step.ts'

interface Code {
  readonly declared: readonly string[]
  readonly source: string
}

/**
 * Checks an upgrade from code that had an onUpgrade too. Returns a failure if it has overwritten a
 * field with the value of a leftover, and otherwise the outcome. A leftover is a field of the state
 * that the new code mentions, but does not declare. If the upgrade deletes it, that has to be true
 * of the former code too.
 */
export function unlessReverting(
  previous: Pick<Content, 'state'>,
  outcome: Outcome,
  code: Code,
  former: Code = { declared: [], source: '' }
): Outcome {
  if (!outcome.ok || outcome.decision === 'refuse') return outcome
  const [before, after] = [fieldsOf(previous), fieldsOf(outcome)]
  const [undeclared, undeclaredBefore] = [undeclaredIn(code), undeclaredIn(former)]
  /** The name of each leftover, by its value. */
  const leftovers = new Map<string, string>()
  for (const [name, value] of before) {
    const isLeft = after.has(name) ? after.get(name) === value : undeclaredBefore.has(name)
    if (isLeft && undeclared.has(name)) leftovers.set(value, name)
  }
  for (const [name, value] of after) {
    const leftover = leftovers.get(value)
    // A field that had no value before loses nothing.
    const isOverwritten = before.has(name) && before.get(name) !== value
    if (leftover === undefined || !isOverwritten) continue
    const message = `onUpgrade would overwrite ${name} with the old value of ${leftover}, which an earlier deploy has left in the state. It runs at every deploy, so remove that assignment, and delete this[${JSON.stringify(leftover)}]. To keep ${leftover}, give it an initial value`
    return { ok: false, failure: { code: 'VALUE_INVALID', message }, usage: outcome.usage }
  }
  return outcome
}

function undeclaredIn({ declared, source }: Code): Set<string> {
  return new Set(source.match(/#?[\p{ID_Continue}$]+/gu)).difference(new Set(declared))
}

/** The encoded value of each field, as text that can be a key. */
function fieldsOf(version: Pick<Content, 'state'>): Map<string, string> {
  const fields = Object.entries(propertiesOf(version) ?? {})
  return new Map(
    fields.map(([name, value]) => [
      name,
      encodeValue(value, name, Number.POSITIVE_INFINITY).toBase64()
    ])
  )
}

// Two properties of a state are settings for Halley: `replication` (own-replication.ts), and
// `source: 'public'` (get.ts). A handler such as `Object.assign(this, incoming)` would let any
// caller choose them, and so end the object's life or read its code. So a setting is taken from a
// caller's data only if the code assigns it by name.
import {
  decodeBoxed,
  type EncodedValue,
  includesBytes,
  isPlainObject,
  PLAIN_VALUE_BYTES,
  parseStub
} from '@halley/model'
import { type CommitStep, type EventFacts, propertiesOf, type Step } from '../steps/step.ts'
import { areEqual } from './replication-choice.ts'

/** `assignment` matches `.name =`, `.name ??=`, `.name ||=` and `.name &&=`, but not `.name ==`. */
const SETTINGS = ['replication', 'source'].map((name) => ({
  name,
  bytes: Buffer.from(name),
  assignment: new RegExp(String.raw`\.${name}\s*(?:\?\?|\|\||&&)?=(?!=)`)
}))

/** The data that a caller passes to code that is stored already: in an update, or in a get. */
function callersDataIn(request: EventFacts['request']): EncodedValue | undefined {
  if (request.op === 'put') return request.code === undefined ? request.value : undefined
  return request.op === 'get' ? request.payload : undefined
}

/**
 * A failure if the event has copied a setting from the caller's data into the state of a single
 * object.
 */
export function refusedSetting(
  { edits }: CommitStep,
  { request, live }: EventFacts
): Step | undefined {
  const data = callersDataIn(request)
  if (data === undefined) return undefined
  for (const { content } of edits) {
    if (content?.code === undefined) continue
    for (const { name, bytes, assignment } of SETTINGS) {
      // CBOR stores property names verbatim, so most events end here.
      if (!includesBytes(data, bytes)) continue
      const setting = propertiesOf(content)?.[name]
      // `source` is a setting only with the value 'public'.
      if (setting === undefined || (name === 'source' && setting !== 'public')) continue
      const isUnchanged = live.some((version) => areEqual(propertiesOf(version)?.[name], setting))
      if (isUnchanged) continue
      // Instances are exempt: their stored code is only a stub that names the class, so it cannot
      // be searched for the assignment.
      if (parseStub(content.code.source) !== undefined || assignment.test(content.code.source))
        continue
      if (!hasProperty(decodeBoxed(data, 'the data', PLAIN_VALUE_BYTES), name, setting)) continue
      const message = `${name} is a setting of the object, and a caller's data cannot choose it; if callers may, write this.${name} = … in the handler`
      return { do: 'fail', failure: { code: 'VALUE_INVALID', message } }
    }
  }
  return undefined
}

/** Whether the data has a property with this name and value, at any depth. */
function hasProperty(data: unknown, name: string, value: unknown): boolean {
  if (!isPlainObject(data) && !Array.isArray(data)) return false
  return Object.entries(data).some(
    ([key, part]) => (key === name && areEqual(part, value)) || hasProperty(part, name, value)
  )
}

// Checks what an import brings under the keys of classes, and turns seeds into instances. A seed is
// a version that somebody has written by hand, with a value for some of the fields. Stored as it
// is, it would be a plain value that blocks its id.
//
// Every version in an export has an `owner` (the node that it is charged to), and a seed has none.
// So an exported object is never mistaken for a seed: one that had its key before the class was
// deployed comes back as it was.
import { withCurrentUpgrade } from '@halley/aso/construction'
import { decodedRow, encodedRow } from '@halley/class-model'
import {
  checked,
  type ExportedVersion,
  errorOf,
  HalleyError,
  invalidRequest
} from '@halley/local-client'
import {
  bareKey,
  besidesValue,
  CBOR_TAG,
  conformedState,
  decodeValue,
  type EncodedValue,
  type ExportedRow,
  encodeValue,
  encodeValueOf,
  isClassName,
  isOrdered,
  joinFields,
  type Key,
  MAJOR,
  NO_ATTACHMENTS,
  PLAIN_VALUE_BYTES,
  parseStub,
  type RecordDeclaration,
  ROWS_TABLE,
  readHead,
  SIMPLE,
  sha256,
  splitFields,
  stubOf,
  upgradedState,
  type Value,
  withinSize,
  withLazyValue
} from '@halley/model'
import {
  type ClassFields,
  classFieldsOf,
  firstTimers,
  type Invocation,
  OBJECTS_DEFAULTS,
  renamedFields,
  type Succeeded,
  TRIAL_PAYLOAD
} from '@halley/objects'
import type { Ownership } from './api.ts'
import type { Catalog } from './catalog.ts'
import { checkCreator } from './owners.ts'
import { type ClassRecord, targetOf } from './record.ts'
import type { SourceParts } from './sources.ts'

/** What to store for an entry of an import. */
export interface Admitted {
  readonly versions: readonly ExportedVersion[]
  /** The rows that the constructor has put. */
  readonly rows?: readonly ExportedRow[]
  /** For the leader that stores the entry. */
  readonly ownerProof?: string | undefined
}

/** The fields stay encoded, because a megabyte may decode to more than a small heap holds. */
type State = ReadonlyMap<string, EncodedValue>

export class Seeds {
  readonly #parts: SourceParts
  readonly #catalog: Catalog
  /** The lines of a batch share one read of the catalog. */
  #reading: Promise<unknown> | undefined

  constructor(parts: SourceParts, catalog: Catalog) {
    this.#parts = parts
    this.#catalog = catalog
  }

  /**
   * Checks an entry of an import, and returns what to store for it. It changes nothing.
   * @param key in the form of `orderedKey`, if the object is ordered
   * @param versions already checked to be well-formed
   * @throws HalleyError REQUEST_INVALID, VALUE_INVALID, CONFLICT, NOT_OWNER, and the failures of
   *   the constructor
   */
  async admit(
    key: Key,
    versions: readonly ExportedVersion[],
    ownership: Ownership
  ): Promise<Admitted> {
    const name = this.#catalog.nameOf(key)
    if (!isClassName(name)) return { versions }
    const isEmpty = versions.every(isPlaceholder)
    // The catalog is read afresh for an ordered entry that is hand-written, and for any on an open
    // network. An always-writable object is imported without a majority too, so it goes by this
    // node's copy of the catalog.
    if (isOrdered(key) && (this.#parts.open || (!isEmpty && versions.some(isHandWritten))))
      await this.#readCatalog()
    const record = this.#catalog.records.get(name)
    if (record === undefined || record.state === 'removed') return { versions }
    const isOfKind = record.ordered === isOrdered(key)
    if (isOfKind) checkCreator(this.#parts, `the class ${name}`, record, ownership)
    // An object in the other key space blocks no id, and is checked only if it claims to be an
    // instance.
    if (isEmpty || !(isOfKind || versions.some(({ code }) => parseStub(code)))) return { versions }
    const admitted: Admitted[] = []
    for (const version of versions) {
      check(name, record, key, version)
      const isSeed = isHandWritten(version) && version.code === undefined
      admitted.push(
        isSeed ? await this.#instanceOf(name, record, key, version) : { versions: [version] }
      )
    }
    return { ...admitted[0], versions: admitted.flatMap((one) => one.versions) }
  }

  #readCatalog(): Promise<unknown> {
    this.#reading ??= this.#catalog.readIfAny().finally(() => {
      this.#reading = undefined
    })
    return this.#reading
  }

  /**
   * Creates the instance as a first call would, without its sends, and then sets the fields of the
   * seed.
   */
  async #instanceOf(
    name: string,
    record: ClassRecord,
    key: Key,
    seed: ExportedVersion
  ): Promise<Admitted> {
    const { self, wall, evaluate, isPrivate, queries } = this.#parts
    const target = targetOf(record, bareKey(key))
    const code = await this.#parts.sources.get(target.hash)
    const now = wall()
    // A constructor may draw a secret, such as an invitation code, so nobody must be able to guess
    // its random numbers.
    const randomSeed = () => sha256(`${queries?.secret} ${key} ${now}`)
    const run = (given: Pick<Invocation, 'event'> & Partial<Invocation>) =>
      evaluate({
        ...(isPrivate && { isDeployed: true }),
        ...(record.ordered && { attachments: NO_ATTACHMENTS, withholdLocal: true }),
        ...{ key, source: code, hash: target.hash, caller: { id: self } },
        ...{ time: now, seed: randomSeed, ...given }
      })
    // The trial runs only the constructor, and replies with the class's fields. An outcome with a
    // `chain` is that of a handler that waits for the network.
    const source = withCurrentUpgrade(code)
    const trial = await run({
      ...{ event: 'upgrade', isTrial: true, source, hash: sha256(source) },
      ...{ payload: encodeValue(TRIAL_PAYLOAD), incoming: encodeValue({}) }
    })
    if (!trial.ok) throw errorOf(trial.failure)
    const fields = 'chain' in trial ? undefined : classFieldsOf(trial.reply)
    if ('chain' in trial || fields === undefined)
      throw invalidRequest(`the class ${name} does not tell its fields; deploy it again`)
    // An onPut may insist on a signed-in caller, which an operator is not. The state from the
    // constructor alone is used then.
    const put = await run({ event: 'put' })
    const created = put.ok && !('chain' in put) && put.decision !== 'refuse' ? put : trial
    const initial = splitFields(created.state) as State
    const given = stateOf(
      name,
      splitFields(encodeValueOf(seed, 'the value')) as State,
      initial,
      fields
    )

    // A get with an empty array runs no method. It fails if the state is too large for the class.
    const state = checked(() => withinSize(joinFields(given), 'the value', PLAIN_VALUE_BYTES))
    const loaded = await run({ event: 'get', state, payload: encodeValue([]) })
    if (!loaded.ok) throw errorOf(loaded.failure)

    const { handlers, timers, declaration } = created
    const value = declaration
      ? checked(() => withCrdtFields(declaration, state, record.ordered, now))
      : state
    const first = firstTimers({ source: stubOf(target), handlers }, timers, {
      key,
      now,
      options: OBJECTS_DEFAULTS
    })
    const rows = rowsOf(created)
    const others = { ...first, ...besidesValue(seed), code: stubOf(target), handlers }
    return {
      versions: [withLazyValue(value, 'the value', others)],
      ...(rows.length > 0 && { rows })
    }
  }
}

/**
 * The state with its crdt fields in their forms, and with the bookkeeping that an always-writable
 * instance needs to merge.
 */
function withCrdtFields(
  declaration: RecordDeclaration,
  state: Uint8Array,
  ordered: boolean,
  now: number
): EncodedValue {
  const plain = conformedState(declaration, state)
  return ordered ? plain : upgradedState(declaration, { state, writtenAt: now }, false, plain)
}

function isHandWritten({ owner }: ExportedVersion): boolean {
  return owner === undefined
}

/**
 * Whether the version is the placeholder with which `halley undo` replaces an instance before it
 * deletes it, so that onDelete does not run.
 */
function isPlaceholder(version: ExportedVersion): boolean {
  const isPlain = version.code === undefined && version.expiresAt !== undefined
  return isPlain && encodeValueOf(version, 'the value')[0] === SIMPLE.null
}

/**
 * @throws HalleyError unless the version is an instance that can work, a seed of one, or another
 *   object from an export
 */
function check(name: string, record: ClassRecord, key: Key, version: ExportedVersion): void {
  const stub = parseStub(version.code)
  // The instances of a class that is being removed may return in another kind.
  if (!isHandWritten(version) && (stub === undefined || record.state === 'removing')) return
  if (stub === undefined && record.isWorkflow)
    throw invalidRequest(
      `the key is that of a run of the workflow ${name}, and a run has to be started`
    )
  if (record.ordered !== isOrdered(key))
    throw invalidRequest(
      record.ordered
        ? `the instances of the class ${name} are ordered; add "ordered": true`
        : `the instances of the class ${name} are always-writable; leave out "ordered"`
    )
  if (formOf(encodeValueOf(version, 'the value')) !== 'an object')
    throw new HalleyError(
      'VALUE_INVALID',
      `the value of an instance of ${name} is an object with its fields`
    )
  if (stub !== undefined && !version.handlers?.includes('onGet'))
    throw invalidRequest('the "handlers" of an instance have to be as in an export')
  if (!isHandWritten(version)) return
  if (record.state === 'removing')
    throw new HalleyError('CONFLICT', `the class ${name} is being removed; deploy it again first`)
  const isKnown = record.versions.some(
    (one) => one.version === stub?.version && one.hash === stub.hash
  )
  if (version.code !== undefined && !isKnown)
    throw invalidRequest(
      `the code is no version of the class ${name}; leave out "code" and "handlers"`
    )
  if (bareKey(key) === `${name}/`)
    throw new HalleyError('KEY_INVALID', `the key has no id after "${name}/"`)
}

/**
 * The initial state with the given values. A private field may be given without its `#`.
 * @throws HalleyError VALUE_INVALID
 */
function stateOf(name: string, given: State, initial: State, fields: ClassFields): State {
  const known = [
    ...new Set([...fields.valued, ...fields.empty, ...fields.optional, ...initial.keys()])
  ]
  const renamed = new Map(renamedFields([...given.keys()], known))
  const entries = [...given].map(([written, value]): [string, EncodedValue] => {
    const field = renamed.get(written) ?? written
    // An unknown field may be misspelt, and it would hide a method of that name.
    if (!known.includes(field))
      throw new HalleyError(
        'VALUE_INVALID',
        `the class ${name} has no field ${JSON.stringify(written)}; its fields are ${known.join(', ') || 'none'}`
      )
    const form = formOf(initial.get(field))
    if (form !== undefined && formOf(value) !== form)
      throw new HalleyError('VALUE_INVALID', `the field ${field} of ${name} holds ${form}`)
    return [field, value]
  })
  const state = new Map([...initial, ...entries])
  const missing = fields.valued.find((field) => !state.has(field))
  if (fields.failure === undefined || missing === undefined) return state
  throw new HalleyError(
    'VALUE_INVALID',
    `the field ${missing} needs a value, because ${fields.failure}`
  )
}

/**
 * The kind of a value, in words. Undefined for null, which says nothing about the type. A seed's
 * field must be of the same kind as its initial value, or methods would throw, or add 1 to "5".
 */
function formOf(bytes: EncodedValue | undefined): string | undefined {
  const value = bytes === undefined ? null : withoutContent(bytes)
  if (value === null) return undefined
  if (typeof value !== 'object') return `a ${typeof value}`
  return FORMS.find(([type]) => value instanceof type)?.[1] ?? 'an object'
}

/** The value, or an empty one of its kind if it has parts. */
function withoutContent(bytes: EncodedValue): Value {
  const { major, argument } = readHead(bytes, 0)
  if (major === MAJOR.array) return []
  if (major === MAJOR.map) return {}
  if (major === MAJOR.tag && argument === CBOR_TAG.map) return new Map()
  if (major === MAJOR.tag && argument === CBOR_TAG.set) return new Set()
  return decodeValue(bytes)
}

const FORMS: readonly (readonly [abstract new (...args: never[]) => object, string])[] = [
  [Array, 'an array'],
  [Date, 'a Date, which is written {"$object": ["Date", "2026-01-31T12:00:00Z"]}'],
  [Map, 'a Map, which is written {"$object": ["Map", [[key, value], …]]}'],
  [Set, 'a Set, which is written {"$object": ["Set", [member, …]]}'],
  [Uint8Array, 'bytes, which are written {"$bytes": "aGk="} in base64']
]

function rowsOf({ attached = [] }: Succeeded): ExportedRow[] {
  return [...new Map(attached)].flatMap(([name, value]) =>
    name.startsWith(ROWS_TABLE) && value ? decodedRow(encodedRow([name, value])) : []
  )
}

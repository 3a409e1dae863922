// The results of watches, shared by all watchers that receive the same bytes. The JSON of a result,
// its hash, and its patch against an earlier result are each computed once.
//
// Sharing cannot show a watcher what it may not see. The node decides which bytes each watcher
// gets, and all that is shared here is a function of those bytes alone.

import { LruMap } from '@halley/basics'
import {
  DECODER,
  decodeResult,
  type EncodedValue,
  encodedToJson,
  outlineOf,
  PLAIN_VALUE_BYTES,
  type ResultDecoder,
  sha256,
  type Value,
  type WrittenJson
} from '@halley/model'
import type { Call, State } from '../call.ts'
import { JsonText } from '../json-text.ts'
import { differences } from './differences.ts'
import { takesTypes } from './json-forms.ts'

/** Comparing more values would hold the thread for over 50 ms. Such a result is sent whole. */
const COMPARED_VALUES = 20_000

/** How many results can be found by their content. An entry does not keep its result alive. */
const FINDABLE_RESULTS = 16_384

export class SharedResult extends JsonText {
  #hash: string | undefined
  /**
   * Cache of the patches, by the earlier result that each applies to. There may be several, because
   * slow watchers skip states.
   */
  #patches: WeakMap<SharedResult, JsonText | undefined> | undefined

  /** SHA-256 of the JSON. */
  get hash(): string {
    this.#hash ??= sha256(this.text)
    return this.#hash
  }

  /** Undefined if this result should be sent whole. */
  patchFrom(before: SharedResult): JsonText | undefined {
    this.#patches ??= new WeakMap()
    return this.#patches.getOrInsertComputed(before, () => patchBetween(before, this))
  }
}

function patchBetween(before: JsonText, after: JsonText): JsonText | undefined {
  if (Math.max(before.values, after.values) > COMPARED_VALUES) return undefined
  const patch = differences(JSON.parse(before.text), JSON.parse(after.text))
  // A patch with the empty path replaces the whole value.
  if (patch[0]?.path === '') return undefined
  const text = JSON.stringify(patch)
  return new JsonText({ text, values: outlineOf(text).values })
}

/** The results in one form of JSON (json-forms.ts). */
class Results {
  readonly #withTypes: boolean
  /** Watchers that have shared a get have the same array, which then need not be hashed again. */
  readonly #byArray = new WeakMap<EncodedValue, SharedResult | undefined>()
  readonly #byContent = new LruMap<string, WeakRef<SharedResult>>(FINDABLE_RESULTS)

  constructor(withTypes: boolean) {
    this.#withTypes = withTypes
  }

  readonly decode: ResultDecoder = (bytes, what) => {
    const result = this.#byArray.getOrInsertComputed(bytes, () => this.#resultOf(bytes))
    return result === undefined ? decodeResult(bytes, what) : (result as unknown as Value)
  }

  /** Undefined for bytes that only `decodeResult` can read or refuse. */
  #resultOf(bytes: EncodedValue): SharedResult | undefined {
    if (bytes.length > PLAIN_VALUE_BYTES) return undefined
    const content = sha256(bytes)
    const known = this.#byContent.get(content)?.deref()
    if (known !== undefined) return known
    const write = () => encodedToJson(bytes, this.#withTypes)
    const written = write()
    if (written === undefined) return undefined
    const result = new SharedResult(written, () => (write() as WrittenJson).text)
    this.#byContent.set(content, new WeakRef(result))
    return result
  }
}

const TYPED = new Results(true)
const PLAIN = new Results(false)

/** The option that makes a watch yield a SharedResult in place of each value. */
export function sharingResults(call: Call): object {
  return { [DECODER]: (takesTypes(call) ? TYPED : PLAIN).decode }
}

/**
 * Replaces the values of a watch's states with patches, if the client has asked for that with the
 * header `Halley-Patches`. The first state of each connection is whole, unless the client has it
 * already. So a client never has to catch up on missed patches.
 *
 * @param tags what a state's tag identifies. With `version`, a client that reconnects with the
 * current tag may still have another result of `onGet`, so no patch builds on that state
 */
export function withPatches(
  { headers }: Call,
  tags: 'value' | 'version',
  states: AsyncGenerator<State, void, void>
): AsyncGenerator<State, void, void> {
  return headers['halley-patches'] === 'true'
    ? patched(states, tags === 'value' ? undefined : headers['last-event-id'])
    : states
}

/** @param doubtful the tag of a state whose value the client may have in another form */
async function* patched(
  states: AsyncIterable<State>,
  doubtful: unknown
): AsyncGenerator<State, void, void> {
  let last: SharedResult | undefined
  for await (const state of states) {
    if (state.error !== undefined) {
      yield state
      continue
    }
    const { value, ...rest } = state.body as { readonly value?: unknown }
    const result = value instanceof SharedResult ? value : undefined
    const patch = last && result?.patchFrom(last)
    last = state.tag === doubtful ? undefined : result
    yield patch === undefined ? state : { tag: state.tag, body: { patch, ...rest } }
  }
}

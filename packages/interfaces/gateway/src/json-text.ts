// Lets the body of an answer hold a large value that is JSON text already (routes/json-forms.ts).
// The adapters write bodies with `stringify`, which copies that text into its place.
import { randomUUID } from 'node:crypto'
import type { WrittenJson } from '@halley/model'

/**
 * Stands in for a text while the body is serialized. It is random and no client ever sees it, so no
 * value can contain it.
 */
const PLACEHOLDER = randomUUID()

/** The texts of the body that is being written, in order. */
let texts: string[] | undefined

/**
 * At most this many characters of JSON text are kept in one iteration of the event loop. Further
 * texts are dropped, and written again when they are sent. A thousand large results may arrive
 * before the first is sent, and would otherwise all be on the heap.
 */
const KEPT_CHARACTERS = 16 * 1024 * 1024

/** The characters of all texts in this iteration of the event loop. */
let characters = 0

export class JsonText implements WrittenJson {
  readonly values: number
  readonly length: number
  readonly #text: string | (() => string)

  /** @param writeAgain gives the text, if there was no room to keep it */
  constructor({ text, values }: WrittenJson, writeAgain?: () => string) {
    if (characters === 0) setImmediate(() => (characters = 0))
    characters += text.length
    this.#text = writeAgain !== undefined && characters > KEPT_CHARACTERS ? writeAgain : text
    this.values = values
    this.length = text.length
  }

  get text(): string {
    return typeof this.#text === 'string' ? this.#text : this.#text()
  }

  /** Within `stringify`: the placeholder. For any other caller: the parsed value. */
  toJSON(): unknown {
    if (texts === undefined) return JSON.parse(this.text)
    texts.push(this.text)
    return PLACEHOLDER
  }
}

/** Gives the same as JSON.stringify, without parsing the texts. */
export function stringify(body: unknown): string {
  const found: string[] = []
  texts = found
  try {
    const outline = JSON.stringify(body)
    if (found.length === 0) return outline
    return outline
      .split(`"${PLACEHOLDER}"`)
      .reduce((whole, rest, at) => whole + found[at - 1] + rest)
  } finally {
    texts = undefined
  }
}

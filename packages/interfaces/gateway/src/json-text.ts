// Lets the body of an answer hold a large value that is JSON text already (routes/json-forms.ts). The adapters write bodies with `stringify`,
// which copies that text into its place.
import { randomUUID } from 'node:crypto'
import type { WrittenJson } from '@halley/model'

/** Stands in for a text while the body is serialized. It is random and no client ever sees it, so no value can contain it. */
const PLACEHOLDER = randomUUID()

/** The texts of the body that is being written, in order. */
let texts: string[] | undefined

export class JsonText implements WrittenJson {
  readonly text: string
  readonly values: number

  constructor({ text, values }: WrittenJson) {
    this.text = text
    this.values = values
  }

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
    return outline.split(`"${PLACEHOLDER}"`).reduce((whole, rest, at) => whole + found[at - 1] + rest)
  } finally {
    texts = undefined
  }
}

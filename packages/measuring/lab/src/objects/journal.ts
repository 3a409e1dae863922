// The journal of a run with measuring objects in a live network (network.ts), which cannot be
// measured again. Each observation is appended as a line of JSON as soon as it arrives.
//
//   observations/ID.open.jsonl   The run is in progress, or was cut off. The same command
//                                continues it.
//   observations/BEGAN.jsonl     The same file, renamed once the run's results are written.
//                                The lab never deletes it.
import {
  appendFileSync,
  closeSync,
  existsSync,
  openSync,
  readSync,
  renameSync,
  truncateSync
} from 'node:fs'
import { join } from 'node:path'
import { CONTENT_HEAP_BYTES, NEEDS_HEAP } from '@halley/clock/files'
import type { Observation } from './collector.ts'

export const OBSERVATIONS = 'observations'

/** How much is read at a time, unless a line is longer. */
const WINDOW_BYTES = 1024 * 1024

/** The first entry, written when all objects are stored. */
export interface Beginning {
  /** An ISO date. */
  readonly began: string
  /** The key of each object is this prefix, followed by the object's number. */
  readonly prefix: string
}

export type Entry =
  | Beginning
  | Observation
  /** Some node's log could not be read in full. */
  | { readonly lacksFailures: true }
  /** Written after the last collection, before the objects are deleted. */
  | { readonly endedMs: number }

export class Journal {
  readonly #folder: string
  readonly #path: string

  /** @param folder the result folder @param id the run's id */
  constructor(folder: string, id: string) {
    this.#folder = join(folder, OBSERVATIONS)
    this.#path = join(this.#folder, `${id}.open.jsonl`)
  }

  /**
   * The entries of a run that was cut off. A last line that a crash or a full disk has torn is
   * removed.
   */
  *recover(): Generator<Entry> {
    if (!existsSync(this.#path)) return
    // The journal grows for as long as the run lasts, so only a window of it is in memory.
    let window = Buffer.allocUnsafe(WINDOW_BYTES)
    const file = openSync(this.#path, 'r')
    let position = 0
    let number = 1
    const parse = (line: Buffer): Entry => {
      try {
        return JSON.parse(String(line))
      } catch (cause) {
        throw new Error(`line ${number} of ${this.#path} is damaged: correct or delete it`, {
          cause
        })
      }
    }
    try {
      for (let isFull = true; isFull;) {
        const bytes = window.subarray(0, readSync(file, window, { position }))
        let from = 0
        for (let to = bytes.indexOf('\n'); to >= 0; to = bytes.indexOf('\n', from)) {
          yield parse(bytes.subarray(from, to))
          from = to + 1
          number++
        }
        // The next read begins after the last complete line. If a full window had no line end, the
        // line is longer than the window, which is therefore doubled.
        isFull = bytes.length === window.length
        position += from
        if (!isFull || from > 0) continue
        if (2 * window.length > CONTENT_HEAP_BYTES)
          throw new Error(`line ${number} of ${this.#path} ${NEEDS_HEAP}`)
        window = Buffer.allocUnsafe(2 * window.length)
      }
    } finally {
      closeSync(file)
    }
    truncateSync(this.#path, position)
  }

  add(entry: Entry): void {
    appendFileSync(this.#path, `${JSON.stringify(entry)}\n`)
  }

  /** Makes the entries survive a power failure too. */
  sync(): void {
    appendFileSync(this.#path, '', { flush: true })
  }

  /** Gives the journal its final name, so that no later command continues the run. */
  close(): void {
    const [first] = this.recover()
    if (first !== undefined && 'began' in first)
      renameSync(this.#path, join(this.#folder, `${fileNameOf(first.began)}.jsonl`))
  }
}

/** An ISO date as a file name. Windows allows no colons in names. */
export function fileNameOf(date: string): string {
  return date.replace(/[^\w-]/g, '-')
}

// Cache of heap snapshots (images, see image.ts) that already hold an object's decoded state. Building a state of 10 KB from its bytes
// takes about 200 µs, restoring such an image 5 µs.
//
// A state gets an image when it is used for the second time; after the first use only a fingerprint is kept. So objects that run rarely use
// no room. Images are bounded by their bytes, fingerprints by their number. An image is used only if all bytes of the state are equal.
//
// Decoding a small state is faster than switching images. So a small state is only looked up if the previous invocation of the same code
// had the same state, which is always true of stateless objects.
import { crc32 } from 'node:zlib'
import type { HeapImage } from './image.ts'
import type { Pointer } from './interpreter.ts'
import type { Program } from './program.ts'

export interface KeptState {
  readonly program: Program
  /** The message that it was built from. */
  readonly message: Uint8Array
  readonly image: HeapImage
  /** Points to the state. */
  readonly self: Pointer
  /** Native steps that building it took. */
  readonly steps: number
  /** Its footprint (footprint.ts), if known. */
  readonly words: Int32Array | undefined
}

/** The maximum number of fingerprints of states seen once. Each takes about 50 bytes. */
const FINGERPRINTS = 8192

const NEW = { state: undefined, repeated: false }

export class States {
  readonly #max: number
  // Most recently used last.
  readonly #kept = new Map<string, KeptState>()
  readonly #seen = new Set<string>()
  #last: KeptState | undefined
  // The most recent small message of each program.
  readonly #small = new Map<Program, Uint8Array>()
  readonly #builtBytes: number
  #bytes = 0

  /**
   * @param max the cache's size in bytes
   * @param builtBytes shorter messages count as small
   */
  constructor(max: number, builtBytes: number) {
    this.#max = max
    this.#builtBytes = builtBytes
  }

  /** Bytes of all images that are kept. */
  get bytes(): number {
    return this.#bytes
  }

  /** The cached image of this program with this state, if any. `repeated` says whether the state was seen before. */
  find(program: Program, message: Uint8Array): { state: KeptState | undefined; repeated: boolean } {
    const last = this.#last
    if (last !== undefined && last.program === program && same(last.message, message)) {
      return { state: last, repeated: true }
    }
    if (message.length < this.#builtBytes && !this.#isSameAgain(program, message)) return NEW
    const print = fingerprint(program, message)
    const state = this.#kept.get(print)
    if (state !== undefined && same(state.message, message)) {
      this.#kept.delete(print)
      this.#kept.set(print, state)
      this.#last = state
      return { state, repeated: true }
    }
    const repeated = this.#seen.delete(print)
    this.#seen.add(print)
    if (this.#seen.size > FINGERPRINTS) this.#seen.delete(this.#seen.values().next().value!)
    return { state: undefined, repeated }
  }

  #isSameAgain(program: Program, message: Uint8Array): boolean {
    const before = this.#small.get(program)
    if (before !== undefined && same(before, message)) return true
    if (before?.length === message.length) before.set(message)
    else this.#small.set(program, message.slice())
    return false
  }

  keep(state: KeptState): void {
    const print = fingerprint(state.program, state.message)
    this.#drop(print)
    this.#kept.set(print, state)
    this.#bytes += bytesOf(state)
    for (const oldest of this.#kept.keys()) {
      if (this.#bytes <= this.#max) return
      this.#drop(oldest)
    }
  }

  /** Forgets all states of a program. */
  forget(program: Program): void {
    this.#small.delete(program)
    for (const [print, state] of this.#kept) if (state.program === program) this.#drop(print)
  }

  #drop(print: string): void {
    const state = this.#kept.get(print)
    if (state === undefined) return
    this.#kept.delete(print)
    this.#bytes -= bytesOf(state)
    if (this.#last === state) this.#last = undefined
  }
}

function bytesOf({ message, image, words }: KeptState): number {
  return message.length + image.bytes + (words?.byteLength ?? 0)
}

function fingerprint({ number }: Program, message: Uint8Array): string {
  return `${number} ${message.length} ${crc32(message)}`
}

function same(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && Buffer.compare(a, b) === 0
}

// Remembers that a node has never been a home beside another one. What it holds then, it has made
// alone, which must not spare it the probation of an open network
// (dht/membership/src/overlay/roles.ts).
import type { Storage } from '@halley/storage'
import { noteChange, readJsonNote, tryWrite } from './notes.ts'

const NOTE = 'newcomer'

export class NewcomerNote {
  readonly #storage: Storage
  #isSet: boolean

  /** @param isEmpty whether the node starts without copies and groups */
  constructor(storage: Storage, isEmpty: boolean) {
    this.#storage = storage
    this.#isSet = readJsonNote(storage, NOTE) === true
    if (isEmpty) this.#set(true)
  }

  get isSet(): boolean {
    return this.#isSet
  }

  /** The node is a home, and knows another. */
  clear(): void {
    this.#set(false)
  }

  // A disk that refuses the note refuses copies too, which is reported.
  #set(isSet: boolean): void {
    if (isSet !== this.#isSet)
      void tryWrite(this.#storage, [noteChange(NOTE, isSet ? 'true' : null)])
    this.#isSet = isSet
  }
}

// Remembers across restarts that a node is a newcomer: it has never been a home together with
// another node. A newcomer has to pass the probation of an open network
// (dht/membership/src/overlay/roles.ts). An empty disk is not enough to tell, because the node may
// have stored objects while it was alone.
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

  /** Called once the node is a home, and knows another. */
  clear(): void {
    this.#set(false)
  }

  // A refused write is ignored. Such a disk refuses copies too, and that is reported.
  #set(isSet: boolean): void {
    if (isSet !== this.#isSet)
      void tryWrite(this.#storage, [noteChange(NOTE, isSet ? 'true' : null)])
    this.#isSet = isSet
  }
}

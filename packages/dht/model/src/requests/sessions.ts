// Numbers the requests of a session (Raft dissertation, section 6.3), so that a group need not keep
// every answer for minutes (packages/ordered/order/src/objects/sessions.ts). The client and the
// nodes share this file.
//
// The id of a request carries its session, its number, and the session's low-water mark: the sender
// has finished with all numbers below the mark.
//
//   5e551015-SESSION-NUMBER-DISTANCE      32 random digits, and two numbers; all in hex. The mark
//                                         is NUMBER minus DISTANCE

const PREFIX = '5e551015-'
const SESSION_END = PREFIX.length + 32
const ID = /^5e551015-[0-9a-f]{32}-[0-9a-f]{1,12}-[0-9a-f]{1,12}$/

export interface Numbered {
  readonly session: string
  readonly number: number
  readonly mark: number
}

/** Undefined for an ordinary id. */
export function parseNumbered(id: string): Numbered | undefined {
  if (!ID.test(id)) return undefined
  const dash = id.indexOf('-', SESSION_END + 1)
  const number = hexIn(id, SESSION_END + 1, dash)
  return {
    session: id.slice(PREFIX.length, SESSION_END),
    number,
    mark: number - hexIn(id, dash + 1, id.length)
  }
}

/** The number in these lower-case hex digits, read without making a substring. */
function hexIn(text: string, start: number, end: number): number {
  let number = 0
  for (let at = start; at < end; at++) {
    const code = text.charCodeAt(at)
    number = 16 * number + code - (code < 0x61 ? 0x30 : 0x57)
  }
  return number
}

/** The sender's side of a session: makes the ids, and advances the mark. */
export class Numbering {
  readonly #prefix: string
  #next = 0
  #mark = 0
  /** The numbers above the mark that have finished. */
  readonly #finished = new Set<number>()

  /** @param session 32 hex digits that nobody else can guess */
  constructor(session: string) {
    this.#prefix = `${PREFIX}${session}-`
  }

  /**
   * `finish` has to be called with the number once the sender waits for no attempt, and will make
   * no further one.
   */
  begin(): { readonly id: string; readonly number: number } {
    const number = this.#next++
    return {
      id: `${this.#prefix}${number.toString(16)}-${(number - this.#mark).toString(16)}`,
      number
    }
  }

  finish(number: number): void {
    if (number > this.#mark) this.#finished.add(number)
    if (number !== this.#mark) return
    do this.#mark++
    while (this.#finished.size > 0 && this.#finished.delete(this.#mark))
  }
}

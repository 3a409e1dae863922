// Packs the input or output of a handler into one buffer, a frame, to pass it between the caller's
// thread and a worker. A frame consists of messages, each an encoded array (../values/format.ts):
//
//   request     [state, node's id, node's address]
//                   the object: often the same in the next invocation
//               [local, first argument, second argument, pure, caller's index, is local withheld?,
//                key]
//                   the event
//               [caller's coordinates, node's coordinates, seed]
//                   read only if the handler asks for them
//   reply       [state]   empty if unchanged
//               [local, reply, actions, data of comet.answer]
//               [copy…]   the data that these refer to (journal.ts); empty if there is none
//   suspension  [call…]
//               [copy…]
//   resumption  [ids]
//               [result…]
import { TAG, VERSION } from '../values/format.ts'
import { bodyStart } from '../values/outline.ts'

export const NO_BYTES = new Uint8Array()

/** Each message but the last is prefixed with its length. */
export function joinMessages(
  first: Uint8Array,
  second: Uint8Array,
  third?: Uint8Array
): Uint8Array<ArrayBuffer> {
  const secondAt = 4 + first.length + (third === undefined ? 0 : 4)
  const joined = new Uint8Array(secondAt + second.length + (third?.length ?? 0))
  writeLength(joined, 0, first.length)
  joined.set(first, 4)
  joined.set(second, secondAt)
  if (third === undefined) return joined
  writeLength(joined, secondAt - 4, second.length)
  joined.set(third, secondAt + second.length)
  return joined
}

/** `first` is the frame's first message, and `second` all that follows it. */
export function splitMessages(frame: Uint8Array): { first: Uint8Array; second: Uint8Array } {
  return { first: messageAt(frame, 0), second: frame.subarray(endOfMessage(frame, 0)) }
}

/** The message whose length prefix is at the offset `at`. */
export function messageAt(frame: Uint8Array, at: number): Uint8Array {
  return frame.subarray(at + 4, endOfMessage(frame, at))
}

/** The end of the message whose length prefix (32 bits, little endian) is at the offset `at`. */
export function endOfMessage(frame: Uint8Array, at: number): number {
  return (
    at +
    4 +
    frame[at]! +
    frame[at + 1]! * 0x100 +
    frame[at + 2]! * 0x10000 +
    frame[at + 3]! * 0x1000000
  )
}

/** The message `[undefined]`, which leaves the place of the state empty. */
export const NO_STATE = Uint8Array.of(VERSION, 0, TAG.array, 1, TAG.undefined)

const STATELESS_BYTES = NO_STATE.length

/**
 * Puts a state into the frame of a request whose state is undefined.
 *
 * @param state the message `[state]`, or the first message of another request of the same object:
 *   `[state, node's id, node's address]`
 */
export function withState(frame: Uint8Array, state: Uint8Array): Uint8Array {
  // The offset of the array's length, which follows its tag.
  const lengthAt = bodyStart(state) + 1
  // A message with more than one item has the node's id and address too, and so replaces the
  // frame's first message as a whole.
  if (state[lengthAt] !== 1) return joinMessages(state, frame.subarray(endOfMessage(frame, 0)))
  // `[state]` replaces the first bytes of `[undefined, node's id, node's address]`, and then gets
  // that array's length, which is the last but one of the replaced bytes. Each 4 skips a length
  // prefix.
  const joined = new Uint8Array(frame.length - STATELESS_BYTES + state.length)
  writeLength(joined, 0, endOfMessage(frame, 0) - 4 - STATELESS_BYTES + state.length)
  joined.set(state, 4)
  joined[4 + lengthAt] = frame[4 + STATELESS_BYTES - 2]!
  joined.set(frame.subarray(4 + STATELESS_BYTES), 4 + state.length)
  return joined
}

function writeLength(frame: Uint8Array, at: number, length: number): void {
  frame[at] = length
  frame[at + 1] = length >>> 8
  frame[at + 2] = length >>> 16
  frame[at + 3] = length >>> 24
}

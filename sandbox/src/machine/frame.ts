// Packs the input or output of a handler into one buffer, a frame, to pass it between the caller's thread and a worker. A frame consists of
// messages, each an encoded array (../values/format.ts):
//
//   request     [state, node's id, node's address]   the object: often the same in the next invocation
//               [local, first argument, second argument, pure, caller's index, is local withheld?, key]   the event
//               [caller's coordinates, node's coordinates, seed]   read only if the handler asks for them
//   reply       [state]   empty if unchanged
//               [local, reply, actions, data of comet.answer]
//               [copy…]   the data that these refer to (journal.ts); empty if there is none
//   suspension  [call…]
//               [copy…]
//   resumption  [ids]
//               [result…]
import { allocate } from '../values/sink.ts'

/** The first message is prefixed with its length. */
export function joinMessages(first: Uint8Array, second: Uint8Array): Uint8Array<ArrayBuffer> {
  const joined = allocate(4 + first.length + second.length)
  const { length } = first
  joined[0] = length
  joined[1] = length >>> 8
  joined[2] = length >>> 16
  joined[3] = length >>> 24
  joined.set(first, 4)
  joined.set(second, 4 + length)
  return joined
}

export function splitMessages(frame: Uint8Array): { first: Uint8Array; second: Uint8Array } {
  const length = frame[0]! + frame[1]! * 0x100 + frame[2]! * 0x10000 + frame[3]! * 0x1000000
  return { first: frame.subarray(4, 4 + length), second: frame.subarray(4 + length) }
}

// The format in which values enter and leave the interpreter. It is QuickJS's own serialisation,
// which it reads and writes natively, without running any of the object's code and without spending
// bytecode instructions.
//
//   message  := VERSION count:leb (text of each property name)*  value
//   value    := tag …        names are referred to by (index + 1) << 1,
//                            integer names by (number << 1) | 1
//   text     := (length << 1 | wide):leb  then one byte (Latin-1) or two bytes (UTF-16) a unit
//   date     := TAG.date number
//
// QuickJS cannot serialise a Map or a Set, so two tags are our own (../machine/collections.ts).
// Apart from its tag, each is written like an array, in which a Map's keys and values alternate.
//
// The format belongs to the pinned build of the interpreter (../wasm/layout.ts). It never leaves
// the process.

export const VERSION = 5

export const TAG = {
  null: 1,
  undefined: 2,
  false: 3,
  true: 4,
  integer: 5,
  float: 6,
  text: 7,
  object: 8,
  array: 9,
  bigint: 10,
  typedArray: 14,
  buffer: 15,
  date: 17,
  reference: 19,
  map: 64,
  set: 65
} as const

/** The kind of typed array that a Uint8Array is. */
export const UINT8_ARRAY = 2

/** The maximal length of a buffer that cannot be resized. */
export const FIXED_LENGTH = 0xffffffff

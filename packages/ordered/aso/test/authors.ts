// The types of the package that an author's file uses. types.test.ts compiles against this file,
// which needs no types of Node.js.
export type * from '../src/comet.ts'
export type * from '../src/object.ts'

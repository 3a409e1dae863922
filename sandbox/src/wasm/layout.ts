// What is known about the one interpreter binary that this sandbox
// runs: @jitl/quickjs-wasmfile-release-sync 0.32.0.
//
// Its import and export names are minified, so their meaning belongs to exactly this build.
// `sha256` pins it. To move to another build:
//
//   1. Read the names of imports and exports from the package's emscripten-module.mjs, and the
//      number of opcodes, the index of `realloc` and `stackTextAt` from the binary.
//   2. Run the tests of sandbox/test/wasm, which report what has changed shape. The numbers of
//      counters will differ: review, then update them.
//   3. The longest path without a counter must stay short. The counts of known programs change only
//      if QuickJS emits different bytecode: read its change log before you accept that.
//   4. Run the tests of sandbox/test, including the attacks and the faithfulness suite, and
//      `npm run bench -- handlers`.

/** Exported functions of the binary that the machine calls, by meaning. */
const EXPORTS = {
  start: 'u',
  malloc: 'v',
  free: 'M',
  freeValue: 'P',
  duplicate: 'T',
  newRuntime: 'K',
  newContext: 'N',
  setMaxStackSize: 'D',
  newArrayBuffer: 'X',
  newFloat64: 'Y',
  newFunction: 'Da',
  getIndex: 'ia',
  undefinedValue: 'E',
  nullValue: 'F',
  falseValue: 'G',
  trueValue: 'H',
  evaluate: 'pa',
  call: 'ma',
  resolveException: 'na',
  isJobPending: 'fa',
  runJobs: 'ga',
  promiseState: 'wa',
  promiseResult: 'xa',
  encode: 'Ja',
  getArrayBuffer: 'aa',
  getArrayBufferLength: 'ba',
  decode: 'Ka'
}

/** Imported functions, by meaning. All others must never be called in a sandbox. */
const IMPORTS = {
  callHost: 's',
  freeHostReference: 't',
  now: 'p',
  localTime: 'm',
  timeZone: 'n',
  growHeap: 'k',
  abort: 'q',
  assertionFailed: 'b',
  environmentSizes: 'f',
  environment: 'e'
}

export type ExportName = keyof typeof EXPORTS
export type ImportName = keyof typeof IMPORTS

export const LAYOUT = {
  sha256: '105c3bed22d457e43e3d1c3c1c6959fda62a8fe06f0fc8a985303c3a2be72232',
  /** Bytecode opcodes, which is the number of targets of the dispatch site. */
  opcodes: 243,
  /** The index of `realloc`, which is not exported. */
  realloc: 775,
  /**
   * The offset of the call that makes a string of an error's stack: the last `JS_NewString` in the
   * function that prints "    at %s".
   */
  stackTextAt: 130_822,
  /** The module name of all imports, and the field of the memory. */
  importModule: 'a',
  memory: 'a',
  imports: IMPORTS,
  exports: EXPORTS
}

export type Layout = Readonly<typeof LAYOUT>

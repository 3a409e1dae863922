// Errors for an interpreter binary that the sandbox refuses. Metering depends on the exact binary,
// so an unknown one must never run: a dependency update has to fail loudly here, not silently
// disable the meter.

/** docs/reference/errors.md is generated from this table. */
export const REWRITE_ERRORS = {
  MALFORMED: {
    means: 'the interpreter’s binary is not WebAssembly that the sandbox can read',
    advice: 'Install the locked versions of the dependencies: `npm ci`.'
  },
  UNRECOGNISED: {
    means: 'the interpreter’s binary is not the one that the sandbox knows how to meter',
    advice: 'Install the locked versions of the dependencies: `npm ci`.'
  },
  MISCOUNTS: {
    means: 'the interpreter does not count instructions as it must',
    advice: 'Install the locked versions of the dependencies: `npm ci`.'
  }
} as const

export type RewriteErrorCode = keyof typeof REWRITE_ERRORS

export class RewriteError extends Error {
  /** Why the WebAssembly module could not be rewritten. */
  readonly code: RewriteErrorCode

  constructor(code: RewriteErrorCode, message: string) {
    super(message)
    this.name = 'RewriteError'
    this.code = code
  }
}

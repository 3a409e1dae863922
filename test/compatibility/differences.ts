// The tests of the last release that today's code is expected to fail. Three kinds of reason are good: the test asserts a result that was
// wrong, it asserts what broke programs of an earlier release, or it depends on something that no release has promised, such as a private module.

export interface Difference {
  readonly file: string
  /** A part of the test's name. Without it, the whole file is left out, because it cannot be loaded. */
  readonly test?: string
  readonly reason: string
}

export const DIFFERENCES: readonly Difference[] = []

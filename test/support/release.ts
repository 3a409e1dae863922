// A test whose name ends with "[release]" runs only before a release (runner/tiers.ts), and when
// its file is run by name. That is for further seeds, sizes and variants of something that a
// cheaper test checks with each change. A test or a suite can have the tag, but a subtest of
// `t.test` cannot, because its parent would not run.

/** The name with the tag, if the condition holds. */
export function forReleaseIf(condition: boolean, name: string): string {
  return condition ? `${name} [release]` : name
}

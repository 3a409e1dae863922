// The few test files that get a second try, alone, when they fail beside the others. Every other failure fails the run.
//
// A file belongs here only if it cannot help depending on the speed of the machine. A test of durability, a property test or a simulation
// never does: a fault that shows once in many runs is what those look for. test/limits/second-try.test.ts enforces that.

/** Each file with its reason. */
export const SECOND_TRY: Readonly<Record<string, string>> = {
  'examples/test/readmes.test.ts': 'its scripts wait for lifetimes, leases and rates by the real clock',
  'examples/test/pages.test.ts': 'it drives Chromium',
  'packages/client/test/browser.test.ts': 'it drives Chromium',
  'packages/console/test/console.test.ts': 'it drives Chromium'
}

// Puts a test file into a suite of its own. Its top-level hooks then apply only to its own tests,
// and `after` runs when those end.
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import { before, describe, recordFile } from './declarations.ts'

const DECLARATIONS = import.meta.resolve('./declarations.ts')

registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier === 'node:test' ? DECLARATIONS : specifier, context)
})

/**
 * Imports the file, and returns a function that declares its suite. If the import has failed, the
 * suite fails.
 * @param prepare runs before the hooks and the tests of the file
 */
export async function loadAsSuite(file: string, prepare: () => void): Promise<() => void> {
  const declareTests = await recordFile(() => import(pathToFileURL(file).href))
  // Every selection by name includes the names that end with `.ts` (job.ts). Without the colon, the
  // suite's name would match, which would select all its tests.
  return () =>
    describe(`${file}:`, () => {
      // A suite in which nothing is selected does not run. Its hooks have to, because they close
      // what the import has opened.
      describe(`loaded ${file}`)
      before(prepare)
      declareTests()
    })
}

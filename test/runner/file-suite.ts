// Imports a test file inside a suite of its own. Its top-level hooks then apply only to its own tests, and `after` runs when those end.
import { before, describe } from 'node:test'
import { pathToFileURL } from 'node:url'

/** The source that Node reports for the suites of this module. */
export const FILE_SUITE = import.meta.filename

/**
 * Resolves when the import has ended. If the import fails, the suite fails.
 * @param prepare runs before the hooks and the tests of the file
 */
export function importAsSuite(file: string, prepare?: () => void): Promise<void> {
  const imported = Promise.withResolvers<void>()
  // Every selection by name includes the names that end with `.ts` (job.ts). The colon keeps that from selecting all tests of the suite.
  describe(`${file}:`, async () => {
    // Node drops a suite that has nothing selected in it, with its hooks, and decides that before the import has ended.
    describe(`loaded ${file}`)
    if (prepare) before(prepare)
    await import(pathToFileURL(file).href).finally(imported.resolve)
  })
  return imported.promise
}

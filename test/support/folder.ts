// Temporary folders for tests.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'

/**
 * An empty folder that is removed after the test, once its other `after` hooks have stopped
 * whatever uses the folder.
 */
export function temporaryFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'halley-test-'))
  // Hooks run in the order in which they were added, so one that a hook adds runs last.
  t.after(() => t.after(() => rmSync(folder, { recursive: true, force: true })))
  return folder
}

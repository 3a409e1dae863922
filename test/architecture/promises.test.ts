// Helpers of Halley's own packages stay out of the public interface.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { assertNone, readSources } from './packages.ts'
import { checkInternalImports, checkNewExports } from './promises.ts'
import { documents, read, readAllSources } from './repository.ts'

const LIBRARY = 'packages/interfaces/library/src'

describe('the library', () => {
  const sources = readAllSources()

  it('gives its helpers to the other packages through the internal entry', () =>
    assertNone(checkInternalImports(sources)))

  it('has gained no public export that the manual does not name', () => {
    const reports = globSync('test/interfaces/released/*.txt', { cwd: join(import.meta.dirname, '../..') })
    const pages = documents().filter(
      (path) => path.startsWith('docs/') && !path.startsWith('docs/internals/')
    )
    assertNone(checkNewExports(sources, reports.map(read).join('\n'), pages.map(read).join('\n')))
  })
})

describe('the rule on promises', () => {
  it('finds a helper that is imported from the public entry', () => {
    const sources = readSources({
      [`${LIBRARY}/internal.ts`]: "export { helper } from './helper.ts'",
      'packages/tools/cli/src/a.ts': [
        "import { createNode, helper } from 'halley'",
        "const { helper } = await import('halley')",
        "const { createNode } = await import('halley')",
        "import { helper } from 'halley/internal'"
      ].join('\n')
    })
    assert.deepEqual(
      checkInternalImports(sources).map(({ line }) => line),
      [1, 2]
    )
  })

  it('finds a new value that is neither released nor in the manual', () => {
    const sources = readSources({
      [`${LIBRARY}/index.ts`]: [
        "export type { Shape, Other } from './a.ts'",
        "export { described, old, type Options } from './a.ts'",
        "export { old as helper } from './a.ts'"
      ].join('\n')
    })
    const complaints = checkNewExports(sources, 'halley old(): void', 'Call `described()`.')
    assert.deepEqual(
      complaints.map(({ line }) => line),
      [3]
    )
  })
})

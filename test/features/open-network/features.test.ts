// Runs the tests of features a second time, with `open: true` for each test network. The files stay
// as they are: a module hook gives them replacements.ts. If a new test fails only here, and the
// manual says that it would, name it in features.ts. Tests with the tag '[release]' keep it, and
// those outside a sample get it, so this file runs in the release tier too.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { test } from '../../runner/declarations.ts'
import { loadAsSuite } from '../../runner/file-suite.ts'
import { FEATURES } from './features.ts'
import { state } from './replacements.ts'

const REPLACED = [import.meta.resolve('node:test'), import.meta.resolve('@halley/testing')]
const replacements = import.meta.resolve('./replacements.ts')

const hooks = registerHooks({
  resolve(specifier, context, next) {
    const found = next(specifier, context)
    return REPLACED.includes(found.url) ? next(replacements, context) : found
  }
})

const suites: (() => void)[] = []
for (const feature of FEATURES)
  for (const file of globSync(feature.files).sort()) {
    const enter = () => {
      state.feature = feature
    }
    enter()
    suites.push(await loadAsSuite(file, enter))
  }
// Other files may share this process, and need the real modules.
hooks.deregister()

test('each sample and exception names a test of features.ts', () => {
  const parts = FEATURES.flatMap(({ sample = [], except = {} }) => [
    ...sample,
    ...Object.keys(except)
  ])
  assert.deepEqual(state.matched, new Set(parts))
})
for (const declareSuite of suites) declareSuite()

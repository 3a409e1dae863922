// Dropping a history uses internals of Yjs, so its tests also run with the oldest version that the
// package allows.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

/** Makes the child process load the package `yjs-oldest` wherever `yjs` is imported. */
const HOOK = `import { registerHooks } from 'node:module'
  registerHooks({ resolve: (name, context, next) => next(name === 'yjs' ? 'yjs-oldest' : name, context) })`

test('the oldest Yjs drops histories', () => {
  const manifest = JSON.parse(
    readFileSync(new URL('../../../../../package.json', import.meta.url), 'utf8')
  )
  assert.equal(
    manifest.devDependencies['yjs-oldest'],
    manifest.peerDependencies.yjs.replace('^', 'npm:yjs@')
  )
  const file = join(import.meta.dirname, 'yjs-overwritten.test.ts')
  const words = [
    '--import',
    `data:text/javascript,${encodeURIComponent(HOOK)}`,
    '--test-reporter=tap',
    file
  ]
  assert.match(
    execFileSync(process.execPath, words, { env: {}, encoding: 'utf8' }),
    /^# pass [1-9]/m
  )
})

// Tests which modules are loaded when a program imports the library.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'

test('importing the library loads nothing of libp2p, which only a real node needs', async () => {
  const program = `process.getBuiltinModule('node:module').registerHooks({
      load: (url, context, next) => (console.log(url), next(url, context))
    })
    await import(process.argv[1])`
  const library = new URL('../src/index.ts', import.meta.url).href
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '--eval',
    program,
    library
  ])
  assert.match(stdout, /node_modules\/cborg\//)
  assert.deepEqual(stdout.match(/node_modules\/.*(?:libp2p|multiformats).*/g), null)
})

// The helpers must fail when what they wait for does not happen, or the tests that use them would
// assert nothing.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { temporaryFolder } from './folder.ts'
import { Program } from './program.ts'
import { eventually, until } from './wait.ts'

test('until returns what the condition found, and fails at its limit', async () => {
  let polls = 0
  assert.equal(await until(() => ++polls === 3 && 'found'), 'found')
  await assert.rejects(
    until(async () => false, 'rain', 20),
    /waited 0.02 s for: rain/
  )
})

test('eventually retries, and names the last failure at its limit', async () => {
  let attempts = 0
  await eventually(async () => assert.equal(++attempts, 3))
  await assert.rejects(
    eventually(() => Promise.reject(new Error('no rain')), 20),
    /no rain/
  )
})

test('waiting for output fails if the program ends, stays silent or does not exist', async (t) => {
  const brief = new Program(process.execPath, ['-e', 'console.log("up now"); process.exitCode = 3'])
  assert.equal(await brief.says('up'), 'up now')
  await assert.rejects(brief.says('down'), /ended with 3, without a line with "down"\nup now/)
  await assert.rejects(brief.succeeds(), /ended with 3/)
  const silent = new Program(process.execPath, ['-e', 'process.stdin.resume()'], { limitMs: 20 })
  t.after(() => silent.stop())
  await assert.rejects(silent.says('up'), /did not print/)
  const missing = new Program('./no-such-program', [])
  await assert.rejects(missing.says('up'), /ENOENT/)
  await missing.stop()
})

test('a temporary folder outlasts the hooks that stop its users, and is then removed', async (t) => {
  let [folder, wasThere] = ['', false]
  await t.test('a user', (user) => {
    folder = temporaryFolder(user)
    user.after(() => {
      wasThere = existsSync(folder)
    })
  })
  assert.deepEqual([wasThere, existsSync(folder)], [true, false])
})

// Tests `halley dev`: typed commands, and saves of the file.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { run } from '../src/run.ts'
import type { Captured } from './captured.ts'

const COUNTER = `export default {
  count: 0,
  onUpdate({ add }) {
    if (typeof add !== 'number') return null
    this.count += add
  },
  onGet() { return this.count },
  onMerge(siblings) { this.count = siblings.reduce((sum, { state }) => sum + state.count, 0) }
}`

async function fileOf(t: TestContext, code: string): Promise<string> {
  const file = join(temporaryFolder(t), 'counter.aso.js')
  await writeFile(file, code)
  return file
}

/** Runs a script of commands. */
async function scripted(
  t: TestContext,
  code: string,
  ...lines: readonly string[]
): Promise<Captured> {
  const [out, err]: [string[], string[]] = [[], []]
  const status = await run(['dev', await fileOf(t, code)], {
    input: Readable.from(lines.map((line) => `${line}\n`)),
    out: (text) => out.push(text),
    err: (text) => err.push(text),
    colour: false
  })
  return { code: status, out: out.join('\n'), err: err.join('\n') }
}

test('a script gets the answers alone on standard output', async (t) => {
  const { code, out } = await scripted(
    t,
    COUNTER,
    'put {add: 2}',
    '',
    'put {"add": 3}',
    'get',
    'exit',
    'get'
  )
  assert.deepEqual([code, out], [0, '{"count":2}\n{"count":5}\n5'])
})

test('rows lists the first rows of an ordered object, and says why another has none', async (t) => {
  const code = `export default { onUpdate(keys) { for (const key of keys) comet.rows.put(key, { key }) } }`
  const out: string[] = []
  await run(['dev', await fileOf(t, code), '--ordered'], {
    input: Readable.from(['put ["b/2", "a", "b/1"]\n', 'rows b/\n', 'n3 rows c\n']),
    out: (text) => out.push(text),
    err: () => {},
    colour: false
  })
  assert.deepEqual(out.slice(1), [
    '"b/1"  {"key":"b/1"}\n"b/2"  {"key":"b/2"}\n2 of 3 rows',
    '0 of 3 rows'
  ])
  assert.match((await scripted(t, COUNTER, 'rows')).err, /start with --ordered/)
})

test('an ordered object gets no note about merges, since it never merges', async (t) => {
  const code = 'export default { n: 0, onMerge() { this.n = Math.random() } }'
  const notesWith = async (...flags: string[]) => {
    const err: string[] = []
    const terminal = { input: Readable.from([]), out() {}, colour: false }
    await run(['dev', await fileOf(t, code), ...flags], {
      ...terminal,
      err: (text) => err.push(text)
    })
    return err.filter((line) => line.startsWith('note:'))
  }
  assert.equal((await notesWith()).length, 1)
  assert.deepEqual(await notesWith('--ordered'), [])
})

test('each warning is printed once, also one that only a node finds', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {})
  const code = 'export default { n: 0, onGet() { this.n++; globalThis.last = 1 } }'
  const { err } = await scripted(t, code)
  assert.equal(err.match(/^note: .*changes globalThis/gm)?.length, 1)
  assert.equal(err.match(/^note: /gm)?.length, 2)
  assert.equal(warn.mock.callCount(), 0)
})

test('as chooses the user and the claims', async (t) => {
  const who = 'export default { onGet: ({ user = null, claims = null }) => [user, claims] }'
  const { out } = await scripted(
    t,
    who,
    'as ann {role: "admin"}',
    'n3 get',
    'as bo',
    'get',
    'as',
    'get'
  )
  assert.equal(out, '["ann",{"role":"admin"}]\n["bo",null]\n[null,null]')
})

test('dev and try take --user and --claims', async (t) => {
  const file = await fileOf(
    t,
    'export default { onGet: ({ user, claims }) => user + " is " + claims.role }'
  )
  for (const command of ['dev', 'try']) {
    const out: string[] = []
    await run([command, file, '--user', 'ann', '--claims', '{"role": "admin"}'], {
      input: Readable.from(['get\n']),
      out: (text) => out.push(text),
      err: () => {},
      colour: false
    })
    assert.match(out.join(), /ann is admin/)
  }
})

test('values are read as people type them', async (t) => {
  const typed = {
    '5': 5,
    '"5"': '5',
    "'it is'": 'it is',
    'hello there': 'hello there',
    '2026-01-01': '2026-01-01',
    'one\u2028line': 'one\u2028line',
    '{a: [1, "x, b: 2"], }': { a: [1, 'x, b: 2'] },
    '{"$bytes": "aGk="}': { $bytes: 'aGk=' },
    null: null,
    true: true
  }
  const echo = 'export default { onGet({ payload }) { return [payload] } }'
  const { out } = await scripted(t, echo, ...Object.keys(typed).map((text) => `get ${text}`))
  assert.deepEqual(
    out.split('\n').map((line) => JSON.parse(line)[0]),
    Object.values(typed)
  )
})

test('what fails says why, names the line of the code, and fails the script', async (t) => {
  const faulty = 'export default {\n  onGet() { return this.x.y },\n  onUpdate() { return null }\n}'
  const { code, out, err } = await scripted(
    t,
    faulty,
    'get',
    'put 5',
    'put {a: }',
    'put',
    'fly',
    'advance 5'
  )
  assert.deepEqual([code, out], [1, ''])
  assert.match(err, /counter\.aso\.js:2:26: onGet threw TypeError: .*\(HANDLER_THREW\)/)
  assert.match(
    err,
    /\(REFUSED\)\n.*the value is not JSON.*\n.*put needs a value.*\n.*no command "fly".*\n.*write 5s or 5m/
  )
  assert.match(err, /6 commands failed \(COMMANDS_FAILED\)$/)
})

test('a split network takes writes on both sides, and merges them when it heals', async (t) => {
  const lines = [
    'split',
    'put {add: 1}',
    'SIDE put {add: 2}',
    'heal',
    'advance 2m',
    'get',
    'replicas'
  ]
  const split = await scripted(t, COUNTER, 'split')
  const [, other = ''] = /cannot reach (n\d)/.exec(split.err) ?? []
  const { code, out, err } = await scripted(
    t,
    COUNTER,
    ...lines.map((line) => line.replace('SIDE', other))
  )
  assert.equal(code, 0, err)
  assert.match(out, /^\{"count":1\}\n\{"count":2\}\n3\n(?: {2}n\d {2}\S+ {2}\{"count":3\}\n?){3}$/)
})

test('timers run as time passes, and their log is printed', async (t) => {
  const code = `export default {
    n: 0,
    onPut() { comet.setTimer('tick', { every: 3_600_000 }) },
    onTimer() { comet.log('tick', ++this.n, new Date().getFullYear()) }
  }`
  const { out, err } = await scripted(t, code, 'watch', 'advance 125m', 'log')
  assert.match(err, /timer {2}tick 1 20\d\d\n\{"n":1\}\n.*timer {2}tick 2 20\d\d\n\{"n":2\}\n/)
  assert.match(out, /^\{"n":0\}\n.*tick 1.*\n.*tick 2.*$/)
})

test('an object without an onUpdate takes no value, and any node may delete it', async (t) => {
  const { out, err } = await scripted(
    t,
    'export default { n: 1 }',
    'put plain',
    'get',
    'n1 delete',
    'get'
  )
  assert.equal(out, '{"n":1}')
  assert.match(err, /has no onUpdate.*\(REFUSED\)\n.*there is no object/)
})

test('the object outlives its coordinator, and starts afresh with reset', async (t) => {
  const lines = ['put {add: 4}', 'crash', 'get', 'heal', 'n0 get', 'delete', 'get', 'reset', 'get']
  const { out, err } = await scripted(t, COUNTER, ...lines)
  assert.equal(out, '{"count":4}\n4\n4\n0')
  assert.match(err, /n\d is down\n/)
  assert.match(err, /there is no object.*\(NOT_FOUND\)\nhalley: 1 command failed/)
})

test('a save gives the object its new code and leaves its state; a faulty one changes nothing', async (t) => {
  const file = await fileOf(t, COUNTER)
  const input = new PassThrough()
  const said: string[] = []
  let look = (): void => {}
  const say = (text: string): void => {
    said.push(text)
    look()
  }
  const says = (text: string): Promise<string> =>
    new Promise((resolve) => {
      look = () => {
        const at = said.findIndex((one) => one.includes(text))
        if (at < 0) return
        resolve(said.splice(0, at + 1).at(-1) as string)
      }
      look()
    })
  const ended = run(['dev', file], { input, out: say, err: say, colour: false })
  t.after(() => input.end())
  input.write('put {add: 7}\n')
  await says('{"count":7}')
  await writeFile(file, COUNTER.replace('return this.count', 'return { total: this.count }'))
  await says('the saved code runs')
  input.write('get\nput {add: 1}\n')
  await says('{"total":7}')
  await says('{"count":8}')
  await writeFile(file, COUNTER.replace('onGet() {', 'onGet() {{'))
  assert.match(
    await says('counter.aso.js:'),
    /counter\.aso\.js:\d+:\d+: the code is invalid: [^:]*: [^0-9]*$/
  )
  await says('the code before it runs on')
  input.end('get\n')
  await says('{"total":8}')
  assert.equal(await ended, 0)
})

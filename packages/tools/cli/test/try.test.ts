// Tests `halley try`, which runs one handler without a node.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured, GREETING, running } from './captured.ts'

test('try shows the reply, both states, and what was used of each limit', async () => {
  const { code, out } = await captured('try', GREETING, '--local', '{"gets": 4}')
  assert.equal(code, 0)
  assert.match(out, /reply +\{"value":"Hello world!","gets":5\}/)
  assert.match(out, /state +\{"value":"Hello world!"\}/)
  assert.match(out, /local +\{"gets":5\}/)
  assert.match(out, /\d+ of 100,000 instructions, [\d,]+ of [\d,]+ steps, [\d,]+ of [\d,]+ bytes/)
  assert.match(out, /time +[\d.]+ of 1,000 ms/)
})

test('--state replaces properties of the module’s state, and --json prints the result as JSON', async () => {
  const { code, out } = await captured('try', GREETING, '--state', '{"value": "Hi"}', '--json')
  assert.equal(code, 0)
  const { decision, reply, state, local, handlers, usage, limits } = JSON.parse(out)
  assert.deepEqual(
    { decision, reply, state, local, handlers },
    {
      decision: 'keep',
      reply: { value: 'Hi', gets: 1 },
      state: { value: 'Hi' },
      local: { gets: 1 },
      handlers: ['onGet']
    }
  )
  assert(usage.instructions > 0 && usage.instructions < 100)
  assert.equal(limits.instructions, 100_000)
})

const EVENTS = `export default {
  n: 1,
  onPut (caller) { this.by = caller.payload; return this },
  onUpdate (incoming) { return { n: this.n + incoming.n } },
  onTimer () { this.n = 5 },
  onMerge (siblings) { return { n: siblings.reduce((sum, { state }) => sum + state.n, this.n) } },
  onDelete () { return false }
}`

const OUTCOMES: readonly (readonly [args: string[], decision: string, state: object])[] = [
  [['--event', 'put', '--payload', '"me"'], 'keep', { n: 1, by: 'me' }],
  [['--event', 'update', '--incoming', '{"n": 7}'], 'keep', { n: 8 }],
  [['--event', 'timer'], 'keep', { n: 5 }],
  // In onMerge, `this` is the last sibling, so the sum is 3 + 2 + 3.
  [['--event', 'merge', '--siblings', '[{"n": 2}, {"n": 3}]'], 'keep', { n: 8 }],
  [['--event', 'delete'], 'refuse', { n: 1 }]
]

test('every event runs its handler', async (t) => {
  const file = join(temporaryFolder(t), 'events.aso.js')
  await writeFile(file, EVENTS)
  for (const [args, decision, state] of OUTCOMES) {
    const { code, out, err } = await captured('try', file, ...args, '--json')
    assert.equal(code, 0, err)
    const outcome = JSON.parse(out)
    assert.deepEqual(
      { decision: outcome.decision, state: outcome.state },
      { decision, state },
      args.join(' ')
    )
  }
})

test('onMerge gets the siblings as from a node, with names and times, in order', async (t) => {
  const file = join(temporaryFolder(t), 'merging.aso.js')
  await writeFile(
    file,
    'export default { a: 1, b: 1, onMerge (siblings) { return { ...this, siblings } } }'
  )
  const { out } = await captured(
    'try',
    file,
    '--event',
    'merge',
    '--siblings',
    '[{"a": 2}, {"b": 3}]',
    '--json'
  )
  const { a, b, siblings } = JSON.parse(out).state
  assert.deepEqual([a, b], [1, 3])
  assert.deepEqual(
    siblings.map(({ state, version }: { state: object; version: string }) => [state, version]),
    [
      [{ a: 2, b: 1 }, 'try:1'],
      [{ a: 1, b: 3 }, 'try:2']
    ]
  )
  assert.ok(siblings[0].writtenAt < siblings[1].writtenAt)
  for (const given of [[], ['--siblings', '5'], ['--siblings', '[1]']]) {
    const { code, err } = await captured('try', file, '--event', 'merge', ...given)
    assert.equal(code, 2)
    assert.match(err, /\[\{"n": 1\}, \{"n": 2\}\]/)
  }
})

const BAD: readonly (readonly [source: string, code: string, place: RegExp])[] = [
  ['export default {\n  onGet( }', 'CODE_INVALID', /bad\.aso\.js:2:\d+: /],
  ['export default {\n  onGet () { return this.x.y }\n}', 'HANDLER_THREW', /bad\.aso\.js:2:\d+: /],
  ['export default { onGet () { for (;;) {} } }', 'INSTRUCTIONS_EXCEEDED', /bad\.aso\.js/],
  ['export default { onGet () { return new Array(1e9) + "" } }', 'EXCEEDED', /bad\.aso\.js/],
  ['export default 5', 'CODE_INVALID', /bad\.aso\.js/],
  ['', 'CODE_INVALID', /bad\.aso\.js/]
]

test('a failed handler ends try with exit code 1, and the line and column if known', async (t) => {
  const file = join(temporaryFolder(t), 'bad.aso.js')
  for (const [source, code, place] of BAD) {
    await writeFile(file, source)
    const { code: exit, out, err } = await captured('try', file)
    assert.equal(exit, 1, source)
    assert.match(err, new RegExp(`${code}\\)$`))
    assert.match(err, place)
    assert.equal(err.split('\n').length, 1)
    assert.equal(out, '')
  }
})

const TYPED = `interface Own { n: number }
export default {
  n: 1,
  onGet (this: Own): number {
    for (;;) this.n++
  }
}`

test('TypeScript runs as it is, and errors have the lines of the file', async (t) => {
  const file = join(temporaryFolder(t), 'typed.aso.ts')
  await writeFile(file, TYPED.replace('for (;;) this.n++', 'return ++this.n'))
  const { out } = await captured('try', file, '--json')
  assert.equal(JSON.parse(out).reply, 2)
  await writeFile(file, TYPED)
  assert.match(
    (await captured('try', file)).err,
    /typed\.aso\.ts:5:\d+: .*\(INSTRUCTIONS_EXCEEDED\)$/
  )
  await writeFile(file, `enum Colour { Red }\n${TYPED}`)
  const { err } = await captured('try', file, '--json')
  const { code, line, column } = JSON.parse(err).error
  assert.deepEqual({ code, line, column }, { code: 'CODE_INVALID', line: 1, column: 1 })
})

test('--watch runs the file again each time it is saved, also after an error', async (t) => {
  const file = join(temporaryFolder(t), 'watched.aso.ts')
  const save = (reply: string) => writeFile(file, `export default { onGet() { return ${reply} } }`)
  await save('"first"')
  const program = running(t, ['try', file, '--watch'])
  await program.says('"first"')
  await save('"second" as')
  await program.complains('watched.aso.ts:1:')
  await save('("third" as string)')
  await program.says('"third"')
  program.child.kill('SIGINT')
  await program.ended
})

const CALLING = `export default {
  async onGet () {
    const nodes = (await comet.lookup()).map(({ id }) => id)
    const answers = await comet.get(comet.getASOKey(), nodes)
    let other
    try {
      await comet.put('other', { n: 1 })
      other = await comet.get('other')
    } catch ({ code }) { other = code }
    comet.reply('capability', 5)
    return [nodes, answers[0].error.code, other]
  }
}`

test('calls are answered as in a network of one node, and shown', async (t) => {
  const file = join(temporaryFolder(t), 'calling.aso.js')
  await writeFile(file, CALLING)
  const plain = JSON.parse((await captured('try', file, '--json')).out)
  assert.deepEqual(plain.reply, [['try'], 'OWN_NODE', 'FOREIGN_KEY'])
  assert.deepEqual(
    plain.calls.map(({ call }: { call: { type: string } }) => call.type),
    ['lookup', 'get', 'put']
  )
  const signed = await captured('try', file, '--signed')
  assert.match(signed.out, /reply +\[\["try"\],"OWN_NODE",\{"n":1\}\]/)
  assert.match(signed.out, /called +lookup "try" → \[\{"id":"try"\}\]/)
  assert.match(signed.out, /called +get "other" → \{"n":1\}/)
  assert.match(signed.out, /action +reply \{"capability":"capability","data":5\}/)
})

test('--watch fails if the file does not exist at the beginning', async (t) => {
  const { code, err } = await captured('try', join(temporaryFolder(t), 'none.aso.ts'), '--watch')
  assert.equal(code, 1)
  assert.match(err, /FILE_UNREADABLE/)
})

test('what an object logs or throws is printed without control characters', async (t) => {
  const file = join(temporaryFolder(t), 'loud.aso.js')
  await writeFile(
    file,
    "export default { onGet ({ payload }) { comet.log('\\u001b[2J'); if (payload) throw new Error('\\u001b[31m'); return '\\u009b31m' } }"
  )
  const { out } = await captured('try', file)
  assert.match(out, /log \\u001b\[2J/)
  assert.match(out, /reply +"\\u009b31m"/)
  const { err } = await captured('try', file, '--payload', 'true')
  assert.match(err, /onGet threw Error: \\u001b\[31m/)
})

test('an error with a code from the handler of a class is reported under that code alone', async (t) => {
  const file = join(temporaryFolder(t), 'owned.ts')
  await writeFile(
    file,
    "export default class { owner = ''; onPut({ user }) { this.owner = user } read() {} }"
  )
  for (const words of [['--event', 'put'], ['read']]) {
    const { err } = await captured('try', file, ...words)
    assert.match(err, /^halley: onPut left undefined in the field owner.*\(VALUE_INVALID\)$/m)
  }
})

test('try names the limit that binds first, and takes the limits of a node', async (t) => {
  const file = join(temporaryFolder(t), 'grow.aso.js')
  await writeFile(
    file,
    `export default { onUpdate({ size = 0, rounds = 0 }) { this.text = 'x'.repeat(size); while (rounds-- > 0); } }`
  )
  const update = (incoming: object, ...flags: string[]) =>
    captured('try', file, '--event', 'update', '--incoming', JSON.stringify(incoming), ...flags)
  assert.match(
    (await update({ size: 50_000 }, '--max-memory', '1000000')).out,
    /nearest +state, at 48 % of its limit/
  )
  assert.match(
    (await update({ rounds: 10_000 })).out,
    /nearest +instructions, at \d\d % of its limit/
  )
  assert.match((await update({ rounds: 100_000 })).err, /INSTRUCTIONS_EXCEEDED/)
  assert.match(
    (await update({ rounds: 100_000 }, '--max-instructions', '2000000')).out,
    / of 2,000,000 instructions/
  )
  assert.match((await update({ size: 200_000 }, '--max-memory', '1000000')).err, /STATE_TOO_LARGE/)
  const raised = await update(
    { size: 200_000 },
    '--max-memory',
    '1000000',
    '--max-state',
    '300000',
    '--json'
  )
  assert.deepEqual(JSON.parse(raised.out).shares[0], {
    limit: 'state',
    // The text, and 11 bytes for its key and the headers of the encoding.
    used: 200_011,
    allowed: 300_000
  })
})

test('--user is the caller.user of the handler', async (t) => {
  const file = join(temporaryFolder(t), 'owned.aso.js')
  await writeFile(
    file,
    'export default { onPut({ user }) { if (!user) return null; this.owner = user } }'
  )
  assert.match((await captured('try', file, '--event', 'put')).out, /decision +refuse/)
  assert.match(
    (await captured('try', file, '--event', 'put', '--user', 'ann')).out,
    /state +\{"owner":"ann"\}/
  )
})

test('try gives an ordered object its --rows, and shows them if they change', async (t) => {
  const file = join(temporaryFolder(t), 'notes.js')
  await writeFile(
    file,
    `export default class Notes {
    onPut() { comet.rows.put('a', 1) }
    sum() { comet.rows.put('sum', comet.rows.list().reduce((sum, { value }) => sum + value, 0)) }
  }`
  )
  const { out, err } = await captured('try', file, 'sum', '--rows', '{"b": 2}')
  assert.match(out, /rows +\{"a":1,"b":2,"sum":3\} \(changed\)/, err)
})

test('try shows what a method has logged before it failed, and names the method', async (t) => {
  const file = join(temporaryFolder(t), 'lot.ts')
  await writeFile(
    file,
    'export default class { n = 0; recount() { console.log("counting"); for (;;) this.n++ } }'
  )
  const { err } = await captured('try', file, 'recount')
  assert.match(err, /^log counting\n.*: recount /)
})

test('try converts, checks and merges crdt fields as a node does', async (t) => {
  const file = join(temporaryFolder(t), 'tags.aso.js')
  await writeFile(
    file,
    'export default { count: crdt.counter(), tags: crdt.set(), onUpdate({ add }) { this.tags.add("new"); this.count += add } }'
  )
  const tried = (...args: string[]) =>
    captured('try', file, '--state', '{"count": 10, "tags": ["a"]}', ...args)
  const updated = JSON.parse(
    (await tried('--event', 'update', '--incoming', '{"add": 1}', '--json')).out
  )
  assert.deepEqual(
    [updated.state, updated.actions, updated.handlers],
    [{ count: 11, tags: { $object: ['Set', ['a', 'new']] } }, [], ['onUpdate', 'onMerge', 'onGet']]
  )
  const { err } = await tried('--event', 'update', '--incoming', '{"add": 0.5}')
  assert.match(err, /the state\.count is a fraction/)
  const siblings = '[{"count": 11, "tags": []}, {"count": 13, "tags": ["a", "b"]}]'
  const merged = JSON.parse((await tried('--event', 'merge', '--siblings', siblings, '--json')).out)
  // From the state with 10 and "a", one sibling has added 1 and removed "a", and the other has
  // added 3 and "b".
  assert.deepEqual(merged.state, { count: 14, tags: { $object: ['Set', ['b']] } })
  assert.match(
    (await tried('--event', 'merge', '--siblings', siblings)).out,
    /keep: the event takes effect/
  )
})

test('try reports the conflicts that a node would keep', async (t) => {
  const file = join(temporaryFolder(t), 'pair.aso.js')
  const merge = async (members: string, siblings: string) => {
    await writeFile(file, `export default { a: 0, b: 0, ${members} }`)
    return captured('try', file, '--event', 'merge', '--siblings', siblings)
  }
  for (const types of ['', 'n: crdt.counter(),']) {
    assert.match((await merge(types, '[{"a": 1}, {"b": 1}]')).err, /stay in conflict/)
    assert.match((await merge(types, '[{"a": 1}, {}]')).out, /state .*"a":1,"b":0/)
    assert.match((await merge(`${types} onMerge() {}`, '[{"a": 1}, {"b": 1}]')).out, /takes effect/)
  }
})

test('try renames crdt fields, and refuses one that needs a type', async (t) => {
  const file = join(temporaryFolder(t), 'stars.aso.js')
  await writeFile(file, "export default { stars: crdt.renamed('likes', crdt.counter()) }")
  const { out } = await captured(
    'try',
    file,
    '--event',
    'upgrade',
    '--previous',
    '{"likes": 3}',
    '--json'
  )
  assert.deepEqual(JSON.parse(out).state, { stars: 3 })
  await writeFile(file, 'export default { votes: crdt.map(0) }')
  assert.match((await captured('try', file)).err, /votes\.get\(…\) is a number without a crdt type/)
})

// Tests which misspelt names of handlers and options make new code invalid.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { misspeltCode, misspeltHandler } from '../../src/handlers/misspelt-code.ts'

test('a name with a handler’s first letters and at most one typo is misspelt', () => {
  for (const [meant, names] of Object.entries({
    onGet: ['onget', 'OnGet', 'ON_GET', 'onGte', 'onGat', 'onGe'],
    onDelete: ['onDelte', 'onDeleted'],
    onJoin: ['onjoin'],
    selectReplicas: ['selectReplica']
  }))
    for (const name of names)
      assert.match(misspeltHandler(name) ?? '', RegExp(`write ${meant},`), name)
  const helpers =
    'onGet online once onCheckout onSet onBet onPost onGetUser _onGet #onGet input get select'
  for (const name of helpers.split(' ')) assert.equal(misspeltHandler(name), undefined, name)
})

test('an unknown option in a literal is found, with the nearest name', () => {
  for (const [source, nearest] of [
    ["comet.setTimer('a', { after: f(1, { x: 2 }), evry: '1m' })", 'every'],
    [`f('${'a'.repeat(600)}');comet2.setTimer('a,b',{aftr})`, 'after'],
    ["comet.setTimer('a', {\n  // soon, or: never\n  'afer': 1\n})", 'after'],
    [`comet.setTimer(\`a\${id}\`, { afer: 1 })`, 'after'],
    ['comet.lookup(key, { unreachible: true })', 'unreachable'],
    ["this.room.broadcast('a', { text }, { exept: one })", 'except'],
    ["this.replication = { ...this.replication, lifeTime: '1m' }", 'lifetime']
  ] as const)
    assert.match(
      misspeltCode(source, [])?.message ?? '',
      RegExp(`nearest one is "${nearest}"`),
      source
    )
})

test('other literals, comments and strings are no options', () => {
  for (const source of [
    "comet.setTimer('a', { after: a ? b : c, at: f({ x: 1, y }), ...more, [key]: 1, on: 'a, b: c' })",
    "comet.setTimer(name({ x: 1 }), options); f('a', { x: 1 })",
    "comet.setTimer('a', timeOf({ x: 1 }))",
    "comet.setTimer('a', { soon: { after: 1 }, late: { after: 2 } }[when])",
    "this.room.broadcast('a', { text })",
    `this.room.broadcast(\`a\${names.join(\`,\`)}\`, { text })`,
    `this.room.broadcast(\`a\${all ? \`,\` : ''}\`, { text })`,
    'this.replication = { lifetime: { at } }, f({ x: 1 })',
    "// comet.setTimer('a', { x: 1 })",
    "/* was:\n comet.setTimer('a', { x: 1 }) */",
    'log("use comet.setTimer(name, { x: 1 })")',
    "other.setTimer('a', { x: 1 })"
  ])
    assert.equal(misspeltCode(source, []), undefined, source)
})

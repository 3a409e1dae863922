// What a deploy tells its author about the step from one version to the next.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { warningLines, warningsIn } from '@halley/model'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

const network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false })
after(network.close)
const { classes } = network.nodes[0]!

const codeOf = (members: string) => classCode(`export default class Shop { ${members} }`)

test('each surprising edit has its warning, and an ordinary one has none', async () => {
  const effects = `comet.setTimer('sweep', { every: '1h' }); comet.rows.put('a', 1); comet.send('shop/b').hello()`
  // Deployed in turn: the members, the public methods that are new, and the warnings.
  const edits = [
    ['n = 1; a() {}', [], /^$/],
    ['n = 1; m = 2; a() {} b() {} private c() {}', ['b'], /^$/],
    ['n = 1; a() {} private b() {}', [], /^clients can no longer call b; [^\n]*$/],
    [
      'n = 1; a() {} onUpgrade() { Reflect.deleteProperty(this, "n") }',
      [],
      /^onUpgrade leaves .* field n; [^\n]*$/
    ],
    [
      'n = 1; a() {} onUpgrade({ old }) { this.n = old }',
      [],
      /^an instance .* keeps its version: onUpgrade left undefined in the field n,[^\n]*$/
    ],
    [
      'n = 1; a() {} note?: string = "x"',
      [],
      /^existing instances get .* optional field note; [^\n]*$/
    ],
    [
      'count = 1; a() {} onUpgrade() { delete this.n }',
      [],
      /^onUpgrade deletes the field n, [^\n]*$/
    ],
    [
      `count = 1; a() {} constructor() { ${effects} } onTimer() {} onAnswer() {}`,
      [],
      /^what the constructor now adds \(the timer sweep, rows, messages or webhooks\) [^\n]*$/
    ],
    [
      `#count = 1; a() {} constructor() { ${effects} }`,
      [],
      /^onTimer is gone.*\nonAnswer is gone[^\n]*$/
    ]
  ] as const
  for (const [members, methods, expected] of edits) {
    const { newMethods, warnings = [] } = await classes.deploy('shop', {
      code: await codeOf(members)
    })
    assert.deepEqual(newMethods, methods, members)
    assert.match(warnings.join('\n'), expected)
  }
})

test('a field that becomes an accessor is not blamed on onUpgrade', async () => {
  const inRow = `get n() { return comet.rows.get('n') } set n(n) { comet.rows.put('n', n) }`
  const edits = [
    ['n', inRow],
    ['#n', `${inRow} onUpgrade() {}`],
    ['n', 'get n() { return 1 }']
  ] as const
  for (const [at, [field, members]] of edits.entries()) {
    await classes.deploy(`accessor${at}`, { code: await codeOf(`${field} = 1`) })
    const { warnings = [] } = await classes.deploy(`accessor${at}`, { code: await codeOf(members) })
    assert.match(
      warnings.join('\n'),
      new RegExp(`^the field ${field} is now an accessor, so a rollback[^\n]*$`)
    )
  }
})

test("the bundler's warnings appear once", async () => {
  const lines = warningLines(['look\nhere'])
  const deploy = async (name: string, members: string) => {
    const { warnings = [] } = await classes.deploy(name, { code: (await codeOf(members)) + lines })
    return warnings.filter((warning) => !warning.startsWith('clients'))
  }
  assert.deepEqual([await deploy('new', ''), await deploy('new', 'a() {}')], [['look here'], []])
})

test('a class that had localeCompare without Intl keeps its order until it is deployed again', async () => {
  const code = await codeOf("order() { return 'a'.localeCompare('B') < 0 }")
  const shop = network.nodes[0]!.object<{ order(): boolean }>('sorted', 'a')
  await classes.deploy('sorted', { code: code.replace('// halley globals: intl\n', '') })
  assert.equal(await shop.order(), false)
  await classes.deploy('sorted', { code })
  assert.equal(await shop.order(), true)
})

test('a class under revision 1 keeps its DOMException until it is deployed again', async () => {
  const code = await codeOf(
    "number() { return new DOMException('late', 'TimeoutError').code ?? null }"
  )
  const thrower = network.nodes[0]!.object<{ number(): number | null }>('thrower', 'a')
  await classes.deploy('thrower', { code: code.replace(/^\/\/ halley rules: .*\n/m, '') })
  assert.equal(await thrower.number(), null)
  await classes.deploy('thrower', { code })
  // The standard's numeric code for a `TimeoutError`.
  assert.equal(await thrower.number(), 23)
})

test('the bundle warns if comet.cached or a read may hide behind a wrapper', async () => {
  const warningsOf = async (body: string) =>
    warningsIn(
      await classCode(`import { comet } from 'halley-dht/object'
      const through = (host: any) => host.cached('list', () => host.object('org', 'a'))
      export default class { list() { ${body} } }`)
    ).map((message) => /comet\.\w+ (?:keeps nothing|fails)/.exec(message)?.[0])
  assert.deepEqual(await warningsOf('through(comet)'), [
    'comet.cached keeps nothing',
    'comet.object fails'
  ])
  assert.deepEqual(await warningsOf(`through(comet); comet.cached('other', () => 1)`), [
    'comet.object fails'
  ])
  assert.deepEqual(await warningsOf('through({}); comet.log(1)'), [])
})

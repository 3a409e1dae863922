// Unknown options of createNode, and values of the wrong type, as a program without types gives them.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createNode, createOperatorKey, type LogEvent } from '../src/index.ts'

const SECRET = 'a'.repeat(64)

async function start(t: TestContext, options: object) {
  const warnings: string[] = []
  const log = ({ event, message }: LogEvent) => event === 'option-mistaken' && warnings.push(message)
  const node = await createNode({ n: 1, log, ...options })
  t.after(() => node.stop())
  return { node, warnings }
}

test('an unknown option that leaves the node open is logged with the danger, without quoting its value', async (t) => {
  const { publicKey } = createOperatorKey()
  const names = ['secret', 'Secrets', 'secerts', 'secretFile', 'secret_file', 'tokens', 'tls', 'allowList']
  const { warnings } = await start(t, {
    ...Object.fromEntries(names.map((name) => [name, SECRET])),
    ...{ secrets: [], network: { secrets: [SECRET] }, operatorKeys: [publicKey], revokeKeys: [publicKey] }
  })
  assert.equal(warnings.length, names.length + 2)
  for (const warning of warnings)
    assert.match(warning, /^createNode has no option "\w+", so the node (?!.*a{64})/)
  for (const secrets of [[undefined], [7], ''])
    await assert.rejects(start(t, { secrets }), { code: 'CLUSTER_INVALID' })
})

test('any other unknown option is logged with the nearest name, and the node starts', async (t) => {
  const { warnings } = await start(t, { bootstarp: [], dataDir: 'data', streamMuxers: [], secret: undefined })
  assert.equal(warnings.length, 3)
  assert.match(warnings[0]!, /no option "bootstarp".* "bootstrap"$/)
  assert.match(warnings[1]!, /no option "dataDir".* "data"$/)
  const closed = await start(t, { secrets: [SECRET], secret: SECRET })
  assert.match(closed.warnings.join(), /no option "secret".* "secrets"$/)
})

test('stop warns of a misspelt option, and of a value that is no boolean', async (t) => {
  const { node, warnings } = await start(t, {})
  await node.stop({ leav: true, leave: 0 } as object)
  assert.match(warnings.join(), /no option "leav".* "leave".*takes true or false$/)
})

test('without a log, the warning goes to the console', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {})
  await start(t, { log: undefined, placment: 'ring' })
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /"placment".* "placement"$/)
})

test('the text "false" does not make the secret optional, and NaN lifts no limit', async (t) => {
  const { node, warnings } = await start(t, { secrets: [SECRET], secretOptional: 'false', relay: Number.NaN })
  assert.equal(node.status().cluster?.secret, 'required')
  assert.match(warnings.join(), /"secretOptional".* read as false,.*"relay".* read as not set$/)
})

test('a value of the wrong type that earlier releases ignored does not keep the node from starting', async (t) => {
  const { warnings } = await start(t, { strict: 'true' })
  assert.match(warnings.join(), /"strict".* read as false$/)
})

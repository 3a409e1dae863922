// Tests what handlers get only on demand: coordinates, and `local`, which an invocation may
// withhold.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createSandbox } from '../src/index.ts'
import { code, comparable, event, get, object, reply } from './support.ts'

const sandbox = await createSandbox({ workers: 1 })
after(() => sandbox.close())

const HERE = { vector: [1, -2.5, 0], height: 3, error: 0.25 }
const THERE = { vector: [0, 0, 0.015625], height: 0, error: 1 }
const LOCATED = {
  event: event('get', { caller: { id: 'alice', coordinates: THERE } }),
  node: { id: 'n', coordinates: HERE }
}

test('coordinates are the node’s and the caller’s, fresh for each event, and not for a merge', async () => {
  const body = 'return [comet.coordinates(), caller.coordinates]'
  assert.deepEqual(await reply(sandbox, body, LOCATED), [HERE, THERE])
  assert.deepEqual(
    await reply(sandbox, body, { ...LOCATED, node: { id: 'n', coordinates: THERE } }),
    [THERE, THERE]
  )
  assert.equal(
    await reply(sandbox, 'return typeof comet.coordinates()', { node: { id: 'n' } }),
    'undefined'
  )
  await reply(sandbox, 'comet.coordinates().vector[0] = 7', LOCATED)
  assert.deepEqual(HERE.vector, [1, -2.5, 0])
  const merge = await sandbox.invoke({
    code: object('onMerge ()', 'return { at: comet.coordinates() }'),
    event: event('merge', { siblings: [] }),
    node: LOCATED.node
  })
  assert.equal(!merge.ok && merge.error.thrown, 'IMPURE')
})

test('coordinates are available under whatever name and in whatever way the handler reads them', async () => {
  for (const read of [
    'caller["coordi" + "nates"]',
    'Reflect.get(caller, "coordinates")',
    '(({ coordinates }) => coordinates)(caller)',
    'Object.create(caller).coordinates',
    'Promise.resolve().then(() => caller.coordinates)'
  ])
    assert.deepEqual(await reply(sandbox, `return ${read}`, LOCATED), THERE, read)
  assert.deepEqual(await reply(sandbox, 'return comet["coordi" + "nates"]()', LOCATED), HERE)
  assert.equal(
    await reply(sandbox, 'caller.coordinates = 1; return caller.coordinates', LOCATED),
    1
  )
  const updated = await sandbox.invoke({
    code: object('onUpdate (incoming, { coordinates })', 'this.at = coordinates'),
    event: event('update', { incoming: 1, caller: LOCATED.event.caller! })
  })
  assert.deepEqual(updated.ok && updated.state, { at: THERE })
})

test('coordinates are available after a wait, too', async () => {
  const waits = await get(sandbox, 'return comet.get("k").then(() => caller.coordinates)', LOCATED)
  assert.ok(waits.ok && waits.chain !== undefined)
  // Other invocations use the memory of the first one's request again.
  await reply(sandbox, 'return caller.coordinates', { ...LOCATED, event: event('get') })
  const ended = await sandbox.resume(waits.chain, [{ id: 1, ok: true, value: null }])
  assert.deepEqual(ended.ok && ended.reply, THERE)
})

test('coordinates that the handler does not read change nothing, whatever its comments say', async () => {
  for (const body of [
    'return caller // coordinates\n',
    'return [{ ...caller }, Object.keys(caller)]'
  ])
    assert.equal(
      comparable(await get(sandbox, body, LOCATED)),
      comparable(await get(sandbox, body, { event: event('get'), node: { id: 'n' } }))
    )
})

test('a handler that has to do without `local` fails when it uses it, under whatever name', async () => {
  const without = { local: { gets: 7 }, withholdLocal: true }
  for (const body of [
    'local.gets++',
    'return globalThis["lo" + "cal"].gets ?? 0',
    'try { return local.gets } catch { return 1 }',
    'return Object.keys(local)',
    'return { ...local }',
    'return local',
    'return "gets" in local',
    'delete local.gets',
    'return Promise.resolve().then(() => String(local))'
  ])
    assert.equal(await code(sandbox, body, without), 'LOCAL_WITHHELD', body)
  for (const body of [
    'return "locale" // local.gets\n',
    'const local = { gets: 1 }; return local',
    'return ["b", "a"].sort((a, b) => a.localeCompare(b))'
  ]) {
    const outcome = await get(sandbox, body, without)
    assert.ok(outcome.ok && !outcome.localChanged, body)
    assert.deepEqual(outcome.local, { gets: 7 })
  }
})

// Tests reads of an owned key through several gateways, of which some withhold entries, forge them,
// or fail. A gateway that lies must not hide what an honest one shows. Ann owns the key.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SignedEntry } from '@halley/model/entries'
import { HalleyError } from '../src/errors.ts'
import { createUser } from '../src/keys.ts'
import { sign } from '../src/owned/cryptography.ts'
import { OwnedKeys } from '../src/owned/owned-keys.ts'
import type { EntrySource } from '../src/owned/source.ts'
import { States } from '../src/states.ts'
import type { User } from '../src/user.ts'

const [ann, bob, eve] = [await createUser(), await createUser(), await createUser()]
const key = `${ann.id}/page`
const entry = (user: User, seq: number, value: unknown, name = '') =>
  sign(user, key, { author: user.id, name, seq, kind: 'value', body: JSON.stringify(value) })
const rules = (seq: number, body: object) =>
  sign(ann, key, { author: ann.id, name: '', seq, kind: 'rules', body: JSON.stringify(body) })
const [old, latest] = [await entry(ann, 1, 'old'), await entry(ann, 2, 'latest')]
const forged = { ...latest, seq: 3, body: '"forged"' }
const DOWN = new HalleyError('NODE_UNREACHABLE', 'no node answers')

/** A fake gateway that shows these entries, fails with this error, or never answers. */
function gateway(answer: readonly SignedEntry[] | Error | 'silent') {
  const states = new States<{ value?: unknown; error?: Error }>(() => {})
  const signals: (AbortSignal | undefined)[] = []
  const source: EntrySource = {
    async read(_, { signal }) {
      signals.push(signal)
      if (answer instanceof Error) throw answer
      return answer === 'silent' ? new Promise(() => {}) : answer
    },
    write: () => assert.fail('a read has written'),
    watch(_, { signal }) {
      signals.push(signal)
      signal?.addEventListener('abort', () => states.end())
      if (answer !== 'silent')
        states.show(answer instanceof Error ? { error: answer } : { value: answer })
      return states
    }
  }
  return { ...source, states, signals }
}

function reader(...gateways: EntrySource[]): OwnedKeys {
  return new OwnedKeys(gateways[0]!, {}, undefined, gateways)
}

/** Reads the key from fake gateways with these answers, and demands an answer from two of them. */
function get(...answers: Parameters<typeof gateway>[0][]) {
  return reader(...answers.map(gateway)).get(key, { gateways: 2 })
}

test('one of two gateways cannot hide the latest write, or make it unreadable', async () => {
  for (const lie of [[old], [], [forged], [await entry(eve, 9, 'of a stranger')]]) {
    assert.equal((await get(lie, [latest])).value, 'latest')
    assert.equal((await get([latest], lie)).value, 'latest')
  }
  assert.equal((await get([forged], [latest])).forged, 1)
  await assert.rejects(get([forged], [forged]), { code: 'SIGNATURE_INVALID' })
})

test('a gateway with earlier rules brings back nothing that the later ones have removed', async () => {
  const before = [
    await rules(10, { writers: [bob.id], validator: 'lax' }),
    await entry(bob, 11, 'of a revoked writer'),
    await entry(bob, 12, 'never validated', 'note'),
    await entry(eve, 13, 'spam', 'note')
  ]
  // `history` has the sequence number of the rules that revoked Bob, or that changed the validator.
  const revoked = { validator: 'lax', history: { writers: { [bob.id]: 20 } } }
  const afterRevocation = await get(before, [latest, await rules(20, revoked)])
  assert.equal(afterRevocation.value, 'latest')
  assert.deepEqual(
    afterRevocation.entries.map(({ value }) => value),
    ['spam']
  )
  const strict = { validator: 'strict', history: { ...revoked.history, validator: 30 } }
  assert.deepEqual((await get(before, [latest, await rules(30, strict)])).entries, [])
})

test('a gateway that shows the latest rules cannot add an entry of a banned user', async () => {
  const banning = await rules(20, { validator: 'lax', banned: [eve.id] })
  const { entries, forged } = await get([banning, await entry(eve, 13, 'spam', 'note')], [banning])
  assert.deepEqual([entries, forged], [[], 1])
})

test('a gateway that fails is replaced, and never makes one answer enough', async () => {
  assert.equal((await get([old], DOWN, [latest])).value, 'latest')
  await assert.rejects(get([old], DOWN), { code: 'NODE_UNREACHABLE' })
})

test('the others are asked only when a gateway is silent, whose request then ends', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const gateways = [gateway([old]), gateway('silent'), gateway([latest])]
  const result = reader(...gateways).get(key, { gateways: 2 })
  while (gateways[1]!.signals.length === 0) await new Promise(setImmediate)
  assert.equal(gateways[2]!.signals.length, 0)
  // HEDGE_MS in src/owned/gateways.ts.
  t.mock.timers.tick(1_000)
  assert.equal((await result).value, 'latest')
  assert.equal(gateways[1]!.signals[0]?.aborted, true)
})

test('a watch shows a write that one gateway withholds, and says when too few answer', async () => {
  const [liar, honest] = [gateway([old]), gateway([old])]
  const watch = reader(liar, honest).watch(key, { gateways: 2 })
  assert.equal((await watch.next()).value?.value, 'old')
  honest.states.show({ value: [latest] })
  assert.equal((await watch.next()).value?.value, 'latest')
  liar.states.show({ value: [forged] })
  const { value: caught } = await watch.next()
  assert.deepEqual([caught?.value, caught?.forged], ['latest', 1])
  honest.states.show({ error: DOWN })
  const { value: change } = await watch.next()
  assert.deepEqual([change?.value, change?.error?.code], ['latest', DOWN.code])
  await watch.return()
  assert.ok([liar, honest].every(({ signals }) => signals[0]?.aborted))
})

test('more gateways than the client knows are refused', async () => {
  for (const gateways of [2, 0, 1.5, '1'])
    await assert.rejects(reader(gateway([old])).get(key, { gateways: gateways as number }), {
      code: 'REQUEST_INVALID'
    })
})

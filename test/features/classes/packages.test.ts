// Popular packages, Intl and crypto.subtle in a deployed class.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { after, test } from 'node:test'
import { readObject } from '@halley/aso'
import { SignJWT } from 'jose'
import * as Y from 'yjs'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import type Meeting from './meeting.aso.ts'

const network = await createTestNetwork({ nodes: 1, n: 1, story: false })
after(network.close)
const node = network.nodes[0]!
await node.classes.deploy('meeting', {
  code: await readObject(new URL('./meeting.aso.ts', import.meta.url))
})

test('jose verifies tokens, and names sort as in a dictionary', async () => {
  const meeting = node.object<Meeting>('meeting', 'tokens')
  const secret = new Uint8Array(32).fill(1)
  const token = (sub: string) =>
    new SignJWT({ sub, aud: 'meeting' }).setProtectedHeader({ alg: 'HS256' }).sign(secret)
  await meeting.join(await token('Zoe'), secret)
  await assert.rejects(
    meeting.join(await token('Eve'), new Uint8Array(32)),
    /signature verification failed/
  )
  assert.deepEqual(await meeting.join(await token('Émile'), secret), ['Émile', 'Zoe'])
})

test('awaiting crypto.subtle stays inside the transaction', async () => {
  const meeting = node.object<Meeting>('meeting', 'payments')
  const body = '{"amount":1234.5}'
  await assert.rejects(meeting.pay(body, new Uint8Array(32)), /the signature is wrong/)
  const signature = Uint8Array.from(createHmac('sha256', 'whsec').update(body).digest())
  assert.deepEqual(await meeting.pay(body, signature), ['1.234,50\u00a0€', 1])
})

test('luxon knows time zones and locales', async () => {
  const found = await node.object<Meeting>('meeting', 'dates').nextDay('2024-03-30T12:00')
  assert.deepEqual(found, ['2024-03-31T12:00:00.000+02:00', 'dimanche 6:00'])
})

test('Yjs merges the updates of a client', async () => {
  const meeting = node.object<Meeting>('meeting', 'minutes')
  const doc = new Y.Doc()
  const updates: Uint8Array[] = []
  doc.on('update', (update) => updates.push(update))
  doc.getText().insert(0, 'agreed '.repeat(1_000))
  doc.getText().delete(3, 10)
  await meeting.edit(updates[0]!)
  assert.equal(await meeting.edit(updates[1]!), doc.getText().toString())
})

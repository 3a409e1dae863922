// Tests the claims of the proofs that a node makes for a user, and when a watch signs again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Caller } from '@halley/model'
import { type Asked, Client, createOperatorKey } from '../src/index.ts'

const { publicKey, privateKey } = createOperatorKey()
const user = { id: publicKey, secret: privateKey }

const EXPIRED = { code: 'PROOF_EXPIRED', message: 'too old' } as const

/** A client whose node calls every proof expired, after the next of these delays. */
function refusedClient(delaysMs: number[] = []) {
  const claims: Record<string, unknown>[] = []
  let now = 0
  const refuse = ({ proof = '' }: Caller) => {
    claims.push(JSON.parse(Buffer.from(proof.split('.')[1]!, 'base64url').toString()))
    assert.ok(claims.length < 10, 'the client keeps signing')
    now += delaysMs.shift() ?? 0
    return { ok: false, failure: EXPIRED } as const
  }
  const node: Asked = {
    now: () => now,
    audience: () => ['ours'],
    request: async (_, caller) => refuse(caller),
    next: async (_, caller) => ({ response: refuse(caller), isRefused: true })
  }
  return { claims, client: new Client(node, 'self', { n: 1, r: 1, w: 1 }, { add: () => {} }) }
}

test('a proof names the cluster, and a retry has the id of its first attempt', async () => {
  const { client, claims } = refusedClient()
  for (const elapsedMs of [0, 100])
    await assert.rejects(client.set('k', 1, { user, idempotencyKey: 'once', elapsedMs }), EXPIRED)
  assert.deepEqual(claims[0]!.aud, ['ours'])
  assert.equal(claims[1]!.jti, claims[0]!.jti)
})

test('a watch replaces an old proof, but fails if a fresh one expires', async () => {
  const { client, claims } = refusedClient([400_000, 400_000])
  await assert.rejects(client.watch('k', { user }).next(), EXPIRED)
  assert.deepEqual(
    claims.map(({ iat }) => iat),
    [0, 400, 800]
  )
})

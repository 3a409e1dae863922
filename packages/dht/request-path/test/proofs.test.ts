// Proofs whose signature is good, but whose claims are hostile.
// packages/interfaces/client/test/user.test.ts has real signatures.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DEFAULT_QUORUM, sha256 } from '@halley/model'
import { Proofs } from '../src/request/proofs.ts'

/** A user's proof (a JWT) for a get of `k`. `req` is the hash of `signedPart` in proofs.ts. */
function proofWith(claims: object, signature = 'x'): string {
  const req = sha256(JSON.stringify(['get', 'k', ...Array(10).fill(null)]))
  const parts = [{ alg: 'EdDSA' }, { sub: 'user', iat: 0, jti: 'one', req, ...claims }]
  const texts = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
  return [...texts, signature].join('.')
}

function prove(claims: object) {
  const proof = proofWith(claims)
  const proofs = new Proofs({ quorum: DEFAULT_QUORUM }, () => 0, {
    isSigned: () => true,
    isOwnCluster: () => true
  })
  const proven = proofs.prove({ op: 'get', key: 'k' }, { id: 'A', proof })
  return 'code' in proven ? proven.code : proven.user
}

test('a claim that cannot be converted to a string or a number is refused, and throws nothing', () => {
  const hostile = { toString: 1, valueOf: 1 }
  assert.equal(prove({ aud: ['here'], nbf: 0, exp: 1 }), 'user')
  for (const name of ['aud', 'nbf', 'exp', 'iat', 'jti'])
    for (const claim of [hostile, [hostile], [[hostile]]])
      assert.equal(prove({ [name]: claim }), 'PROOF_INVALID')
})

test('the signature of a repeated get is checked once, and its request and time each time', (t) => {
  let now = 0
  const isSigned = t.mock.fn((_user: string, _text: string, signature: string) => signature === 'x')
  const proofs = new Proofs({ quorum: DEFAULT_QUORUM }, () => now, {
    isSigned,
    isOwnCluster: () => true
  })
  const outcomeOf = (proof: string, key = 'k') => {
    const proven = proofs.prove({ op: 'get', key }, { id: 'A', proof })
    return 'code' in proven ? proven.code : proven.user
  }
  const [valid, forged] = [proofWith({}), proofWith({}, 'y')]
  assert.deepEqual(
    [outcomeOf(valid), outcomeOf(valid), isSigned.mock.callCount()],
    ['user', 'user', 1]
  )
  for (const outcome of [outcomeOf(forged), outcomeOf(forged), outcomeOf(valid, 'another')])
    assert.equal(outcome, 'PROOF_INVALID')
  now = 3_600_000
  assert.equal(outcomeOf(valid), 'PROOF_EXPIRED')
})

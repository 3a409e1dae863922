// Proofs whose signature is good, but whose claims are hostile. packages/interfaces/client/test/user.test.ts has real signatures.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DEFAULT_QUORUM, sha256 } from '@halley/model'
import { Proofs } from '../src/request/proofs.ts'

function prove(claims: object) {
  const req = sha256(JSON.stringify(['get', 'k', ...Array(10).fill(null)]))
  const parts = [{ alg: 'EdDSA' }, { sub: 'user', iat: 0, jti: 'one', req, ...claims }]
  const proof = `${parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')}.x`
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

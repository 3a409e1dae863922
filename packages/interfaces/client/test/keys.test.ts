// Users without Web Crypto, as on a page on plain HTTP. test/manual/pages/react.test.ts has such a
// page in a browser.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createSecret, createUser } from '../src/index.ts'
import { verify } from '../src/keys.ts'
import { Cipher } from '../src/owned/cryptography.ts'
import { bytesOf, signers, signText } from '../src/user.ts'
import { fromBase64Url } from '../src/values.ts'

const unsupported = () => Promise.reject(new DOMException('no Ed25519', 'NotSupportedError'))

for (const [browser, subtle] of [
  ['without Web Crypto', undefined],
  ['without Ed25519', { generateKey: unsupported, importKey: unsupported }]
] as const)
  test(`a browser ${browser} signs and verifies as any other`, async (t) => {
    const [native, other] = [await createUser(), await createUser()]
    const data = bytesOf('déjà vu')
    const [signature, hash] = [
      await signText(native, 'déjà vu'),
      await signers.get(native)!.hash(data)
    ]
    t.mock.getter(Object.getPrototypeOf(crypto), 'subtle', () => subtle)

    const user = await createUser(native.secret)
    assert.deepEqual(
      [await signText(user, 'déjà vu'), await signers.get(user)!.hash(data)],
      [signature, hash]
    )
    const isBy = ({ id }: { id: string }) =>
      verify(fromBase64Url(id), fromBase64Url(signature), data)
    assert.deepEqual([await isBy(user), await isBy(other)], [true, false])
    await createUser((await createUser()).secret)
    for (const secret of ['', 'a.b', user.secret.replace(user.id, other.id)])
      await assert.rejects(createUser(secret), { code: 'SECRET_INVALID' })
    if (subtle === undefined)
      await assert.rejects(Cipher.of(createSecret()), { code: 'CRYPTO_MISSING' })
  })

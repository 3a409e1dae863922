// Tests how a node's key pair is created, stored and read back.
import assert from 'node:assert/strict'
import fs, { chmod, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { generateKeyPair, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import { NetworkError, type NetworkErrorCode } from '../src/errors.ts'
import {
  createIdentity,
  identityFromBytes,
  loadOrCreateIdentity,
  saveIdentity
} from '../src/identity.ts'

const withCode = (code: NetworkErrorCode) => (error: unknown) =>
  error instanceof NetworkError && error.code === code

describe('identity', () => {
  let folder: string
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'halley-identity-'))
  })
  after(() => rm(folder, { recursive: true }))

  it('survives storage', async () => {
    const path = join(folder, 'deep', 'er', 'identity')
    const created = await loadOrCreateIdentity(path)
    const loaded = await loadOrCreateIdentity(path)
    assert.equal(loaded.id, created.id)
    assert.match(created.id, /^12D3Koo/)
    assert.equal((await stat(path)).mode & 0o777, 0o600)
    assert.deepEqual(await readdir(join(folder, 'deep', 'er')), ['identity'], 'no drafts are left')
  })

  it('is the same for all who start at once on a fresh directory', async () => {
    const path = join(folder, 'race')
    const identities = await Promise.all(
      Array.from({ length: 10 }, () => loadOrCreateIdentity(path))
    )
    assert.equal(new Set(identities.map((identity) => identity.id)).size, 1)
  })

  it('is never overwritten', async () => {
    const path = join(folder, 'precious')
    const first = await loadOrCreateIdentity(path)
    assert.equal(await saveIdentity(path, await createIdentity()), false)
    assert.deepEqual(identityFromBytes(await readFile(path)).id, first.id)
  })

  it('is stored, and never overwritten, where there are no hard links', async () => {
    const path = join(folder, 'exfat')
    const unlinkable = () =>
      Promise.reject(Object.assign(new Error('not permitted'), { code: 'EPERM' }))
    const first = await createIdentity()
    assert.equal(await saveIdentity(path, first, unlinkable), true)
    assert.equal(await saveIdentity(path, await createIdentity(), unlinkable), false)
    assert.deepEqual(identityFromBytes(await readFile(path)).id, first.id)
    assert.deepEqual(
      (await readdir(folder)).filter((name) => name.startsWith('exfat')),
      ['exfat']
    )
  })

  it('leaves no part of a key on a full disk', async (t) => {
    const path = join(folder, 'full')
    const full = (syscall: string) =>
      Object.assign(new Error('no space'), { code: 'ENOSPC', syscall })
    const write = fs.writeFile
    const mocked = t.mock.method(fs, 'writeFile', async (file: string, key: Uint8Array) => {
      await write(file, file === path ? key.subarray(0, 10) : key)
      if (file === path) throw full('write')
    })
    syncBuiltinESMExports()
    t.after(() => {
      mocked.mock.restore()
      syncBuiltinESMExports()
    })
    const saving = saveIdentity(path, await createIdentity(), () => Promise.reject(full('link')))
    await assert.rejects(saving, withCode('IDENTITY_FILE'))
    assert.deepEqual(
      (await readdir(folder)).filter((name) => name.startsWith('full')),
      []
    )
  })

  it('refuses garbage, and keys that are not Ed25519', async () => {
    const path = join(folder, 'garbage')
    const good = (await createIdentity()).privateKey
    const other = privateKeyToProtobuf(await generateKeyPair('secp256k1'))
    const damaged = good.slice()
    damaged[40]! ^= 1
    for (const bytes of [
      new Uint8Array(0),
      Buffer.from('hello'),
      good.subarray(0, 30),
      new Uint8Array(68),
      other,
      damaged
    ]) {
      await writeFile(path, bytes)
      await assert.rejects(loadOrCreateIdentity(path), withCode('IDENTITY_INVALID'))
    }
  })

  it('reports a file it may not use', async () => {
    await assert.rejects(loadOrCreateIdentity(folder), withCode('IDENTITY_FILE'))
    const blocked = join(folder, 'file')
    await writeFile(blocked, '')
    await chmod(blocked, 0o600)
    await assert.rejects(loadOrCreateIdentity(join(blocked, 'below')), withCode('IDENTITY_FILE'))
  })
})

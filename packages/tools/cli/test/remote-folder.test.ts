// Tests the warning about a data folder on a network file system.
import assert from 'node:assert/strict'
import test from 'node:test'
import { remoteFolder } from '../src/node/remote-folder.ts'

test('a data folder on a network file system causes a warning, even before it exists', () => {
  const typeOf = (folder: string) => {
    if (folder.endsWith('new')) throw new Error('ENOENT')
    // The types of NFS, of SMB (0xff534d42 as a signed number), and of ext4.
    return folder.startsWith('/nfs') ? 0x6969 : folder === '/smb' ? -11_317_950 : 0xef53
  }
  assert.equal(
    remoteFolder('/nfs/node/new', typeOf),
    '/nfs/node/new is on a network file system (NFS), where the database can be damaged; use a local disk'
  )
  assert.match(remoteFolder('/smb', typeOf) ?? '', /\(SMB\)/)
  assert.equal(remoteFolder('/home/node', typeOf), undefined)
  assert.equal(remoteFolder(import.meta.dirname), undefined)
})

// Migrates the archive's restic repositories from the format of earlier versions of this
// application. Those had no rows, and spread a repository over 321 always-writable objects, called
// folders. A repository moves into rows (../archive/repository.ts) when its user first opens it. A
// plain file, which is named by its hash, stays in its folder until the user who stored it deletes
// it.
import { createHash } from 'node:crypto'
import { HalleyError, type HalleyNode, type Remote } from 'halley-dht'
import { each } from '../archive/archive.ts'
import type Repository from '../archive/repository.ts'
import { retried, valueAt } from '../common/front-end.ts'

export type FolderNode = Pick<HalleyNode, 'get' | 'delete'>

/**
 * `owner` is the hash of the secret of the user who created the folder. `files` has the upload of
 * each name.
 */
type Folder = { readonly owner: string; readonly files: Record<string, string> }

const DIGITS = [...'0123456789abcdef']
const SHARDS = [
  ...DIGITS.flatMap((first) => DIGITS.map((second) => ['data', first + second])),
  ...['index', 'keys', 'locks', 'snapshots'].flatMap((type) => DIGITS.map((digit) => [type, digit]))
]

/**
 * Moves a repository into rows. Any number of machines may do this at once, and any may stop
 * halfway: the root folder stays until the rows are complete.
 */
export async function moveFolders(
  node: FolderNode,
  path: string,
  secret: string,
  to: Remote<Repository>
) {
  const rootKey = `archive/config//${path}`
  const root = await valueAt<Folder>(node, rootKey)
  if (root === undefined) return
  if (!isOwner(root, secret)) throw new HalleyError('NOT_OWNER', 'this belongs to somebody else')
  const keys = await each(SHARDS, async ([type, shard]) => {
    const key = `archive/${type}/${shard}/${path}`
    const folder = await valueAt<Folder>(node, key)
    if (folder === undefined || !isOwner(folder, secret)) return []
    await to.adopt(secret, `${type}/`, folder.files, false)
    return [key]
  })
  await to.adopt(secret, '', root.files, true)
  await each([rootKey, ...keys.flat()], (key) =>
    retried(() => node.delete(key, { payload: secret }))
  )
}

export async function findInFolder(node: FolderNode, hash: string): Promise<string | undefined> {
  return (await valueAt<Folder>(node, `archive/file/${hash}`))?.files[hash]
}

/**
 * Deletes the folder of a file if this user has created it. Returns the uploads that are no longer
 * needed.
 */
export async function releaseFolder(
  node: FolderNode,
  hash: string,
  secret: string
): Promise<string[]> {
  const key = `archive/file/${hash}`
  const folder = await valueAt<Folder>(node, key)
  if (folder === undefined || !isOwner(folder, secret)) return []
  await retried(() => node.delete(key, { payload: secret }))
  return Object.values(folder.files)
}

function isOwner({ owner }: Folder, secret: string): boolean {
  return owner === createHash('sha256').update(secret).digest('hex')
}

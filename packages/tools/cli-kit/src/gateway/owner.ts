// The key of `--owner-key`, and the checks that go with it. On an open network, a private key owns
// a project's classes and releases (docs/build/deploying.md). The key stays on this machine:
// requests carry only a proof of it.

import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { OwnerRequest } from 'halley'
import { CliError } from '../errors.ts'
import { readText } from '../input/files.ts'

export const OWNER_FILE = 'owner.pem'

export interface OwnerOptions {
  /** The file with the private key. */
  readonly ownerKey?: string
}

/** The project's key file, if it has one. @param named a file or folder of the project */
export function findOwnerKey(named = '.'): string | undefined {
  const folders = [resolve(named), resolve()].flatMap((place) => [place, projectAbove(place)])
  return folders.map((folder) => join(folder, OWNER_FILE)).find(existsSync)
}

/** The nearest folder with a package.json, or else the place itself. */
function projectAbove(place: string): string {
  for (let folder = place; folder !== dirname(folder); folder = dirname(folder))
    if (existsSync(join(folder, 'package.json'))) return folder
  return place
}

/**
 * Signs a proof that the sender has the private key in this file. The proof begins with the public
 * key and a dot.
 * @param request given for a single object, whose proof is valid for only this request
 * @throws CliError FILE_UNREADABLE, FILE_INVALID, OPERATOR_KEY_INVALID
 */
export async function proofOf(file: string, request?: OwnerRequest): Promise<string> {
  const [{ proveOwner }, privateKey] = await Promise.all([import('halley'), readText(file)])
  try {
    return proveOwner(privateKey, undefined, request)
  } catch (error) {
    // The library may come from another bundle than this file, with its own classes of errors.
    if (!(error instanceof Error && 'code' in error && 'details' in error)) throw error
    throw new CliError(String(error.code), `${file}: ${error.message}`, { file }, error)
  }
}

/**
 * Whether the node would let this command change a class or a release.
 * @param owner the public key that owns it; undefined if it has no owner
 */
export async function mayChange(
  { ownerKey }: OwnerOptions,
  owner: string | undefined
): Promise<boolean> {
  return (
    owner === undefined ||
    (ownerKey !== undefined && (await proofOf(ownerKey)).startsWith(`${owner}.`))
  )
}

/**
 * Throws unless the command has the owner's key. A command of several steps calls this first,
 * because the node would refuse only a later step, when the earlier ones have taken effect.
 * @throws CliError NOT_OWNER
 */
export async function checkOwner(
  options: OwnerOptions,
  what: string,
  owner?: string
): Promise<void> {
  if (await mayChange(options, owner)) return
  const message = `${what} belongs to the key ${owner}, so nothing was changed; --owner-key names the file with that key`
  throw new CliError('NOT_OWNER', message, { owner })
}

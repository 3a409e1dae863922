// A registry of names, each of which is a single object. The registrar's key owns their code, and
// users hold the names.
import { readFile } from 'node:fs/promises'
import type { HalleyNode, OperatorKey } from 'halley-dht'
import type { User } from 'halley-dht/client'

type Node = Pick<HalleyNode, 'put' | 'get' | 'deploy'>

export interface Name {
  readonly holder: string
  readonly address: string | null
  readonly until: number
}

export const FIXED = await readFile(new URL('./name.aso.js', import.meta.url), 'utf8')

/** The first version has a bug: a name that is sold still points to the seller. */
export const FAULTY = FIXED.replace(/^.*the seller's\r?\n/m, '')

/** An owner's put only creates, so it fails if the name is taken. @param holder the id of a user */
export function register(
  node: Node,
  registrar: OperatorKey,
  name: string,
  holder: string,
  code = FIXED
) {
  return node.put(`name/${name}`, {
    code,
    value: { holder },
    owned: true,
    ownerKey: registrar.privateKey
  })
}

/** With `update`, the fix does not bring back a name whose lease has ended. */
export function fix(node: Node, registrar: OperatorKey, name: string) {
  return node.deploy(`name/${name}`, {
    code: FIXED,
    owned: true,
    ownerKey: registrar.privateKey,
    update: true
  })
}

export type Change = { renew: true } | { address: string } | { to: string }

/** The holder signs the request, so no other node can make it in the holder's name. */
export function change(node: Node, ownedBy: string, name: string, user: User, value: Change) {
  return node.put(`name/${name}`, { value, ownedBy, user, update: true })
}

/**
 * Readers know only the registrar's public key. They follow its fixes, and never get a stranger's
 * object.
 */
export async function resolve(
  node: Node,
  ownedBy: string,
  name: string
): Promise<Name | undefined> {
  return (await node.get(`name/${name}`, { ownedBy })).value as Name | undefined
}

// Checks the objects with an owner that both networks of a33835a3.test.ts have: always-writable
// ones in `open`, and ordered ones in `private`.
import assert from 'node:assert/strict'
import { proveOwner } from 'halley'
import { eventually } from '../../support/wait.ts'
import { readJson } from './nodes.ts'
import type { Stored } from './stored-network.ts'

const OWNERS = ['ann', 'ben'] as const
type Owner = (typeof OWNERS)[number]

export interface WithOwners {
  readonly owners: Record<Owner, { readonly privateKey: string; readonly publicKey: string }>
  readonly owned: Record<
    string,
    { readonly value: string; readonly ownedBy: Owner; readonly handedTo?: Owner | 'nobody' }
  >
}

/** The key space, as the paths of the HTTP API name it. */
type Space = 'objects' | 'ordered'

/** The header that proves a request to be this owner's, by the clock of the nodes. */
export function proofOf(
  { expected, shiftMs }: Stored<WithOwners>,
  owner: Owner,
  request: Parameters<typeof proveOwner>[2]
) {
  return {
    'halley-owner': proveOwner(expected.owners[owner].privateKey, Date.now() + shiftMs, request)
  }
}

export async function hasOwnedObjects(
  { ask }: Pick<Stored<unknown>, 'ask'>,
  { owned, owners }: WithOwners,
  space: Space
): Promise<void> {
  for (const [key, { value, ownedBy, handedTo }] of Object.entries(owned)) {
    const path = `/v1/${space}/${key}`
    assert.partialDeepStrictEqual(await eventually(() => ask(path)), { value })
    const { versions } = await eventually(() =>
      ask<{ versions: Record<string, unknown>[] }>(`${path}/inspect`)
    )
    const heir =
      handedTo === undefined || handedTo === 'nobody' ? handedTo : owners[handedTo].publicKey
    assert.deepEqual(
      versions.map((one) => [one.ownedBy, one.handedTo]),
      [[owners[ownedBy].publicKey, heir]]
    )
  }
}

/** Everybody may put a text, but only the owner or its heir may deploy. */
export async function guardsOwnedObjects(network: Stored<WithOwners>, space: Space): Promise<void> {
  const { ask, client, expected, folder } = network
  const ordered = space === 'ordered'
  const objects = ordered ? client.ordered : client
  const code = readJson(folder, 'expected.json').sources.sign.replace("'1 '", "'4 '")
  const deploy = (key: string, owner: Owner, adopt: boolean) =>
    ask(`/v1/${space}/${key}/code?owned=true${adopt ? '&adopt=true' : ''}`, {
      method: 'POST',
      headers: proofOf(network, owner, { action: 'deploy', key, ordered, code, adopt }),
      body: JSON.stringify({ code })
    })
  const shows = (key: string, value: string) =>
    eventually(async () => assert.equal((await objects.get(key)).value, value))

  for (const [key, { value, ownedBy, handedTo }] of Object.entries(expected.owned)) {
    const entitled = handedTo ?? ownedBy
    await assert.rejects(objects.deploy(key, { code }), { code: 'NOT_OWNER' })
    for (const other of OWNERS.filter((owner) => owner !== entitled))
      for (const adopt of [false, true])
        await assert.rejects(deploy(key, other, adopt), /NOT_OWNER/)
    // With W = 1, a deploy through another node might not see this put.
    await ask(`/v1/${space}/${key}`, {
      method: 'PUT',
      headers: { 'halley-update': 'true' },
      body: JSON.stringify({ value: 'changed' })
    })
    await shows(key, value.replace('written', 'changed'))
    if (entitled === 'nobody') continue

    const isHeir = handedTo !== undefined
    if (isHeir) await assert.rejects(deploy(key, entitled, false), /NOT_OWNER/)
    await eventually(() => deploy(key, entitled, isHeir))
    await shows(key, '4 changed')
  }
}

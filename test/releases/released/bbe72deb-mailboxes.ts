// Checks the mailboxes of bbe72deb.test.ts, which both sides of a partition have changed. The sides
// of met/NAME have met under 0.8.0. Those of apart/NAME meet in the test, so today's code merges
// them by the histories and tombstones that 0.8.0 has stored.
import assert from 'node:assert/strict'
import type { User } from '@halley/client'
import { proveOwner } from 'halley'
import { eventually } from '../../support/wait.ts'
import { PENDING_MS } from './archive.ts'
import { readJson, settled } from './nodes.ts'
import type { Stored } from './stored-network.ts'

export const GROUPS = ['met', 'apart'] as const
type Group = (typeof GROUPS)[number]

interface Mailbox {
  readonly edition: number
  readonly letters: readonly string[]
  readonly by?: string
}

export interface WithMailboxes {
  readonly user: User
  readonly owner: { readonly privateKey: string; readonly publicKey: string }
  readonly says: Record<string, Mailbox>
  readonly leaseEnd: number
  readonly expiresAt: Record<Group, number>
}

/** The network of the archive, or a node into which its export was imported. */
type Target = Pick<Stored<WithMailboxes>, 'ask' | 'client' | 'expected' | 'folder' | 'shiftMs'>

const OWNED = ['owned', 'reborn']

/** The lone node has its own letters, and has heard of nothing that the others did. */
export async function hasLoneSide(target: Target): Promise<void> {
  for (const name of Object.keys(target.expected.says)) {
    const letters = ['first', name === 'stranded' ? 'odd' : 'far']
    await eventually(() => shows(target, `apart/${name}`, { edition: 1, letters }))
  }
}

/** @param isOpen on an open network, only the owner sees the names of an owned mailbox's timers */
export async function hasMailboxes(target: Target, group: Group, isOpen = false): Promise<void> {
  const { says, leaseEnd, expiresAt, owner } = target.expected
  for (const [name, mailbox] of Object.entries(says)) {
    const key = `${group}/${name}`
    await eventually(async () => {
      await shows(target, key, mailbox, name === 'stranded')
      const { upgraded, failures } = await versionsOf(target, key)
      assert.deepEqual(failures, name === 'stranded' ? ['HANDLER_THREW'] : [], key)
      for (const version of upgraded) {
        assert.equal(version.ownedBy, OWNED.includes(name) ? owner.publicKey : undefined, key)
        assert.equal(version.expiresAt, name === 'shortened' ? expiresAt[group] : undefined, key)
        const timers = version.timers?.map((timer) => [timer.name, timer.due === leaseEnd])
        const shownAs = isOpen && OWNED.includes(name) ? '(hidden 1)' : 'lease'
        assert.deepEqual(timers, [[shownAs, name === 'renewed']], key)
      }
    }, PENDING_MS)
  }
}

/**
 * Deploys edition 3, which recovers the stranded letter, and which only the owner may give to its
 * mailboxes.
 */
export async function deploysMailboxes(target: Target, group: Group): Promise<void> {
  const { ask, client, expected, folder, shiftMs } = target
  const code = readJson(folder, 'expected.json')
    .sources['mailbox with onMerge'].replace('edition: 1', 'edition: 3')
    .replace('1 === 2', '3 === 2')
  const deploy = (key: string, query = '', headers = {}) =>
    ask(`/v1/objects/${encodeURIComponent(key)}/code${query}`, {
      method: 'POST',
      headers,
      body: JSON.stringify({ code })
    })

  const stranded = `${group}/stranded`
  await deploy(stranded)
  await eventually(async () => {
    await shows(target, stranded, { edition: 3, letters: ['FIRST', 'ODD'] })
    assert.deepEqual((await versionsOf(target, stranded)).failures, [])
  })

  for (const name of OWNED) {
    const key = `${group}/${name}`
    await assert.rejects(client.deploy(key, { code }), { code: 'NOT_OWNER' })
    const proof = proveOwner(expected.owner.privateKey, Date.now() + shiftMs, {
      action: 'deploy',
      key,
      code
    })
    await deploy(key, '?owned=true', { 'halley-owner': proof })
    await eventually(() => shows(target, key, { ...expected.says[name]!, edition: 3 }))
  }
}

/**
 * A write on top of a version that 0.8.0 has stored, or that was merged from such versions,
 * replaces it.
 */
export async function addsLetters(target: Target, group: Group): Promise<void> {
  for (const name of Object.keys(target.expected.says)) {
    const key = `${group}/${name}`
    await eventually(() => settled(target, key))
    const before = (await target.client.get<Mailbox>(key)).value!
    await target.client.put(key, { value: { letter: 'new' }, update: true })
    await eventually(async () => {
      await settled(target, key)
      await shows(target, key, { ...before, letters: [...before.letters, 'new'] })
    })
  }
}

/**
 * Two homes may merge at the same time. That leaves two equal versions, which a get shows as one.
 */
async function versionsOf(target: Target, key: string) {
  const versions = (await settled(target, key)).filter(({ kind }) => kind === 'value')
  return {
    upgraded: versions.filter(({ upgradeFailure }) => upgradeFailure === undefined),
    failures: [...new Set(versions.flatMap(({ upgradeFailure }) => upgradeFailure?.code ?? []))]
  }
}

/** @param isConflict a write whose upgrade has failed is missing */
async function shows(
  { client }: Target,
  key: string,
  mailbox: Mailbox,
  isConflict = false
): Promise<void> {
  const read = await client.get(key)
  const values = (read.siblings ?? [read]).map(({ value }) => value)
  assert.deepEqual(
    [key, values, read.isConflict === true],
    [key, [{ by: null, ...mailbox }], isConflict]
  )
}

// Tests the issue tracker in a simulated network: an e-mail address belongs to one user whatever
// fails, and tenants are kept apart.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import { forReleaseIf } from '../../test/support/release.ts'
import { FAULTS, membersOf } from '../test/faults.ts'
import type Account from './account.ts'
import type Issue from './issue.ts'
import type Org from './org.ts'
import { deploy } from './run.ts'

async function start() {
  const network = await createTestNetwork({ story: false })
  await deploy(network)
  return network
}

for (const [name, fault] of Object.entries(FAULTS))
  test(
    forReleaseIf(
      name !== 'the leader is cut off',
      `one of five users gets an address while ${name}`
    ),
    async () => {
      await using network = await start()
      await network.advance('20s')
      const register = (at: number) =>
        network.nodes[at]!.as(`user${at}`)
          .object<Account>('account', `user${at}`)
          .setEmail('ann@example.com')
          .then(
            () => 'won',
            ({ code }) => code
          )
      const [leader, follower] = await membersOf(network, 'account/user0')
      const first = Promise.all(network.nodes.map((_, at) => register(at)))
      await network.advance(3)
      fault(network, leader!, follower!)
      const winners = (await first).flatMap((outcome, at) => (outcome === 'won' ? [at] : []))
      network.heal()
      leader!.restart()
      await network.advance('10s')
      // The winner already has the address, so it succeeds again.
      const again = await Promise.all(network.nodes.map((_, at) => register(at)))
      assert.deepEqual(again.toSorted(), [...Array(4).fill('UNIQUE_TAKEN'), 'won'])
      for (const at of winners) assert.equal(again[at], 'won')
    }
  )

test('a stranger, a removed member and another tenant can neither see nor change an issue', async () => {
  await using network = await start()
  const node = network.nodes[0]!
  const acme = node.as('ann').object<Org>('org', 'acme')
  await acme.create()
  await acme.add('ben')
  await node.as('ben').object<Issue>('issue', '1').open('acme', 'Fix the door')
  await acme.remove('ben')
  await node.as('eve').object<Org>('org', 'evil').create()

  const forbidden = { code: 'FORBIDDEN' }
  for (const client of [node, node.as('ben'), node.as('eve')]) {
    await assert.rejects(client.queries<typeof Issue>('issue').list('acme', ['open']), forbidden)
    await assert.rejects(client.object<Issue>('issue', '1').setStatus('closed'), forbidden)
    await assert.rejects(client.object<Org>('org', 'acme').add('eve'), forbidden)
    await assert.rejects(client.object<Org>('org', 'acme').isMember('ann'), {
      code: 'METHOD_UNKNOWN'
    })
    await assert.rejects(
      client.object<Account>('account', 'ann').setEmail('a@example.com'),
      forbidden
    )
  }
  await assert.rejects(node.as('eve').object<Issue>('issue', '1').open('evil', 'Mine'), {
    code: 'ISSUE_EXISTS'
  })
  const { items } = await node.as('ann').queries<typeof Issue>('issue').list('acme', ['open'])
  assert.deepEqual(
    items.map(({ fields }) => fields.title),
    ['Fix the door']
  )
})

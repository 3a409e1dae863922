// Tests real nodes that are started with a wrong address or a missing flag. One operator's mistake
// must not affect another cluster.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { until } from '../../support/wait.ts'
import { acquainted, get, Processes, put, type Started } from './processes.ts'

const RING = ['--placement', 'ring']

type Ring = readonly [Started, Started]

let processes: Processes
let production: Ring

before(async () => {
  processes = await Processes.create()
  production = await ring('production')
})

after(() => processes.close())

/** Starts a ring of two nodes, which is the smallest cluster. */
async function ring(name: string): Promise<Ring> {
  const first = await processes.start(`${name}-1`, [], RING)
  const nodes = [first, await processes.start(`${name}-2`, first.addresses, RING)] as const
  await acquainted(nodes)
  return nodes
}

async function membersAt({ http }: Started): Promise<number> {
  const { members } = (await (await fetch(`${http}/v1/ring`)).json()) as {
    members: readonly object[]
  }
  return members.length
}

/** Waits until a node's log matches. */
async function says(log: () => string, text: RegExp): Promise<void> {
  await until(
    () => text.test(log()),
    () => `${text} in: ${log()}`
  )
}

test('a node of one cluster that is given an address of another one stays in its own', async () => {
  const [first] = production
  const [staying, last] = await ring('staging')
  assert.equal(await put(first, 'db-host', 'db.production'), 200)
  assert.equal(await put(last, 'db-host', 'db.staging'), 200)
  await processes.stop(last)
  let log = ''
  const wrong = await processes.start('staging-2', first.addresses, RING, {
    onError: (text) => {
      log += text
    }
  })
  await says(() => log, /it belongs to another cluster.*correct --bootstrap/)
  await acquainted([staying, wrong])
  await setTimeout(2_000)
  for (const node of [...production, staying, wrong]) assert.equal(await membersAt(node), 2)
  assert.deepEqual(await get(first, 'db-host'), { status: 200, value: 'db.production' })
  assert.deepEqual(await get(wrong, 'db-host'), { status: 200, value: 'db.staging' })
  assert.equal(log.split('node-refused').length, 2, log)
})

test('a node whose --placement was forgotten takes no writes', async () => {
  const [first] = production
  let log = ''
  const odd = await processes.start('odd', first.addresses, ['--n', '1', '--r', '1', '--w', '1'], {
    onError: (text) => {
      log += text
    }
  })
  await says(() => log, /placement ring 4096, and this node xor/)
  const answer = await fetch(`${odd.http}/v1/objects/key`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{"value":1}'
  })
  assert.equal(answer.status, 503)
  assert.match(await answer.text(), /CLUSTER_MISMATCH/)
})

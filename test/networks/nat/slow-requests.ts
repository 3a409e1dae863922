// A laptop on a line of 1 Mbit/s puts and gets values that take seconds. Its servers are healthy,
// so no request may fail over, or be sent twice.
import assert from 'node:assert/strict'
import { orderedKey } from '@halley/model'
import { groupName } from '@halley/node/cores'
import { groupOf } from '@halley/order'
import type { Internet } from '../../support/internet.ts'
import { eventually, until } from '../../support/wait.ts'
import type { Scope } from './node.ts'
import { addressOf, homeOf, startAt, VISITOR } from './scenes.ts'

/**
 * The size of the values. Each takes three seconds on the line, whereas a silent server is treated
 * as down after little more than one.
 */
const BYTES = 375_000

export async function runSlowRequests(internet: Internet): Promise<void> {
  const bootstrap = [addressOf(4, 11)]
  const server = await startAt(internet, await internet.server('server 11', 11), {})
  for (const host of [12, 13])
    await startAt(internet, await internet.server(`server ${host}`, host), { bootstrap })
  const { router, laptop: machine } = await homeOf(internet, 101)
  const laptop = await startAt(internet, machine, { ...VISITOR, bootstrap })
  const sentBytes = (): number =>
    JSON.parse(internet.run(router, 'tc -json -stats qdisc show dev wan'))[0].bytes

  await eventually(() =>
    laptop.ask('put', { key: 'first', isOrdered: true, put: { value: 'small' } })
  )
  // A request that reaches a former leader has to be sent again. So the key is in a group whose
  // leader will not move.
  const names = Array.from({ length: await server.run(countGroups) }, (_, group) =>
    groupName(group)
  )
  const settled = await until(
    () => server.run(settledGroup, names),
    'a group with its preferred leader'
  )
  const keys = Array.from({ length: 1_000 }, (_, at) => `value ${at}`)
  const key = keys.find((one) => groupOf(orderedKey(one), names.length) === settled.group) as string
  for (const isOrdered of [false, true])
    await eventually(() => laptop.ask('put', { key, isOrdered, put: { value: 'small' } }))
  internet.throttle(router)
  for (const isOrdered of [false, true]) {
    const before = sentBytes()
    assert.ok(await laptop.run(putAndGet, key, BYTES, isOrdered), 'the value has changed')
    const sent = sentBytes() - before
    assert.ok(sent < 1.5 * BYTES, `${sent} bytes were sent for a value of ${BYTES}`)
  }
  console.log(`${BYTES} bytes were put and got at 1 Mbit/s, in both kinds of object`)
}

async function countGroups({ node }: Scope): Promise<number> {
  return (await node.ordered.groups()).length
}

async function settledGroup({ node }: Scope, names: readonly string[]) {
  const lists = await Promise.all(names.map((name) => node.lookup(name)))
  return (await node.ordered.groups()).find(({ group, leader }) => leader === lists[group]?.[0])
}

async function putAndGet(
  { node }: Scope,
  key: string,
  bytes: number,
  isOrdered: boolean
): Promise<boolean> {
  const store = isOrdered ? node.ordered : node
  const value = process.getBuiltinModule('node:crypto').randomBytes(bytes)
  await store.put(key, { value })
  return value.equals((await store.get(key)).value as Uint8Array)
}

// Tests a gap: a laptop's line loses every packet for 20 s. The streams of its program survive that
// on direct, hole-punched and relayed connections, although Halley treats the peers as down
// meanwhile. The streams also survive while the laptop is offline, and end when it comes back in
// another network.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import type { Status } from 'halley'
import type { Internet, Router } from '../../support/internet.ts'
import { eventually, until } from '../../support/wait.ts'
import type { Scope } from './node.ts'
import {
  addressOf,
  homeOf,
  type Kept,
  meet,
  openStream,
  readingsOf,
  SINGLE,
  serve,
  startAt,
  VISITOR
} from './scenes.ts'
import type { TestNode } from './test-node.ts'

const GAP_MS = 20_000
const BYTES = 500_000
/** Less than the time for which a stalled connection is kept. */
const MOVE_MS = 30_000

export async function runGaps(internet: Internet): Promise<void> {
  const server = await startAt(internet, await internet.server('server', 11), SINGLE)
  const visit = async (host: number, kind: Router) => {
    const { router, laptop } = await homeOf(internet, host, kind)
    return {
      router,
      node: await startAt(internet, laptop, { ...VISITOR, bootstrap: [addressOf(4, 11)] })
    }
  }
  const [{ router, node: laptop }, punched, relayed] = await Promise.all([
    visit(101, 'port-restricted'),
    visit(102, 'port-restricted'),
    visit(103, 'symmetric')
  ])
  const routes = [
    [server, 'direct', /\/tcp\/4001\/p2p\/\w+$/],
    [punched.node, 'direct', /\/udp\//],
    [relayed.node, 'first', /\/p2p-circuit\//]
  ] as const
  for (const [reader, route, address] of routes) {
    await serve(reader)
    assert.match(await meet(laptop, reader, route), address)
    await openStream(laptop)
    await laptop.run(({ kept }: Scope<Kept & Streams>) => {
      kept.all = [...(kept.all ?? []), kept.stream]
    })
  }
  const writeAll = () =>
    laptop.run(
      ({ kept }: Scope<Streams>, bytes) => kept.all.map((one) => one.send(new Uint8Array(bytes))),
      BYTES
    )

  const endGap = internet.interrupt(router)
  const gap = pause(GAP_MS).then(endGap)
  await writeAll()
  const began = performance.now()
  const failing = laptop.ask('get', { key: 'colour' }).catch(String)
  await until(async () => (await peersOf(laptop)) === 0, 'the laptop to give up its peers', GAP_MS)
  console.log(`the laptop has given up its peers after ${Math.round(performance.now() - began)} ms`)
  await Promise.all([gap, failing])
  await eventually(() => laptop.ask('put', { key: 'colour', put: { value: 'blue' } }))
  console.log(
    `it is served again ${Math.round(performance.now() - began - GAP_MS)} ms after the gap`
  )

  await writeAll()
  for (const [reader] of routes)
    await eventually(async () =>
      assert.deepEqual(await readingsOf(reader), [{ bytes: 2 * BYTES }], reader.machine.name)
    )
  console.log(
    `its streams have caught up ${Math.round(performance.now() - began - GAP_MS)} ms after the gap`
  )

  internet.disconnect(laptop.machine)
  await until(async () => (await peersOf(laptop)) === 0, 'the laptop to notice that it is offline')
  assert.deepEqual(
    await laptop.run(({ kept }: Scope<Streams>) => kept.all.map(({ status }) => status)),
    ['open', 'open', 'open']
  )
  internet.connect(laptop.machine, punched.router, 77)
  const haveEnded = () =>
    laptop.run(({ kept }: Scope<Streams>) => kept.all.every(({ status }) => status !== 'open'))
  await until(haveEnded, 'the end of the streams after a move', MOVE_MS)
  await until(
    async () => (await readingsOf(server))[0]?.end,
    'the end of the stream at the server',
    MOVE_MS
  )
}

interface Streams {
  all: Stream[]
}

async function peersOf(node: TestNode): Promise<number> {
  return (await node.ask<Status>('status')).peers
}

// A laptop on a tunnelled line of 1 Mbit/s sends a file in one piece, and stops its node at once.
// Its peer has to get all of it.
//
//   npm run nat -- slow-line [punched | relayed] [gap] [late-tunnel] [FOLDER]
//
// The peer is a server, or else a laptop to which the connection is punched or relayed. With `gap`,
// the stop begins with 20 s of silence. With `late-tunnel`, the path narrows when the connection
// has got used to large packets. With FOLDER, the peer runs that checkout of the previous release.
import assert from 'node:assert/strict'
import type { Internet } from '../../support/internet.ts'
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
  VISITOR,
  write
} from './scenes.ts'

const WINDOW_BYTES = 2 ** 21
/** More than a window, so that some of it still waits in the stream when the node stops. */
const FILE_BYTES = WINDOW_BYTES + 300_000
const GAP_MS = 20_000

export async function runSlowLine(internet: Internet, words: readonly string[]): Promise<void> {
  const checkout = words.find((word) => word.startsWith('/'))
  const route = words.find((word) => word === 'punched' || word === 'relayed')
  const bootstrap = [addressOf(4, 11)]
  const { router, laptop: machine } = await homeOf(internet, 101)
  if (!words.includes('late-tunnel')) internet.tunnel(router)
  const from = checkout && `${checkout}/dist/index.js`
  const options = { ...SINGLE, listen: bootstrap, relayBytes: 10_000_000 }
  let peer = await startAt(
    internet,
    await internet.server('server', 11),
    options,
    route ? undefined : from
  )
  const laptop = await startAt(internet, machine, { ...VISITOR, bootstrap })
  if (route !== undefined) {
    const home = await homeOf(internet, 102, route === 'punched' ? 'port-restricted' : 'symmetric')
    peer = await startAt(internet, home.laptop, { ...VISITOR, bootstrap }, from)
    await meet(laptop, peer, route === 'punched' ? 'direct' : 'first')
  }
  await serve(peer)
  await openStream(laptop)
  await openStream(laptop)
  const received = async (): Promise<number> => (await readingsOf(peer))[1]?.bytes ?? 0

  // A queue on the line makes the round trip long enough for yamux to open its window wide.
  internet.throttle(router, 40_000)
  const prelude = 4 * WINDOW_BYTES
  await write(laptop, prelude)
  await until(async () => (await received()) === prelude, 'the first file')

  internet.throttle(router)
  if (words.includes('late-tunnel')) internet.tunnel(router)
  if (words.includes('gap')) setTimeout(internet.interrupt(router), GAP_MS)
  await laptop.run(async ({ node, kept }: Scope<Kept>, bytes) => {
    kept.stream.send(new Uint8Array(bytes))
    await Promise.all([kept.stream.close(), node.stop()])
  }, FILE_BYTES)
  const expected = [0, prelude + FILE_BYTES].map((bytes) => ({ bytes, end: 'complete' }))
  await eventually(async () => assert.deepEqual(await readingsOf(peer), expected), 5_000)
  console.log(
    `${FILE_BYTES} bytes were delivered by the stop, and an idle stream has ended normally`
  )
}

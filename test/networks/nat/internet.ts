// Checks the simulated Internet itself. A test that passes because its line was not slow, or
// because no packet was really lost, would prove nothing.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { connect } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { isPrivateIp } from '@libp2p/utils'
import { type Internet, ip4, ip6, publicIp, TUNNEL_MTU } from '../../support/internet.ts'
import { until } from '../../support/wait.ts'

const PORT = 7
const HEADER_BYTES = { 4: 28, 6: 48 }
const DOWNLOAD_BYTES = 250_000

/** Answers a datagram with as many bytes as it asks for, and a connection with a download. */
const SERVER = `
  const udp = require('node:dgram').createSocket('udp6').bind(${PORT})
  udp.on('message', (bytes, from) => udp.send(Buffer.alloc(Number(String(bytes))), from.port, from.address))
  const serve = (socket) => socket.on('error', () => socket.destroy()).end(Buffer.alloc(${DOWNLOAD_BYTES}))
  require('node:net').createServer(serve).listen(${PORT}, () => console.log('ready'))`

export async function checkInternet(internet: Internet): Promise<void> {
  refusesWayOut()
  assert.deepEqual([isPrivateIp(ip4(10)), isPrivateIp(ip6(10))], [false, false])
  internet.name('both.example', ip4(10), ip6(10))
  const found = await lookup('both.example', { all: true })
  assert.deepEqual(found.map(({ address }) => address).sort(), [ip4(10), ip6(10)])

  const server = await internet.server('server', 10, [4, 6])
  await once(internet.start(server, ['--eval', SERVER]).stdout!, 'data')
  const laptop = await internet.home(
    'laptop',
    await internet.router('router', 'symmetric', 101, { versions: [6] }),
    10
  )
  const reach = (ip: string) =>
    `${process.execPath} --eval "net.connect(${PORT}, '${ip}', () => process.exit()).on('error', ({ code }) => console.log(code))"`
  assert.equal(internet.run(laptop, reach(ip6(10))), '')
  assert.equal(internet.run(laptop, reach(ip4(10))), 'ENETUNREACH\n')

  internet.tunnel(server)
  for (const version of [4, 6] as const) {
    const fits = TUNNEL_MTU - HEADER_BYTES[version]
    const { ask, answers } = asker(version)
    // Answers keep their order, so the second shows that the first is lost.
    await until(
      () => ask(fits + 1, fits).then(() => answers.length > 0),
      'an answer through the tunnel'
    )
    assert.equal(answers[0], fits)

    const endGap = internet.interrupt(server)
    await ask(1)
    endGap()
    await until(() => ask(2).then(() => answers.includes(2)), 'an answer after the gap')
    assert.ok(!answers.includes(1), 'a packet has crossed the gap')
  }

  internet.throttle(server)
  const began = performance.now()
  assert.equal((await buffer(connect(PORT, ip6(10)))).length, DOWNLOAD_BYTES)
  // A busy machine can only make the download slower than the 2 s that its bits need.
  assert.ok(performance.now() - began > 1_800, 'the line is faster than 1 Mbit/s')
}

function asker(version: 4 | 6) {
  const answers: number[] = []
  const socket = createSocket(`udp${version}`).on('message', ({ length }) => answers.push(length))
  const ask = async (...sizes: number[]): Promise<void> => {
    for (const size of sizes)
      await new Promise((resolve) =>
        socket.send(String(size), PORT, publicIp(version, 10), resolve)
      )
  }
  return { ask, answers }
}

/**
 * Checks that `new Internet()` refuses a namespace with a link that might lead out. The link is
 * harmless: its other end is in the same throwaway namespace.
 */
function refusesWayOut(): void {
  const create = `import('${import.meta.resolve('../../support/internet.ts')}').then(({ Internet }) => new Internet())`
  const script = 'ip link add name uplink type veth peer name other && "$0" --eval "$1"'
  const { stderr } = spawnSync('unshare', [
    '--net',
    '--mount',
    'sh',
    '-c',
    script,
    process.execPath,
    create
  ])
  assert.match(String(stderr), /nothing was sent, because other, uplink may lead out/)
}

// The UDP listener that the node and the servers share, and a node's ports.
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { UdpPorts } from '../src/datagrams/ports.ts'
import { listenUdp, type UdpListener, type UdpOptions } from '../src/udp.ts'

const manyAddresses = { skip: process.platform === 'darwin' && 'this machine has only 127.0.0.1' }
const hasIpv6 = Object.values(os.networkInterfaces()).some((all) =>
  all!.some(({ address }) => address === '::1')
)
const dualStack = hasIpv6 ? manyAddresses : { skip: 'this machine has no ::1' }

/** Returns the machine's addresses, which the test may change. */
function withAddresses(t: TestContext, ...ips: string[]): string[] {
  const { mock } = t.mock.method(os, 'networkInterfaces', () => ({
    lo: ips.map((address) => ({ address }))
  }))
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
  return ips
}

async function client(t: TestContext) {
  const socket = createSocket('udp4')
  t.after(() => socket.close())
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  /** Resolves to the address from which the answer comes. */
  const ask = async (ip: string, port: number): Promise<string> => {
    socket.send('x', port, ip)
    return (await once(socket, 'message', { signal: AbortSignal.timeout(LIMIT_MS) }))[1].address
  }
  return { ask, socket }
}

/**
 * A listener that returns each packet. It names the local address to answer from (`via`), unless
 * `options.remembers` leaves that to the listener.
 */
async function echo(
  t: TestContext,
  ip: string,
  options: Partial<UdpOptions> = {}
): Promise<UdpListener> {
  const listener = await listenUdp(
    { ip, port: 0 },
    (packet, { address, port }, via): void =>
      listener.send(packet, {
        ip: address.replace('::ffff:', ''),
        port,
        via: options.remembers ? undefined : via
      }),
    { onFault: assert.ifError, ...options }
  )
  t.after(listener.close)
  return listener
}

const take = (at: UdpListener['local']) => listenUdp(at, () => {}, { onFault: assert.ifError })

test(
  'a wildcard answers from the address that was asked, follows the machine, and shares its port with nobody',
  manyAddresses,
  async (t) => {
    const ips = withAddresses(t, '127.0.0.2')
    const [{ local }, { ask }] = [await echo(t, '0.0.0.0'), await client(t)]
    assert.equal(await ask('127.0.0.2', local.port), '127.0.0.2')
    ips[0] = '127.0.0.3'
    await until(
      async () => (await ask('127.0.0.3', local.port)) === '127.0.0.3',
      'the new address to answer'
    )
    assert.equal(await ask('127.0.0.2', local.port), '127.0.0.1')
    await assert.rejects(take(local), { code: 'EADDRINUSE' })
  }
)

test(
  'a listener on IPv6 takes IPv4 only if asked to, and one that remembers needs no `via`',
  dualStack,
  async (t) => {
    withAddresses(t, '127.0.0.2', '::1')
    const [{ local }, { ask }] = [
      await echo(t, '::', { isDualStack: true, remembers: true }),
      await client(t)
    ]
    assert.equal(await ask('127.0.0.1', local.port), '127.0.0.1')
    assert.equal(await ask('127.0.0.2', local.port), '127.0.0.2')
    const four = await echo(t, '0.0.0.0')
    await (await take({ ip: '::', port: four.local.port })).close()
  }
)

test('a listener takes a name, reports faults and failed sends, and ends with its signal', {
  timeout: LIMIT_MS
}, async (t) => {
  const [stopping, faults] = [new AbortController(), [] as unknown[]]
  const options = { onFault: (error: unknown) => faults.push(error), signal: stopping.signal }
  const received = () => (faults.length === 0 ? assert.fail() : Promise.reject(new Error()))
  const listener = await listenUdp({ ip: 'localhost', port: 0 }, received, options)
  t.after(listener.close)
  const { socket } = await client(t)
  for (const count of [1, 2]) {
    socket.send('x', listener.local.port, listener.local.ip)
    await until(() => faults.length === count)
  }
  const sent = (bytes: number, port: number) =>
    new Promise((resolve) =>
      listener.send(Buffer.alloc(bytes), { ip: '127.0.0.1', port }, (error) => resolve(!error))
    )
  const { port } = socket.address()
  assert.deepEqual(
    [await sent(1, port), await sent(1, 0), await sent(70_000, port)],
    [true, false, false]
  )
  stopping.abort()
  assert.equal(await sent(1, port), false)
  await listenUdp(listener.local, received, options)
  await (await take(listener.local)).close()
})

test(
  'a node reports a taken port once, and answers there when it has got it',
  manyAddresses,
  async (t) => {
    withAddresses(t, '127.0.0.2')
    const [other, { ask }] = [await echo(t, '0.0.0.0'), await client(t)]
    const { port } = other.local
    const causes: unknown[] = []
    const ports = new UdpPorts({
      answer: (packet) => packet,
      onTaken: (...told) => causes.push(told),
      onFault: assert.ifError
    })
    t.after(() => ports.close())
    const retries = t.mock.method(globalThis, 'setTimeout').mock
    // Runs the timer at once by which the node tries a taken port again after 15 s.
    const retry = async (): Promise<void> => {
      const {
        arguments: [run],
        result
      } = await until(() => retries.calls.find(({ arguments: [, ms] }) => ms === 15_000))
      retries.resetCalls()
      clearTimeout(result)
      run()
      await setImmediate()
    }
    await ports.add({ host: '0.0.0.0', port })
    await retry()
    assert.deepEqual([ports.taken, causes], [[port], [[port, `bind EADDRINUSE 0.0.0.0:${port}`]]])
    await other.close()
    await retry()
    await until(() => causes.length === 2)
    assert.deepEqual([ports.taken, causes[1]], [[], [port, undefined]])
    assert.equal(await ask('127.0.0.2', port), '127.0.0.2')
    await ports.close()
    await ports.add({ host: '0.0.0.0', port })
    await (await take(other.local)).close()
  }
)

test('an error in onFault or onSent is printed', async (t) => {
  const printed = new Set<string>()
  t.mock.method(console, 'error', (_: string, error: Error) => printed.add(error.message))
  const listener = await listenUdp({ ip: '127.0.0.1', port: 0 }, () => assert.fail('receiver'), {
    onFault: () => assert.fail('onFault')
  })
  t.after(listener.close)
  listener.send(Buffer.from('x'), listener.local, () => assert.fail('onSent'))
  await until(() => printed.size === 2)
  assert.deepEqual(printed, new Set(['onFault', 'onSent']))
})

// A node asks a router to forward its port. The router is a small server on loopback.
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { forwarderIn, Upnp } from '../src/reach/upnp.ts'

const SERVICE = 'urn:schemas-upnp-org:service:WANIPConnection:1'
const DESCRIPTION = `<root><device><serviceList>
  <service><serviceType>urn:schemas-upnp-org:service:Layer3Forwarding:1</serviceType><controlURL>/no</controlURL></service>
  <service><serviceType>${SERVICE}</serviceType><controlURL>/control</controlURL></service>
</serviceList></device></root>`

/**
 * Returns the UPnP error code with which a request is refused, if any: 718 means that another
 * machine has the port, and 725 that only permanent leases are supported. With `lost`, the request
 * is carried out, but the connection breaks before the answer.
 */
type Refuse = (request: string) => Promise<string | undefined> | string | undefined

/**
 * A fake router, which is discovered at `search`. `calls` lists the changes that it has answered.
 */
async function router(t: TestContext, refuse: Refuse, description = DESCRIPTION) {
  const calls: string[] = []
  /** The machine that each port leads to. */
  const table = new Map<string, string>()
  const server = createServer(async (request, response) => {
    if (request.url !== '/control') return void response.end(description)
    const text = Buffer.concat(await request.toArray()).toString()
    const {
      NewExternalPort: port,
      NewProtocol: protocol,
      NewInternalClient: client
    } = Object.fromEntries(
      [...text.matchAll(/<(New\w+)>([^<]*)</g)].map(([, name, value]) => [name, value])
    )
    const action = String(request.headers.soapaction).replace(`"${SERVICE}#`, '').replace('"', '')
    const entry = `${protocol} ${port}`
    if (action === 'GetSpecificPortMappingEntry')
      return void response.end(`<NewInternalClient>${table.get(entry) ?? ''}<`)
    const code = action === 'AddPortMapping' ? await refuse(text) : undefined
    if (action === 'DeletePortMapping') table.delete(entry)
    else if (code === undefined || (code === 'lost' && !table.has(entry))) table.set(entry, client)
    if (code === 'lost') return void response.destroy()
    calls.push(`${action} ${protocol} ${port}${code === undefined ? '' : ` ${code}`}`)
    response.statusCode = code === undefined ? 200 : 500
    response.end(code === undefined ? '' : `<errorCode>${code}</errorCode>`)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const ssdp = createSocket('udp4')
  ssdp.bind(0, '127.0.0.1')
  await once(ssdp, 'listening')
  const location = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  ssdp.on('message', (_, from) =>
    ssdp.send(`HTTP/1.1 200 OK\r\nLOCATION: ${location}\r\n\r\n`, from.port, from.address)
  )
  t.after(() => {
    ssdp.close()
    server.close()
    server.closeAllConnections()
  })
  return { calls, table, search: { host: '127.0.0.1', port: ssdp.address().port } }
}

it('opens the port, and closes it at the end', async (t) => {
  const { calls, search } = await router(t, () => undefined)
  const forwarded: number[] = []
  const upnp = new Upnp(4001, (port) => forwarded.push(port), search)
  await upnp.open()
  await upnp.close()
  assert.deepEqual(forwarded, [4001])
  assert.deepEqual(calls.toSorted(), [
    'AddPortMapping TCP 4001',
    'AddPortMapping UDP 4001',
    'DeletePortMapping TCP 4001',
    'DeletePortMapping UDP 4001'
  ])
})

it('takes the next port if another machine has the first one, and a lease forever if there is no other', async (t) => {
  const { calls, search } = await router(t, (request) =>
    request.includes('Port>4001<') && request.includes('ExternalPort>4001<')
      ? '718'
      : request.includes('LeaseDuration>3600<')
        ? '725'
        : undefined
  )
  const upnp = new Upnp(4001, () => {}, search)
  await upnp.open()
  t.after(() => upnp.close())
  assert.equal(upnp.state, 'the router forwards its port 4002')
  assert.ok(calls.includes('AddPortMapping TCP 4002'))
})

it('says why there is no port', async (t) => {
  const { search } = await router(t, () => '606')
  const upnp = new Upnp(4001, () => assert.fail(), search)
  await upnp.open()
  assert.equal(upnp.state, 'the router refuses to forward port 4001: error 606')
  await upnp.close()
})

describe('no port stays open', () => {
  const isUdp4001 = (request: string): boolean => /ExternalPort>4001<.*>UDP</.test(request)

  for (const [when, code, open] of [
    ['another machine has the UDP port', '718', ['TCP 4002', 'UDP 4002']],
    ['the router refuses the UDP port', '606', []],
    ['an answer is lost', 'lost', []]
  ] as const)
    it(`if ${when}`, async (t) => {
      const { table, search } = await router(t, (request) =>
        isUdp4001(request) ? code : undefined
      )
      const upnp = new Upnp(4001, () => {}, search)
      await upnp.open()
      assert.deepEqual([...table.keys()].sort(), open)
      await upnp.close()
      assert.equal(table.size, 0)
    })

  for (const code of ['718', '501'])
    it(`if a renewal ends with error ${code}`, async (t) => {
      let isRenewal = false
      const { table, search } = await router(t, (request) =>
        isRenewal && isUdp4001(request) ? code : undefined
      )
      const upnp = new Upnp(4001, () => {}, search)
      await upnp.open()
      isRenewal = true
      if (code === '718') table.set('UDP 4001', 'neighbour')
      await upnp.open()
      await upnp.close()
      assert.deepEqual([...table.values()], code === '718' ? ['neighbour'] : [])
    })

  it('if the node stops while the router is being asked', async (t) => {
    const [asked, stopping] = [Promise.withResolvers<void>(), Promise.withResolvers<undefined>()]
    const { table, calls, search } = await router(t, () => {
      asked.resolve()
      return stopping.promise
    })
    const upnp = new Upnp(4001, () => {}, search)
    const opened = [upnp.open(), upnp.open()]
    await asked.promise
    const closed = upnp.close()
    stopping.resolve(undefined)
    await Promise.all([...opened, closed, upnp.open()])
    assert.deepEqual([table.size, calls.length], [0, 4])
  })
})

it('leaves the port of another machine alone, although the refusal was lost', async (t) => {
  const { table, search } = await router(t, () => 'lost')
  table.set('TCP 4001', 'neighbour')
  const upnp = new Upnp(4001, () => assert.fail(), search)
  await upnp.open()
  await upnp.close()
  assert.deepEqual([...table], [['TCP 4001', 'neighbour']])
})

it('ignores a description of a megabyte', async (t) => {
  const { calls, search } = await router(t, () => undefined, DESCRIPTION.padEnd(2 ** 20))
  const upnp = new Upnp(4001, () => {}, search)
  await upnp.open()
  await upnp.close()
  assert.deepEqual([upnp.state, calls], ['no router answers that forwards ports', []])
})

it('never calls another machine than the one that answered', () => {
  const location = new URL('http://192.168.1.1:5000/')
  assert.equal(
    forwarderIn(DESCRIPTION.replace('>/control<', '>http://10.0.0.1/control<'), location),
    undefined
  )
  assert.equal(forwarderIn(DESCRIPTION, location)?.url.href, 'http://192.168.1.1:5000/control')
})

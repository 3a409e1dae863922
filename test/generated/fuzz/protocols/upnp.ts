// Fuzzes UPnP: a mock router gives odd answers to the node's search, odd descriptions, and odd
// answers to its calls.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { odd, oddNumber, rarelyDamaged, textOf } from '../odd.ts'
import { ROUTER } from '../place.ts'
import type { Prepare, Turn } from '../session.ts'
import { Udp } from '../wire.ts'

const PORT = 5_000
const SERVICE = 'urn:schemas-upnp-org:service:WANIPConnection:1'

export const upnp: Prepare = async (session) => {
  assert.ok(session.place.isSealed, 'a search for routers would leave the machine')
  const [group, router] = [await Udp.open('239.255.255.250', 1_900), await Udp.open(ROUTER)]
  group.socket.addMembership('239.255.255.250', session.place.host)
  group.socket.on('message', (_, { address: host, port }) =>
    session.answer('upnp', async (turn) => {
      const { random } = turn
      turn.reached('search')
      for (let count = 0; count < 4; count++) {
        const parts = odd(random, ['http://', ROUTER, ':', PORT, '/description'])
        const answer = `HTTP/1.1 200 OK\r\nLOCATION: ${[parts].flat().map(textOf).join('')}\r\n\r\n`
        router.send(turn, rarelyDamaged(random, Buffer.from(answer)), { host, port })
      }
    })
  )
  const server = createServer((request, response) =>
    session.answer('upnp', async (turn) => {
      const { random } = turn
      request.resume()
      turn.reached(request.method === 'GET' ? 'description' : 'call')
      const service = {
        serviceType: SERVICE,
        controlURL: random.pick(['/control', `http://${ROUTER}:${PORT}/`])
      }
      if (request.method === 'GET') reply(turn, response, 200, { root: { service: [service] } })
      else if (random.chance(0.5))
        reply(turn, response, 200, { NewExternalIPAddress: '198.51.100.1' })
      else
        reply(turn, response, 500, { errorCode: random.pick([718, 718, 725, oddNumber(random)]) })
    })
  )
  await once(server.listen(PORT, ROUTER).unref(), 'listening')
  return {
    flags: ['--upnp'],
    marks: ['search', 'description', 'call'],
    turns: 1,
    async talk(turn) {
      // The node searches again when its address changes.
      session.place.move()
      await turn.pause(20)
    }
  }
}

function reply(turn: Turn, response: ServerResponse, status: number, content: object): void {
  const { random } = turn
  const body = rarelyDamaged(random, Buffer.from(xml(odd(random, content))))
  const way = random.chance(0.8)
    ? 'whole'
    : random.pick(['redirect', 'reset', 'silent', 'endless'] as const)
  turn.sent(`${status}, ${way}: ${body}`)
  if (way === 'redirect') response.writeHead(302, { location: '/description' }).end()
  else if (way === 'reset')
    response.writeHead(status).write(body, () => response.socket?.resetAndDestroy())
  else if (way === 'whole') response.writeHead(status).end(body)
  else if (way === 'endless') {
    const more = () => response.write('<service>'.repeat(10_000))
    response.writeHead(status).on('drain', more)
    more()
  }
}

function xml(content: unknown): string {
  if (typeof content !== 'object' || content === null) return textOf(content)
  const elements = Object.entries(content).flatMap(([name, values]) =>
    [values].flat().map((value) => `<${name}>${Array.isArray(value) ? '' : xml(value)}</${name}>`)
  )
  return elements.join('')
}

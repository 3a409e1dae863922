// Clients that close their sending side after their requests, and still read (RFC 9112, section
// 9.6).
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { connect } from 'node:tls'
import { certify, NO_OPENSSL } from '../../../../test/support/certificate.ts'
import { until } from '../../../../test/support/wait.ts'
import { connected, served } from './served.ts'

const HEAD = '/v1/objects/k HTTP/1.1\r\nHost: localhost\r\n'
const GET = `GET ${HEAD}\r\n`
const PUT = `PUT ${HEAD}Content-Type: application/json\r\nContent-Length: 11\r\n\r\n{"value":1}`

/** The statuses of these answers. It fails if a byte is missing or repeated. */
function statusesIn(text: string): number[] {
  if (text === '') return []
  const [head, status] = /^HTTP\/1\.1 (\d{3}) .*?\r\n\r\n/s.exec(text) ?? assert.fail(text)
  const length = Number(/content-length: (\d+)/i.exec(head)?.[1])
  return [Number(status), ...statusesIn(text.slice(head.length + length))]
}

test('each complete request is carried out and answered', async (t) => {
  const { gateway, node } = await served(t)
  const send = async (requests: string): Promise<number[]> => {
    const { socket, closed } = await connected(gateway.url)
    socket.end(requests)
    return statusesIn(await closed)
  }
  const cut = PUT.slice(0, -1)
  assert.deepEqual(await Promise.all([PUT, GET, PUT + GET + PUT, PUT + cut, cut, ''].map(send)), [
    [200],
    [200],
    [200, 200, 200],
    [200, 400],
    [400],
    []
  ])
  assert.equal(node.asked.length, 6)
})

test('a put is answered over TLS, also on the fast path', { skip: NO_OPENSSL }, async (t) => {
  const { cert, key } = certify(t)
  const { gateway } = await served(t, {}, { tls: { cert, key } })
  const socket = connect(Number(new URL(gateway.url).port), '127.0.0.1', { ca: readFileSync(cert) })
  t.after(() => socket.destroy())
  let text = ''
  socket.on('data', (part) => {
    text += part
  })
  socket.write(PUT)
  await until(() => text.endsWith('}'))
  await once(socket.end(PUT), 'close')
  assert.deepEqual(statusesIn(text), [200, 200])
})

// Property tests of the SIP parser. TELEPHONE_CASES=1000000 runs that many cases from a new seed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  LARGEST,
  Message,
  parametersOf,
  readMessage,
  readUri,
  uriOf
} from '../../src/telephone/message.ts'

const numRuns = Number(process.env.TELEPHONE_CASES ?? 500)
const seed = process.env.TELEPHONE_CASES === undefined ? 7 : Date.now()

const INVITE = `INVITE sip:bob@10.0.0.1 SIP/2.0
v: SIP/2.0/UDP 10.0.0.9:5070;branch=z9hG4bK7, SIP/2.0/TCP [2001:db8::1]
f: "Ann, \\"the\\" first" <sip:ann@10.0.0.1>;tag=1
To: <sip:bob@10.0.0.1>
Call-ID: 42
CSeq: 1
 INVITE
Contact: "a, b" <sip:ann@10.0.0.9?x=1,2>, <sip:ann@home>;q=0.5
L: 3

abc`

const read = (text: string, isDatagram = true) =>
  readMessage(Buffer.from(text, 'latin1'), isDatagram)

test('compact header names, folded lines and lists are parsed', () => {
  const { message } = read(INVITE)!
  assert.equal(message.fault, undefined)
  assert.deepEqual(message.all('via'), [
    'SIP/2.0/UDP 10.0.0.9:5070;branch=z9hG4bK7',
    'SIP/2.0/TCP [2001:db8::1]'
  ])
  assert.deepEqual(message.all('contact').map(uriOf), ['sip:ann@10.0.0.9?x=1,2', 'sip:ann@home'])
  assert.equal(parametersOf(message.get('From')).get('tag'), '1')
  assert.equal(Buffer.from(message.body).toString(), 'abc')
})

test('a serialised message parses back unchanged', async () => {
  const token = fc.stringMatching(/^[-.!%*_+`'~A-Za-z0-9]{1,20}$/)
  const value = fc.stringMatching(/^[!#-+\--;=?-~\u00a0-\u00ff]{1,40}$/)
  await fc.assert(
    fc.property(
      token,
      value,
      fc.uint8Array({ maxLength: 200 }),
      fc.boolean(),
      (name, text, body, isDatagram) => {
        const { message } = read(INVITE)!
        const sent = new Message(
          { method: message.method, uri: message.uri },
          [
            ['Via', message.get('Via')],
            ['From', text],
            ['To', text]
          ],
          body
        )
        sent.set('Call-ID', text).set('CSeq', '7 INVITE').set(`X-${name}`, text)
        const bytes = sent.toBytes()
        const again = readMessage(
          Buffer.concat([bytes, Buffer.from(isDatagram ? '' : 'NEXT')]),
          isDatagram
        )
        assert.equal(again?.length, bytes.length)
        assert.deepEqual(again.message.toBytes(), bytes)
        assert.equal(again.message.get(`x-${name}`), text)
        for (let end = 0; end < bytes.length; end += 13)
          assert.equal(
            readMessage(bytes.subarray(0, end), false),
            undefined,
            'a part is not whole yet'
          )
      }
    ),
    { numRuns, seed }
  )
})

/** The message, or nothing if the parser needs more bytes or refuses with an error of its own. */
function tried(text: string, isDatagram = true): Message | undefined {
  try {
    return read(text, isDatagram)?.message
  } catch (error) {
    assert.equal(Object.getPrototypeOf(error), Error.prototype, `${error}`)
    return undefined
  }
}

test('malformed input is refused, or gives a message whose addresses can be read', async () => {
  const pieces = fc.constantFrom(
    ...INVITE.split(/(\W)/),
    '"',
    '<',
    ',',
    ' ',
    '\\',
    ':',
    ';',
    '\0',
    '\r\n',
    '\n\n'
  )
  const changed = fc.array(pieces, { maxLength: 300 }).map((parts) => parts.join(''))
  const start = fc.constantFrom('', 'INVITE sip:bob@10.0.0.1 SIP/2.0\r\n', INVITE.slice(0, -5))
  let messages = 0
  await fc.assert(
    fc.property(start, changed, fc.boolean(), (first, text, isDatagram) => {
      const message = tried(first + text, isDatagram)
      if (message === undefined) return
      messages++
      for (const header of ['From', 'Contact', 'Via']) {
        readUri(uriOf(message.get(header) ?? ''))
        parametersOf(message.get(header) ?? '')
      }
    }),
    { numRuns, seed }
  )
  assert.ok(messages > 0 && messages < numRuns, `${messages} were read`)
})

test('no repetition makes the parser slow', () => {
  const began = process.cpuUsage()
  for (const filler of [' ', '"', '<', ',', '\\', ';a', ';a="', 'a<', '\r\n ', 'a: b\r\n'])
    for (const header of ['Contact: ', 'To: ', '']) {
      const text = `${INVITE.slice(0, 32)}${header}${filler.repeat(LARGEST / filler.length)}`
      parametersOf(tried(`${text.slice(0, LARGEST - 4)}\r\n\r\n`)?.get('To') ?? '')
      parametersOf(text)
      readUri(uriOf(text))
    }
  // CPU time does not grow when the machine is busy. All texts take 0.2 s; a pattern that
  // backtracks takes seconds for each.
  const ms = process.cpuUsage(began).user / 1_000
  assert.ok(ms < 3_000, `${ms} ms`)
})

test('malformed requests get the status that SIP specifies', () => {
  for (const [from, to, status, reason] of [
    ['SIP/2.0\n', 'SIP/3.0\n', 505, 'Version Not Supported'],
    ['To: ', 'Two: ', 400, 'Missing To'],
    ['CSeq: 1', 'CSeq: 1x', 400, 'Bad CSeq'],
    ['\n INVITE', '\n BYE', 400, 'Bad CSeq'],
    ['L: 3', 'L: 4', 400, 'Bad Content-Length'],
    ['L: 3', 'L: 99999', 513, 'Message Too Large'],
    ['Contact: ', 'Contact: "', 400, 'Bad Header Contact'],
    ['Call-ID: 42', 'Call-ID: 4\0', 400, 'Bad Header Call-ID']
  ] as const) {
    const isDatagram = status !== 513
    assert.deepEqual(
      read(INVITE.replace(from, to), isDatagram)?.message.fault,
      [status, reason],
      to
    )
  }
  for (const text of ['', 'GET / HTTP/1.1\r\n\r\n', INVITE.replace('v: ', 'w: ')])
    assert.throws(() => read(text), Error, text)
})

test('addresses', () => {
  for (const [text, ...parts] of [
    ['sip:bob@10.0.0.1', 'bob', '10.0.0.1', undefined, 'UDP', false, false],
    [
      'SIP:b%6Fb:secret@Home.Example:5070;transport=TCP;lr?x=y',
      'bob',
      'home.example',
      5070,
      'TCP',
      false,
      true
    ],
    ['sip:[2001:DB8::1]:5060', '', '2001:db8::1', 5060, 'UDP', false, false],
    ['sips:bob@home.;transport=tcp;lr=on', 'bob', 'home', undefined, 'TLS', true, true],
    ['tel:+358-(9)1234;phone-context=x', '+35891234', '', undefined, 'UDP', false, false]
  ] as const) {
    const { user, host, port, protocol, isSecure, isLoose } = readUri(text)!
    assert.deepEqual([user, host, port, protocol, isSecure, isLoose], parts, text)
  }
  for (const text of ['', 'bob', 'http://home', 'sip:a@b@c', 'sip:%zz@home', 'sip:bob@'])
    assert.equal(readUri(text), undefined, text)
})

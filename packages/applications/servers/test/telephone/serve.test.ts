// Tests phones that register and call through a node, and requests that are invalid or forbidden.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { type AddressInfo, connect, createServer as createTcpServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import type { HalleyNode } from 'halley-dht'
import { certify, NO_OPENSSL } from '../../../../../test/support/certificate.ts'
import { temporaryFolder } from '../../../../../test/support/folder.ts'
import { freePort, freePorts, LAUNCHER, Programs } from '../../../../../test/support/program.ts'
import { serveAlone, serveGuarded, startServed } from '../../../../../test/support/served.ts'
import { until } from '../../../../../test/support/wait.ts'
import { Message, readMessage } from '../../src/telephone/message.ts'
import { Telephone } from '../../src/telephone/telephone.ts'
import { Users } from '../../src/telephone/users.ts'

let last = 0

/** A scripted phone that records what it receives. */
class Phone {
  readonly name: string
  /** Where it can be called. */
  contact = ''
  send: (message: Message | string) => void = () => {}
  readonly #got: Message[] = []

  constructor(name: string) {
    this.name = name
  }

  static async udp(t: TestContext, url: string, name: string, port = 0): Promise<Phone> {
    const phone = new Phone(name)
    const socket = createSocket('udp4')
    socket.bind(port, '127.0.0.1')
    await once(socket, 'listening')
    t.after(() => socket.close())
    socket.on('message', (bytes) => phone.#got.push(readMessage(bytes, true)!.message))
    phone.contact = `sip:${name}@127.0.0.1:${socket.address().port}`
    phone.send = (message) => {
      socket.send(
        message instanceof Message ? message.toBytes() : message,
        Number(new URL(url).port),
        '127.0.0.1'
      )
    }
    return phone
  }

  /** @param ca makes it use TLS, and trust this */
  static async tcp(t: TestContext, url: string, name: string, ca?: Buffer): Promise<Phone> {
    const phone = new Phone(name)
    const to = { host: '127.0.0.1', port: Number(new URL(url).port) }
    const socket = ca ? connectTls({ ...to, ca }) : connect(to)
    await once(socket, ca ? 'secureConnect' : 'connect')
    t.after(() => socket.destroy())
    let rest = Buffer.alloc(0)
    socket.on('data', (bytes: Buffer) => {
      rest = Buffer.concat([rest, bytes])
      for (let read = readMessage(rest, false); read; read = readMessage(rest, false)) {
        phone.#got.push(read.message)
        rest = rest.subarray(read.length)
      }
    })
    phone.contact = `sip:${name}@127.0.0.1:9;transport=${ca ? 'tls' : 'tcp'}`
    phone.send = (message) => socket.write(message instanceof Message ? message.toBytes() : message)
    return phone
  }

  /** A new request. Later headers replace the usual ones. */
  ask(method: string, uri: string, ...headers: [string, string][]): Message {
    const id = `${++last}`
    const request = new Message({ method, uri }, [
      ['Via', `SIP/2.0/UDP 127.0.0.1;branch=z9hG4bK${id};rport`],
      ['From', `<sip:${this.name}@home>;tag=${id}`],
      ['To', `<${uri}>`],
      ['Call-ID', id],
      ['CSeq', `1 ${method}`],
      ['Contact', `<${this.contact}>`]
    ])
    for (const [name, value] of headers) request.set(name, value)
    this.send(request)
    return request
  }

  /** Waits for a request of this method, or for a response of this status, and takes it. */
  async gets(what: string | number): Promise<Message> {
    const kinds = () => this.#got.map(({ status, method }) => status ?? method)
    await until(
      () => kinds().includes(what),
      () => `${what} at ${this.name}, which got ${kinds()}`
    )
    return this.#got.splice(kinds().indexOf(what), 1)[0]!
  }

  has(method: string): boolean {
    return this.#got.some((message) => message.status === undefined && message.method === method)
  }

  count(status: number): number {
    return this.#got.filter((message) => message.status === status).length
  }

  answer(request: Message, status: number): void {
    const response = request.answer(status, 'Answer', this.contact.replaceAll(/\D/g, ''))
    const routes = request.all('Record-Route')
    this.send(response.set('Record-Route', ...routes).set('Contact', `<${this.contact}>`))
  }

  async register(...headers: [string, string][]): Promise<Message> {
    this.ask('REGISTER', 'sip:home', ['To', `<sip:${this.name}@home>`], ...headers)
    return this.gets(200)
  }
}

const md5 = (text: string) => createHash('md5').update(text).digest('hex')

/** The answer to a challenge of digest authentication. `nc` counts the uses of its nonce. */
function proofOf(
  challenge: string,
  method: string,
  name: string,
  password: string,
  nc = '00000001'
): string {
  const [, nonce = ''] = /nonce="([^"]+)"/.exec(challenge) ?? []
  const [secret, what] = [md5(`${name}:halley:${password}`), md5(`${method}:sip:home`)]
  const response = md5(`${secret}:${nonce}:${nc}:c:auth:${what}`)
  return `Digest username="${name}", realm="halley", nonce="${nonce}", uri="sip:home", qop=auth, nc=${nc}, cnonce="c", response="${response}"`
}

test('a call rings at all phones of a user, and ends at those that did not answer', async (t) => {
  const url = await serveAlone(t, 'telephone')
  const ann = await Phone.udp(t, url, 'ann')
  const [home, office] = [await Phone.udp(t, url, 'bob'), await Phone.udp(t, url, 'bob')]
  await home.register()
  assert.equal((await office.register()).all('Contact').length, 2)

  const invite = ann.ask('INVITE', 'sip:bob@home')
  const [atHome, atOffice] = [await home.gets('INVITE'), await office.gets('INVITE')]
  assert.equal(atHome.uri, home.contact)
  assert.deepEqual(atHome.all('Record-Route'), [], 'the phones reach each other')
  home.answer(atHome, 180)
  office.answer(atOffice, 180)
  await ann.gets(180)
  office.answer(atOffice, 200)
  assert.equal((await ann.gets(200)).get('Contact'), `<${office.contact}>`)
  const cancel = await home.gets('CANCEL')
  assert.match(cancel.get('Reason'), /^SIP;cause=200;/)
  home.answer(cancel, 200)
  home.answer(atHome, 487)
  await home.gets('ACK')

  // A retransmitted INVITE gets the same response, and does not ring again.
  ann.send(invite)
  await ann.gets(200)

  const given = ann.ask('INVITE', 'sip:bob@home')
  const ringing = await home.gets('INVITE')
  home.answer(ringing, 180)
  office.answer(await office.gets('INVITE'), 486)
  await ann.gets(180)
  ann.send(given.follow('CANCEL', given.get('To')).set('Reason', 'Q.850;cause=26'))
  assert.equal((await home.gets('CANCEL')).get('Reason'), 'Q.850;cause=26')
  home.answer(ringing, 487)
  assert.equal((await ann.gets(487)).get('CSeq'), '1 INVITE')

  await home.register(['Contact', '*'], ['Expires', '0'])
  ann.ask('MESSAGE', 'sip:bob@home')
  await ann.gets(404)
})

test('a telephone behind a connection is called through it, and the whole call passes there', async (t) => {
  const url = await serveAlone(t, 'telephone')
  const [ann, bob] = [await Phone.tcp(t, url, 'ann'), await Phone.tcp(t, url, 'bob')]
  await bob.register()
  ann.ask('INVITE', 'sip:bob@home')
  const invite = await bob.gets('INVITE')
  bob.answer(invite, 200)
  const answered = await ann.gets(200)
  const inCall: [string, string][] = [
    ['To', answered.get('To')],
    ['From', answered.get('From')]
  ]
  const routes = answered.all('Record-Route').toReversed().join(', ')
  ann.ask('BYE', bob.contact, ...inCall, ['Route', routes])
  const bye = await bob.gets('BYE')
  assert.deepEqual([bye.uri, bye.all('Route')], [bob.contact, []])
  bob.answer(bye, 200)
  await ann.gets(200)
  const back = invite.all('Record-Route').join(', ')
  bob.ask('BYE', ann.contact, ['To', answered.get('From')], ['Route', back])
  await ann.gets('BYE')
})

test('a long request goes by UDP, and also by TCP if that gets no response', async (t) => {
  const url = await serveAlone(t, 'telephone')
  const port = await freePorts(1)
  const [ann, bob] = [await Phone.udp(t, url, 'ann'), await Phone.udp(t, url, 'bob', port)]
  await bob.register()
  const long: [string, string] = ['Subject', 'x'.repeat(1_000)]
  ann.ask('MESSAGE', 'sip:bob@home', long)
  // The third datagram follows the attempt to connect, which is refused.
  await bob.gets('MESSAGE')
  await bob.gets('MESSAGE')
  bob.answer(await bob.gets('MESSAGE'), 200)
  await ann.gets(200)

  let received = ''
  const server = createTcpServer((socket) => {
    t.after(() => socket.destroy())
    socket.on('data', (bytes) => (received += bytes))
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  ann.ask('OPTIONS', 'sip:bob@home')
  await bob.gets('OPTIONS')
  ann.ask('INVITE', 'sip:bob@home', long)
  const datagram = await bob.gets('INVITE')
  assert.deepEqual(datagram.all('Record-Route'), [], 'a call by UDP does not depend on the proxy')
  const { message } = await until(() => readMessage(Buffer.from(received), false), 'the request')
  assert.deepEqual(
    [message.method, message.get('Via')],
    ['INVITE', datagram.get('Via').replace('UDP', 'TCP')]
  )
  assert.equal(message.all('Record-Route').length, 2, 'the proxy stays between the two protocols')
  bob.answer(message, 486)
  await ann.gets(486)
  await until(() => received.includes('ACK sip:'), 'the ACK')
})

test('only a user with the password registers and calls under the name', async (t) => {
  const url = await serveAlone(t, 'telephone')
  const set = async (user: string, body = '') => {
    const headers = { authorization: `Basic ${btoa(user)}` }
    return (await fetch(url, { method: 'PUT', headers, body })).status
  }
  assert.deepEqual(
    [await set('ann:old'), await set('ann:new'), await set('ann:old', 'new')],
    [200, 401, 200]
  )
  assert.deepEqual([await set('ann:'), await set('a b:c')], [400, 400])

  const [ann, bob] = [await Phone.udp(t, url, 'ann'), await Phone.udp(t, url, 'bob')]
  const asked: [string, string] = ['To', '<sip:ann@home>']
  ann.ask('REGISTER', 'sip:home', asked)
  const challenge = (await ann.gets(401)).get('WWW-Authenticate')
  const proof = proofOf(challenge, 'REGISTER', 'ann', 'new')
  await ann.register(['Authorization', proof])
  for (const wrong of [proof, proofOf(challenge, 'REGISTER', 'ann', 'old', '00000002')]) {
    ann.ask('REGISTER', 'sip:home', asked, ['Authorization', wrong])
    await ann.gets(401)
  }
  await bob.register()
  ann.ask('INVITE', 'sip:bob@home')
  const needed = (await ann.gets(407)).get('Proxy-Authenticate')
  ann.ask('INVITE', 'sip:bob@home', [
    'Proxy-Authorization',
    proofOf(needed, 'INVITE', 'ann', 'new')
  ])
  assert.equal((await bob.gets('INVITE')).get('Proxy-Authorization'), '')
})

test('requests that are wrong or not allowed get the answer of SIP', async (t) => {
  const url = await serveAlone(t, 'telephone')
  const ann = await Phone.udp(t, url, 'ann')
  const { host } = new URL(url)
  const bob = 'sip:bob@home'
  for (const [status, method, uri, ...headers] of [
    [420, 'REGISTER', 'sip:home', ['Require', 'magic']],
    [400, 'INVITE', bob, ['Max-Forwards', '1e1']],
    [400, 'INVITE', bob, ['From', '<sip:eve@home>;tag=1\r\nFrom: <sip:boss@home>;tag=1']],
    [404, 'INVITE', bob],
    [416, 'INVITE', 'sips:bob@home'],
    [420, 'INVITE', bob, ['Proxy-Require', 'magic']],
    [483, 'INVITE', bob, ['Max-Forwards', '0']],
    [400, 'INVITE', bob, ['Max-Forwards', 'many']],
    [400, 'INVITE', bob, ['CSeq', '1 BYE']],
    [400, 'INVITE', bob, ['Contact', '"']],
    [403, 'INVITE', bob, ['Route', '<sip:127.0.0.1:9;lr>']],
    [403, 'BYE', 'sip:victim@127.0.0.1:9', ['To', '<sip:victim@127.0.0.1:9>;tag=1']],
    [481, 'CANCEL', bob],
    [400, 'REGISTER', 'sip:home', ['Contact', 'nonsense']],
    [200, 'OPTIONS', `sip:${host}`]
  ] as [number, string, string, ...[string, string][]][]) {
    ann.ask(method, uri, ...headers)
    await ann.gets(status)
  }
  for (const nonsense of ['nonsense', '\r\n\r\n', 'INVITE sip:bob@home SIP/2.0\r\n\r\n'])
    ann.send(nonsense)

  // A phone that echoes whatever it gets.
  await ann.register()
  ann.ask('MESSAGE', 'sip:ann@home')
  for (let time = 0; time < 2; time++) ann.send(await ann.gets('MESSAGE'))
  await ann.gets(482)

  const caller = await Phone.tcp(t, url, 'ann')
  const message = caller.ask('MESSAGE', bob).toBytes().toString()
  caller.send(message.replace('z9hG4bK', 'z9hG4bK.').replace('Length: 0', 'Length: 99999'))
  await caller.gets(404)
  await caller.gets(513)
})

test('with --redirect callers are told where the phones are', async (t) => {
  const url = await serveAlone(t, 'telephone', '--redirect')
  const [ann, bob] = [await Phone.udp(t, url, 'ann'), await Phone.udp(t, url, 'bob')]
  await bob.register()
  ann.ask('INVITE', 'sip:bob@home')
  assert.equal((await ann.gets(302)).get('Contact'), `<${bob.contact}>;q=1`)
})

test('with a list of users, only these register and call, with the passwords of the list', async (t) => {
  const { url, users } = await serveGuarded(t, 'telephone', 'write ann:one\nread bob:two')
  const register = async (name: string, password: string, status: number) => {
    const phone = await Phone.udp(t, url, name)
    const to: [string, string] = ['To', `<sip:${name}@home>`]
    phone.ask('REGISTER', 'sip:home', to)
    const challenge = (await phone.gets(401)).get('WWW-Authenticate')
    phone.ask('REGISTER', 'sip:home', to, [
      'Authorization',
      proofOf(challenge, 'REGISTER', name, password)
    ])
    await phone.gets(status)
    return phone
  }
  const [ann, , eve] = [
    await register('ann', 'one', 200),
    await register('bob', 'two', 401),
    await register('eve', '', 401)
  ]
  await register('ann', 'guess', 401)
  for (const user of ['eve:mine', 'ann:one'])
    assert.equal(
      (await fetch(url, { method: 'PUT', headers: { authorization: `Basic ${btoa(user)}` } }))
        .status,
      403
    )
  eve.ask('MESSAGE', 'sip:ann@home')
  await eve.gets(407)
  const write = async (name: string, password: string) => {
    const phone = await Phone.udp(t, url, name)
    phone.ask('MESSAGE', 'sip:ann@home')
    const proof = proofOf(
      (await phone.gets(407)).get('Proxy-Authenticate'),
      'MESSAGE',
      name,
      password
    )
    phone.ask(
      'MESSAGE',
      'sip:ann@home',
      ['Proxy-Authorization', proof],
      ['p-asserted-identity', '<sip:boss@home>']
    )
    return phone
  }
  await write('bob', 'two')
  assert.deepEqual((await ann.gets('MESSAGE')).all('P-Asserted-Identity'), [])

  // The phone of a removed user rings no more. Cy's password shows that the new list is in use.
  writeFileSync(users, 'read cy:three')
  await until(async () => {
    const cy = await write('cy', 'three')
    await until(() => cy.count(404) + cy.count(407) > 0, 'a refusal')
    return cy.count(404) > 0
  }, 'that ann is unknown')
})

/**
 * The caller hangs up, and so does the callee: both follow the route that the proxies have
 * recorded. Returns the transport of each hop of that route.
 */
async function hangUp(caller: Phone, callee: Phone, invite: Message, answered: Message) {
  const routes = answered.all('Record-Route').toReversed()
  const call: [string, string] = ['Call-ID', invite.get('Call-ID')]
  caller.ask('BYE', callee.contact, call, ['To', answered.get('To')], ['Route', routes.join(', ')])
  assert.deepEqual((await callee.gets('BYE')).all('Route'), [])
  callee.ask(
    'BYE',
    caller.contact,
    call,
    ['To', answered.get('From')],
    ['Route', invite.all('Record-Route').join(', ')]
  )
  await caller.gets('BYE')
  return routes.map((route) => /transport=(\w+)/.exec(route)?.[1] ?? 'udp')
}

test('a call between two machines and two protocols may ring for long, and survives a restart', async (t) => {
  const programs = new Programs()
  t.after(() => programs.stop('SIGTERM'))
  const [here, there] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
  const { bootstrap } = await startServed(programs, 'telephone', here)
  const second = ['--data', temporaryFolder(t), ...bootstrap]
  const { program } = await startServed(programs, 'telephone', there, ...second)
  const [ann, bob] = [
    await Phone.udp(t, `http://${here}`, 'ann'),
    await Phone.tcp(t, `http://${there}`, 'bob')
  ]
  // Her router hides her, so that only the machine at which she registers can reach her.
  const cat = await Phone.udp(t, `http://${there}`, 'cat')
  await Promise.all([bob.register(), cat.register(['Contact', '<sip:cat@127.0.0.1:9>'])])
  ann.ask('INVITE', 'sip:bob@home', ['Route', '<sip:proxy.invalid;lr>'])
  const invite = await bob.gets('INVITE')
  bob.answer(invite, 180)
  await ann.gets(180)
  // Longer than a connection may take to open.
  await pause(3_500)
  bob.answer(invite, 200)
  const protocols = await hangUp(ann, bob, invite, await ann.gets(200))
  assert.deepEqual(protocols, ['udp', 'tcp', 'tcp'])

  await program.stop('SIGTERM')
  await startServed(programs, 'telephone', there, ...second)
  await until(async () => {
    ann.ask('MESSAGE', 'sip:cat@home')
    await pause(500)
    return cat.has('MESSAGE')
  }, 'a message through a flow from before the restart')
})

test('over TLS, a sips: call reaches only the phones that have TLS too', {
  skip: NO_OPENSSL
}, async (t) => {
  const { cert, key } = certify(t)
  const tls = ['--tls-cert', cert, '--tls-key', key, '--name', 'Localhost']
  const { url } = await serveGuarded(t, 'telephone', 'write *', ...tls)
  const ca = readFileSync(cert)
  const [ann, bob] = [await Phone.tcp(t, url, 'ann', ca), await Phone.tcp(t, url, 'bob', ca)]
  const [desk, cat] = [await Phone.udp(t, url, 'bob'), await Phone.tcp(t, url, 'cat')]
  for (const phone of [bob, desk, cat]) await phone.register()
  ann.ask('INVITE', 'sips:bob@home')
  const invite = await bob.gets('INVITE')
  assert.match(invite.get('Record-Route'), /@localhost:/)
  bob.answer(invite, 200)
  assert.deepEqual(await hangUp(ann, bob, invite, await ann.gets(200)), ['tls', 'tls'])
  ann.ask('INVITE', 'sips:cat@home')
  await ann.gets(480)
  assert.equal(desk.has('INVITE'), false)
  await assert.rejects(
    fetch(url.replace('https', 'http'), { method: 'PUT' }),
    'a password is not taken without TLS'
  )
})

test('phones that register in the same instant all succeed, as old and odd ones do', async (t) => {
  const names = Array.from({ length: 100 }, (_, at) => `phone${at}`)
  const { url } = await serveGuarded(
    t,
    'telephone',
    `write *\n${[...names, 'zoë'].map((name) => `write ${name}:pw`).join('\n')}`
  )
  const challenged = async (phone: Phone) => {
    phone.ask('REGISTER', 'sip:home', ['To', `<sip:${phone.name}@home>`])
    return (await phone.gets(401)).get('WWW-Authenticate')
  }
  const phones = await Promise.all(names.map((name) => Phone.tcp(t, url, name)))
  await Promise.all(
    phones.map(async (phone) =>
      phone.register([
        'Authorization',
        proofOf(await challenged(phone), 'REGISTER', phone.name, 'pw')
      ])
    )
  )

  const zoe = await Phone.udp(t, url, Buffer.from('zoë').toString('latin1'))
  const [, nonce] = /nonce="([^"]+)"/.exec(await challenged(zoe))!
  const response = md5(`${md5('zoë:halley:pw')}:${nonce}:${md5('REGISTER:sip:home')}`)
  const withoutQop = `Digest username="${zoe.name}", realm="halley", nonce="${nonce}", uri="sip:home", response="${response}"`
  await zoe.register(['Authorization', withoutQop])
  zoe.ask('REGISTER', 'sip:home', ['To', `<sip:${zoe.name}@home>`], ['Authorization', withoutQop])
  assert.match((await zoe.gets(401)).get('WWW-Authenticate'), /stale=true/)

  // It sends from one port and listens at another, and its Via has all the spaces that the grammar
  // allows.
  const [ear, mouth] = [await Phone.udp(t, url, 'bob'), await Phone.udp(t, url, 'bob')]
  const via = `SIP / 2.0 / UDP 127.0.0.1 : ${ear.contact.split(':').at(-1)} ; branch = z9hG4bKodd`
  mouth.ask(
    'REGISTER',
    'sip:home',
    ['To', '<sip:bob@home>'],
    ['Via', via],
    ['Contact', `<${ear.contact}?Subject=x>`]
  )
  await ear.gets(200)
  const theirs = 'Digest realm="elsewhere", username="x"'
  mouth.ask('MESSAGE', 'sip:bob@home', ['Proxy-Authorization', theirs])
  const message = await ear.gets('MESSAGE')
  assert.deepEqual([message.uri, message.get('Proxy-Authorization')], [ear.contact, theirs])
  ear.answer(message, 503)
  await mouth.gets(500)
  // A tag does not get a caller past the password.
  zoe.ask('MESSAGE', `sip:bob@${new URL(url).host}`, ['To', '<sip:bob@home>;tag=1'])
  await zoe.gets(407)
})

test('a sips: call passes between two machines only if they trust each other', {
  skip: NO_OPENSSL
}, async (t) => {
  const { cert, key } = certify(t)
  const programs = new Programs()
  t.after(() => programs.stop('SIGTERM'))
  const start = async (trusted: string | undefined, ...args: readonly string[]) => {
    const node = [
      '--data',
      temporaryFolder(t),
      '--http',
      '127.0.0.1:0',
      '--workers',
      '1',
      '--json',
      ...args
    ]
    const words = [
      'serve',
      'telephone',
      '--address',
      '127.0.0.1:0',
      '--tls-cert',
      cert,
      '--tls-key',
      key,
      ...node
    ]
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: trusted }
    const program = programs.start(process.execPath, [LAUNCHER, ...words], { env })
    const { application, addresses } = JSON.parse(await program.says('"started"'))
    return { program, url: application as string, address: addresses[0] as string }
  }
  const trusting = await start(cert)
  const wary = await start(undefined, '--bootstrap', trusting.address)
  const ca = readFileSync(cert)
  const [ann, bob] = [
    await Phone.tcp(t, trusting.url, 'ann', ca),
    await Phone.tcp(t, wary.url, 'bob', ca)
  ]
  await Promise.all([ann.register(), bob.register()])

  bob.ask('INVITE', 'sips:ann@home')
  await bob.gets(480)
  await wary.program.prints('the certificate of 127.0.0.1')
  assert.equal(ann.has('INVITE'), false)

  ann.ask('INVITE', 'sips:bob@home')
  const invite = await bob.gets('INVITE')
  assert.deepEqual(
    invite
      .all('Via')
      .slice(0, 2)
      .map((via) => via.split(' ')[0]),
    ['SIP/2.0/TLS', 'SIP/2.0/TLS']
  )
  bob.answer(invite, 200)
  const answered = await ann.gets(200)
  const routes = answered.all('Record-Route').toReversed().join(', ')
  ann.ask(
    'BYE',
    bob.contact,
    ['Call-ID', invite.get('Call-ID')],
    ['To', answered.get('To')],
    ['Route', routes]
  )
  bob.answer(await bob.gets('BYE'), 200)
  assert.equal((await ann.gets(200)).get('CSeq'), '1 BYE')
})

test('beyond 5,000 waiting registrations, phones are told when to come back, and none that waits is lost', async (t) => {
  const { promise: stored, resolve: store } = Promise.withResolvers<void>()
  const ask = () => stored.then(() => ({}))
  const users = new Users({ get: ask, put: ask } as unknown as HalleyNode)
  const [server, stopping] = [createServer(), new AbortController()]
  const telephone = new Telephone({ id: 'node', peers: () => [] }, users, {
    server,
    stopping: stopping.signal
  })
  server.listen({ port: await freePort(), host: '127.0.0.1', signal: stopping.signal })
  t.after(() => stopping.abort())
  await telephone.listening
  const phone = await Phone.tcp(
    t,
    `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    'ann'
  )
  const register = () => phone.ask('REGISTER', 'sip:home', ['To', '<sip:ann@home>'])
  // 32 are being stored.
  const requests = Array.from({ length: 32 + 5_000 + 1 }, register)
  const refusal = await phone.gets(503)
  assert.equal(refusal.get('Call-ID'), requests.at(-1)!.get('Call-ID'))
  assert.match(refusal.get('Retry-After'), /^[1-6]?\d$/)
  store()
  await until(
    () => phone.count(200) === 5_032,
    () => `all answers, and not ${phone.count(200)}`
  )
  register()
  await until(() => phone.count(200) === 5_033)
  assert.equal(phone.count(503), 0)
})

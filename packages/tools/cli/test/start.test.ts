// Tests `halley start` in a real process: its flags, its log, and its clean stop.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER, Program } from '../../../../test/support/program.ts'
import { captured, GREETING, running } from './captured.ts'

const ALONE = ['--n', '1', '--r', '1', '--w', '1', '--workers', '1', '--json']

interface Started extends Program {
  readonly http: string
  readonly data: string
  readonly address: string
}

async function started(t: TestContext, ...more: string[]): Promise<Started> {
  const data = join(temporaryFolder(t), 'data')
  const node = running(t, ['start', '--data', data, '--http', '127.0.0.1:0', ...ALONE, ...more])
  const { event, http, addresses } = JSON.parse(await node.says('"started"'))
  assert.equal(event, 'started')
  return Object.assign(node, { http, data, address: addresses[0] })
}

test('a node starts, answers every command, and stops cleanly on SIGTERM', async (t) => {
  const node = await started(t)
  const at = ['--node', node.http]
  const put = await captured('put', 'greeting', '--code', GREETING, ...at)
  assert.equal(put.code, 0, put.err)
  assert.match(put.out, /^stored greeting\n {2}version /)
  const got = await captured('get', 'greeting', ...at, '--json')
  assert.deepEqual(JSON.parse(got.out).value, { value: 'Hello world!', gets: 1 })
  assert.match(
    (await captured('inspect', 'greeting', ...at)).out,
    /sha256 [0-9a-f]{64}\n {2}handlers +onGet/
  )
  assert.equal((await captured('lookup', 'greeting', ...at)).code, 0)
  assert.equal((await captured('peers', ...at)).code, 0)
  assert.match((await captured('status', ...at)).out, /puts 1/)
  assert.match((await captured('hints', ...at)).out, /^no copies are kept for other nodes/)
  assert.equal((await captured('delete', 'greeting', '--payload', '"why not"', ...at)).code, 0)
  const gone = await captured('get', 'greeting', ...at)
  assert.equal(gone.code, 1)
  assert.match(gone.err, /NOT_FOUND/)
  assert.equal((await captured('put', 'nothing', '--value', 'null', ...at)).code, 0)
  assert.equal(JSON.parse((await captured('get', 'nothing', ...at, '--json')).out).value, null)
  const large = join(node.data, 'large.json')
  await writeFile(large, JSON.stringify('x'.repeat(7_000_000)))
  assert.match((await captured('put', 'large', '--value-file', large, ...at)).err, /BODY_TOO_LARGE/)
  node.child.kill('SIGTERM')
  assert.deepEqual(await node.ended, { code: 0, signal: null })
  const log = node.err.trimEnd().split('\n')
  assert.deepEqual(
    log
      .map((line) => JSON.parse(line))
      .flatMap(({ level, event }) => (event === 'request' ? [] : [[level, event]])),
    [
      ['info', 'started'],
      ['info', 'stopping']
    ]
  )
  await node.says('"stopped"')
})

test('the log has a line for each event, with its time, also as text', async (t) => {
  const node = await started(t, '--log', 'text', '--owner-cpu', '777')
  await node.complains('\n')
  const time = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/
  assert.match(
    node.err,
    new RegExp(`${time.source} info  node \\S+ has started: .* n=1 .*ownerCpuMs=777\n$`)
  )
})

const full = process.platform !== 'linux' && 'only Linux has a file that is always full'
test('a node continues if its log cannot be written', { skip: full }, async (t) => {
  const data = join(temporaryFolder(t), 'data')
  const args = [LAUNCHER, 'start', '--data', data, '--http', '127.0.0.1:0', ...ALONE]
  const node = new Program('sh', ['-c', 'exec "$0" "$@" 2>/dev/full', process.execPath, ...args])
  t.after(() => node.stop('SIGKILL'))
  const { http } = JSON.parse(await node.says('http'))
  assert.equal((await fetch(`${http}/v1/objects/k`)).status, 404)
  assert.equal((await fetch(`${http}/healthz`)).status, 200)
  assert.equal(await node.stop(), 0)
})

test('concurrent versions are shown with the command that replaces them', async (t) => {
  const node = await started(t)
  const at = ['--node', node.http]
  const absent = await captured('get', "it's", '--json', ...at)
  const ofNothing = JSON.parse(absent.err).error.context
  for (const value of ['1', '{"$bigint": "2"}'])
    await captured('put', "it's", '--value', value, '--context', ofNothing, ...at)
  const { code, out, err } = await captured('get', "it's", ...at)
  assert.equal(code, 1)
  assert.match(err, /\(CONFLICT\)$/)
  const json = await captured('get', "it's", '--json', ...at)
  assert.deepEqual([json.code, JSON.parse(json.out).siblings.length], [1, 2])
  assert.match(out, /^2 concurrent versions/)
  assert.match(out, /\{"\$bigint":"2"\}/)
  const context = /halley put 'it'\\''s' --value … --context (\S+)$/.exec(out)?.[1]
  assert(context !== undefined)
  assert.ok(
    (await captured('inspect', "it's", ...at)).out.includes(`--value … --context ${context}\n`)
  )
  await captured('put', "it's", '--value', '3', '--context', context, ...at)
  assert.match((await captured('get', "it's", ...at)).out, /^3\n {2}version/)
})

test('a node accepts the host names of --http-host, and no others', async (t) => {
  const node = await started(t, '--http-host', 'node7.example')
  const { port } = new URL(node.http)
  const healthOf = (host: string) =>
    new Promise((resolve, reject) => {
      const asking = request(
        { port, host: '127.0.0.1', path: '/healthz', headers: { host } },
        (response) => response.resume().on('end', () => resolve(response.statusCode))
      )
      asking.on('error', reject).end()
    })
  assert.equal(await healthOf('node7.example:7070'), 200)
  assert.equal(await healthOf('node8.example:7070'), 403)
})

test('a node enforces --object-cpu, and says when to try again', async (t) => {
  const node = await started(t, '--object-cpu', '1', '--handler-percent', '200')
  const at = ['--node', node.http]
  const code = join(node.data, '..', 'burner.js')
  await writeFile(code, 'export default { onGet () { for (;;); } }')
  assert.equal((await captured('put', 'burner', '--code', code, ...at)).code, 0)
  assert.match((await captured('get', 'burner', ...at)).err, /INSTRUCTIONS_EXCEEDED/)
  const { code: exit, err } = await captured('get', 'burner', ...at)
  assert.equal(exit, 1)
  assert.match(err, /used their CPU, 1 ms a minute; try again in \d+ s \(BUDGET_EXCEEDED\)$/)
  const { out } = await captured('inspect', 'burner', ...at)
  assert.match(
    out,
    /used there +\d,000 of 1,000 µs of CPU in the last minute; refused for another \d+ s\n/
  )
})

test('a node stops cleanly when its lifeline ends', async (t) => {
  const node = await started(t, '--lifeline')
  node.child.stdin?.end()
  assert.deepEqual(await node.ended, { code: 0, signal: null })
})

test('a used port or a bad address ends start with exit code 1 and one line', async (t) => {
  const other = createServer()
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve))
  t.after(() => other.close())
  const { port } = other.address() as AddressInfo
  const folder = temporaryFolder(t)
  for (const [args, code] of [
    [['--http', `127.0.0.1:${port}`], 'PORT_IN_USE'],
    [['--listen', `/ip4/127.0.0.1/tcp/${port}`], 'PORT_IN_USE'],
    [['--listen', 'nonsense'], 'BAD_MULTIADDR'],
    [['--bootstrap', '/ip4/127.0.0.1'], 'BAD_MULTIADDR'],
    [['--data', GREETING], 'NOT_A_FOLDER|IDENTITY_FILE']
  ] as const) {
    const { code: exit, err } = await captured(
      ...['start', '--data', join(folder, 'x'), '--http', '127.0.0.1:0', '--workers', '1', ...args]
    )
    assert.equal(exit, 1, args.join(' '))
    assert.match(err, new RegExp(`^halley: [^\n]+ \\((${code})\\)$`))
  }
})

test('a data folder that another node uses is refused', async (t) => {
  const node = await started(t)
  const second = running(t, ['start', '--data', node.data, '--http', '127.0.0.1:0', ...ALONE])
  const outcome = await Promise.race([second.ended, second.says('"started"')])
  assert.deepEqual(outcome, { code: 1, signal: null })
  assert.equal(JSON.parse(second.err).error.code, 'FOLDER_IN_USE')
})

test('a node with tokens serves commands that give one, and reads them from its file', async (t) => {
  const tokens = join(temporaryFolder(t), 'tokens')
  await writeFile(tokens, '\ufeff# ours\r\nwrite "first" # the shop\r\noperate second\r\n')
  const node = await started(t, '--tokens', tokens, '--http-admin', '127.0.0.1:0')
  const { httpAdmin } = JSON.parse(node.lines[0]!)
  const at = ['--node', node.http]
  assert.match(
    (await captured('put', 'k', '--value', '1', ...at)).err,
    /--token or HALLEY_TOKEN \(TOKEN_INVALID\)$/
  )
  for (const token of ['first', ' second\n', `@${tokens}`])
    assert.equal(
      (await captured('put', 'k', '--value', '1', ...at, '--token', token)).code,
      0,
      token
    )
  assert.equal((await captured('get', 'k', ...at, '--token', 'first')).code, 0)
  assert.match((await captured('status', ...at, '--token', 'second')).err, /\(ADMIN_ONLY\)$/)
  assert.equal((await captured('status', '--node', httpAdmin, '--token', 'second')).code, 0)
  assert.match(
    (await captured('repair', '--all', '--node', httpAdmin, '--token', 'first')).err,
    /RIGHT_MISSING/
  )
  assert.match(
    (await captured('get', 'k', ...at, '--token', `@${tokens}x`)).err,
    /\(FILE_UNREADABLE\)$/
  )
  await writeFile(tokens, '# none')
  assert.match(
    (await captured('get', 'k', ...at, '--token', `@${tokens}`)).err,
    /has no token \(FILE_INVALID\)$/
  )
})

test('a node that everybody may use from other machines needs --insecure, and says so in its status', async (t) => {
  const data = join(temporaryFolder(t), 'data')
  const refused = await running(t, ['start', '--data', data, '--http', '0.0.0.0:0']).result()
  assert.equal(refused.code, 2)
  assert.match(refused.err, /--tokens <file>.*--insecure.*NODE_EXPOSED/)
  assert.equal(existsSync(data), false)
  // The last --http counts.
  const node = await started(t, '--http', '0.0.0.0:0', '--insecure')
  const { port } = new URL(node.http)
  const { out } = await captured('status', '--node', `127.0.0.1:${port}`)
  assert.match(out, /everybody who reaches this address may use it: start the node with --tokens/)
})

// Tests the BitTorrent flags of `halley start`, and the commands of `halley tracker`.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { freePort } from '../../../../test/support/program.ts'
import { rawClient } from '../../../applications/bittorrent/test/mainline/clients.ts'
import { captured, running } from './captured.ts'

async function startTracker(t: TestContext, ...more: string[]) {
  const quiet = [
    '--n',
    '1',
    '--r',
    '1',
    '--w',
    '1',
    '--workers',
    '1',
    '--json',
    '--http',
    '127.0.0.1:0'
  ]
  const node = running(t, [
    'start',
    '--data',
    temporaryFolder(t),
    ...quiet,
    '--tracker',
    '127.0.0.1:0',
    ...more
  ])
  const { http, bittorrent } = JSON.parse(await node.says('"started"'))
  return { node, http, bittorrent }
}

test('start --bittorrent --tracker prints its addresses, serves clients, and stops cleanly', async (t) => {
  const folder = temporaryFolder(t)
  const object = join(folder, 'mine.aso.js')
  await writeFile(
    object,
    `export default {
      announced: 0,
      onUpdate() { this.announced++ },
      onGet: () => ({ seeds: new Uint8Array([192, 0, 2, 1, 26, 225]), leechers: new Uint8Array() })
    }`
  )
  const quiet = [
    '--n',
    '1',
    '--r',
    '1',
    '--w',
    '1',
    '--workers',
    '1',
    '--json',
    '--http',
    '127.0.0.1:0'
  ]
  // The node listens on this TCP port, and would bind the UDP port of the same number too, which
  // BitTorrent needs.
  const port = await freePort()
  const places = [
    '--listen',
    `/ip4/127.0.0.1/tcp/${port}`,
    '--bittorrent',
    `127.0.0.1:${port}`,
    '--tracker',
    '127.0.0.1:0',
    '--tracker-proxy',
    '127.0.0.1',
    '--tracker-object',
    object,
    '--announce-rate',
    '7'
  ]
  const node = running(t, ['start', '--data', join(folder, 'data'), ...quiet, ...places])
  const { bittorrent, http } = JSON.parse(await node.says('"started"'))
  assert.match(bittorrent.mainline[0], /^127\.0\.0\.1:\d+$/)
  const asked = `info_hash=${'a'.repeat(20)}&peer_id=${'b'.repeat(20)}&port=7001&left=1`
  const headers = { 'x-forwarded-for': '192.0.2.7' }
  const answer = await fetch(`http://${bittorrent.tracker}/announce?${asked}`, { headers })
  const text = Buffer.from(await answer.arrayBuffer()).toString('latin1')
  assert.ok(text.includes('5:peers6:\xc0\0\x02\x01\x1a\xe1'), 'what the given object says')
  assert.ok(text.includes('external ip4:\xc0\0\x02\x07'), 'whom the proxy asks for')
  const metrics = await (await fetch(`${http}/metrics`)).text()
  assert.match(metrics, /^halley_bittorrent_tracker_announcements_total 1$/m)
  assert.match(metrics, /^halley_bittorrent_swarms 1$/m)
  node.child.kill('SIGTERM')
  assert.deepEqual(await node.ended, { code: 0, signal: null })
  assert.doesNotMatch(node.err, /"level":"(?:warn|error)"/)
})

const skip = process.platform === 'darwin' && 'this machine has only 127.0.0.1'
test('start with two --tracker addresses serves one tracker at both', { skip }, async (t) => {
  const folder = temporaryFolder(t)
  const quiet = [
    '--n',
    '1',
    '--r',
    '1',
    '--w',
    '1',
    '--workers',
    '1',
    '--json',
    '--http',
    '127.0.0.1:0'
  ]
  const trackers = ['--tracker', '127.0.0.1:0', '--tracker', '127.0.0.2:0']
  const node = running(t, ['start', '--data', folder, ...quiet, ...trackers])
  const { bittorrent } = JSON.parse(await node.says('"started"'))
  assert.equal(bittorrent.tracker.length, 2)
  for (const [at, tracker] of bittorrent.tracker.entries()) {
    const asked = `info_hash=${'a'.repeat(20)}&peer_id=${'b'.repeat(20)}&port=${7001 + at}&left=0`
    const text = await (await fetch(`http://${tracker}/announce?${asked}`)).text()
    assert.match(
      text,
      at === 0 ? /5:peers0:/ : /5:peers6:/,
      'the second one knows who came to the first'
    )
  }
  node.child.kill('SIGTERM')
  assert.deepEqual(await node.ended, { code: 0, signal: null })
})

test('a tracker behind an unlisted proxy names the flag in its log and health, and no check fails', async (t) => {
  const { node, http, bittorrent } = await startTracker(t)
  const headers = { 'x-forwarded-for': '192.0.2.7' }
  for (let count = 0; count < 3; count++)
    await fetch(`http://${bittorrent.tracker}/announce`, { headers })
  const { code, out } = await captured('health', '--check', '--json', '--node', http)
  const problem = JSON.parse(out).problems.find(
    ({ kind }: { kind: string }) => kind === 'tracker-proxy'
  )
  assert.deepEqual([code, problem.level, problem.effects], [0, 'warn', []])
  assert.match(problem.remedy, /add --tracker-proxy 127\.0\.0\.1/)
  await node.stop('SIGTERM')
  await node.ended
  assert.equal(node.err.split('\n').filter((line) => line.includes('--tracker-proxy')).length, 1)
})

test('tracker: allow and deny take .torrent files and folders, and fail if they name no torrent', async (t) => {
  const { http } = await startTracker(t)
  const tracker = (...words: string[]) => captured('tracker', ...words, '--node', http)
  const listed = async (list: string) =>
    (await tracker('list', list)).out.split('\n').filter(Boolean).sort()
  const folder = temporaryFolder(t)
  const pathOf = (name: string) => join(folder, name)
  const write = async (name: string) => {
    const info = `d4:name${name.length}:${name}6:pieces20:${'\0\xff'.repeat(10)}e`
    await writeFile(pathOf(name), `d4:info${info}e`, 'latin1')
    return hash('sha1', Buffer.from(info, 'latin1'))
  }
  for (const name of ['all/below', 'none']) await mkdir(pathOf(name), { recursive: true })
  const inFolder = [await write('all/a.torrent'), await write('all/below/b.TORRENT')].sort()
  for (const name of ['all/notes.txt', 'all/._a.torrent'])
    await writeFile(pathOf(name), 'no torrent')
  const unnamed = await write('download')

  for (const words of [[pathOf('all')], ['--file', pathOf('all')]]) {
    assert.equal((await tracker('allow', '--replace', ...words)).code, 0)
    assert.deepEqual(await listed('allow'), inFolder)
  }
  await tracker('deny', '--file', pathOf('download'), '--skip-invalid')
  assert.deepEqual(await listed('deny'), [unnamed])
  await tracker('deny', '--remove', pathOf('download'))

  await writeFile(pathOf('all/page.torrent'), '<html>Not found</html>')
  for (const [words, code, why] of [
    [[pathOf('all')], 1, /page.torrent is not a .torrent file.*nothing was changed/],
    [[pathOf('all/page.torrent'), '--skip-invalid'], 1, /skipped a file.*\n.*has no info-hash/],
    [['--file', pathOf('all/notes.txt'), '--skip-invalid'], 1, /has no info-hash/],
    [
      ['--file', pathOf('all/notes.txt'), '--skip-invalid', '--replace', '--allow-empty'],
      1,
      /has no info/
    ],
    [[pathOf('none')], 1, /has no info-hash/],
    [[pathOf('none'), '--remove', '--allow-empty'], 1, /has no info-hash/],
    [[pathOf('missing.torrent')], 1, /there is no such file/],
    [[pathOf('all/notes.txt')], 2, /a list needs --file/]
  ] as const) {
    const result = await tracker('deny', ...words)
    assert.equal(result.code, code, words.join(' '))
    assert.match(result.err, why)
  }
  assert.deepEqual(await listed('deny'), [])
  assert.match(
    (await tracker('deny', pathOf('all'), '--skip-invalid')).err,
    /skipped a file: .*page.torrent/
  )
  assert.deepEqual(await listed('deny'), inFolder)
  assert.match(
    (await tracker('deny', pathOf('none'), '--replace', '--allow-empty')).out,
    /has 0 torrents/
  )
})

test('tracker: the commands name files, hybrid torrents, and what the policy refuses', async (t) => {
  const { http } = await startTracker(t)
  const tracker = async (...words: string[]) =>
    (await captured('tracker', ...words, '--node', http)).out
  const folder = temporaryFolder(t)
  const [hybrid, plain] = [join(folder, 'hybrid.torrent'), join(folder, 'plain.torrent')]
  const pieces = `6:pieces20:${'p'.repeat(20)}`
  await writeFile(hybrid, `d4:infod9:file treede12:meta versioni2e4:name1:h${pieces}ee`)
  await writeFile(plain, `d4:infod4:name1:p${pieces}ee`)

  assert.match(
    await tracker('swarms', folder),
    /source +file\n(?:.*tracker +\S+hybrid.torrent\n){2}.*plain/
  )
  assert.equal(await tracker('deny', plain), 'the deny list has 1 torrent')
  for (const more of [[], ['--replace']])
    assert.match(
      await tracker('allow', folder, ...more),
      /counts twice; you gave 1\nstill refused: 1 of/
    )
  assert.doesNotMatch(await tracker('allow', hybrid), /refused/)
  await tracker('set', '--allowed-only', 'on')
  assert.match(
    await tracker('swarms', folder, 'c'.repeat(40)),
    /policy +file\n(?:.* served .*\n){2}.* denied +\S+plain.torrent\n.* not allowed +-$/
  )
})

test('tracker: swarms, peers and announcements show the trackers and the DHT', async (t) => {
  const { http, bittorrent } = await startTracker(t, '--bittorrent', '127.0.0.1:0')
  const tracker = (...words: string[]) => captured('tracker', ...words, '--node', http)
  for (const words of [[], ['--all']])
    assert.equal((await tracker('swarms', ...words)).out, 'there are no swarms')
  const [a, b, c] = [...'abc'].map((letter) => Buffer.from(letter.repeat(20)).toString('hex')) as [
    string,
    string,
    string
  ]
  await fetch(
    `http://${bittorrent.tracker}/announce?info_hash=${'a'.repeat(20)}&peer_id=-qB5000-%1b${'p'.repeat(11)}&port=7001&left=0`
  )
  const dht = await rawClient(bittorrent.mainline[0])
  t.after(() => dht.close())
  const info_hash = Buffer.from(b, 'hex')
  const { token } = (await dht.ask('get_peers', { info_hash })).r
  for (const port of [7002, 7003]) await dht.ask('announce_peer', { info_hash, port, token })

  const [ofTracker, ofDht] = [`${a} +1 +0 +0 +tracker`, `${b} +0 +2 +0 +dht`]
  assert.match((await tracker('swarms')).out, new RegExp(`source\n +${ofDht}\n +${ofTracker}$`))
  assert.match(
    (await tracker('swarms', '--all')).out,
    new RegExp(`source\n +${ofTracker}\n +${ofDht}$`)
  )
  assert.equal((await tracker('swarms', '--all', '--json')).out.split('\n').length, 2)
  const many = Array.from({ length: 100 }, (_, at) => String(at).padStart(40, '0'))
  const given = (await tracker('swarms', ...many, `magnet:?xt=urn:btih:${b}`, c)).out
  assert.match(given, new RegExp(`^(?:.*\n){101} +${ofDht}\n +${c} +0 +0 +0 +tracker$`))
  assert.match((await tracker('status')).out, /DHT’s swarms are not counted/)
  assert.match(
    (await tracker('peers', a)).out,
    /has 1 peer\n.*\n +127.0.0.1:7001 +seed +tracker +qBittorrent +20\S+ +-qB5000-%1bp+$/
  )
  assert.match((await tracker('peers', b, '--json')).out, /"port":7002.*\n.*"port":7003/)
  assert.match(
    (await tracker('announcements')).out,
    /protocol +http .* 1\n[\s\S]*dht .* 2\n.*IPv4 .* 3\n[\s\S]*qBittorrent .* 1$/
  )
  assert.equal((await tracker('swarms', '--all', '--limit', '3')).code, 2)
  for (const query of [
    'all=yes',
    'after=x',
    'infoHash=12',
    `infoHash=${a}&limit=1`,
    `infoHash=${[...many, a]}`
  ])
    assert.equal((await fetch(`${http}/v1/tracker/swarms?${query}`)).status, 400, query)
})

test('BitTorrent options without --bittorrent or --tracker are wrong usage', async () => {
  for (const wrong of [
    ['--bittorrent-bootstrap', '127.0.0.1:6881'],
    ['--tracker-object', 'mine.aso.js'],
    ['--bittorrent-proximity'],
    ['--bittorrent', '127.0.0.1:0', '--bittorrent-proximity', '--tracker-object', 'mine.aso.js'],
    ['--announce-rate', '5'],
    ['--announce-rate-all', '0', '--tracker', '127.0.0.1:0'],
    ['--tracker', 'nowhere'],
    ['--tracker-proxy', '10.0.0.1'],
    ['--tracker', '127.0.0.1:0', '--tracker-proxy', 'proxy.example'],
    ['--tracker', '127.0.0.1:0', '--tracker-proxy', '10.0.0.0/33'],
    ['--bittorrent', '127.0.0.1']
  ])
    assert.equal((await captured('start', ...wrong)).code, 2, wrong.join(' '))
})

test('tracker: lists, settings and keys by command, which only an operator may change, and which survive a kill', async (t) => {
  const folder = temporaryFolder(t)
  const [tokens, list] = [join(folder, 'tokens'), join(folder, 'list.txt')]
  await writeFile(tokens, 'operate operator\nwrite program\n')
  const start = async () => {
    const quiet = [
      '--n',
      '1',
      '--r',
      '1',
      '--w',
      '1',
      '--workers',
      '1',
      '--json',
      '--http',
      '127.0.0.1:0'
    ]
    const node = running(t, [
      'start',
      '--data',
      join(folder, 'data'),
      ...quiet,
      '--tokens',
      tokens,
      '--tracker',
      '127.0.0.1:0'
    ])
    return { node, ...JSON.parse(await node.says('"started"')) }
  }
  let started = await start()
  const halley = (...words: string[]) =>
    captured(...words, '--node', started.http, '--token', 'operator')
  const tracker = async (...words: string[]) => {
    const { code, out, err } = await halley('tracker', ...words)
    assert.equal(code, 0, err)
    return out
  }
  const announce = async (path: string, character: string, uploaded = 1234) => {
    const asked = `info_hash=${character.repeat(20)}&peer_id=${'p'.repeat(20)}&port=7001&left=0&uploaded=${uploaded}`
    return (await fetch(`http://${started.bittorrent.tracker}${path}?${asked}`)).text()
  }
  // The info-hashes that `announce` sends for 'a' and 'b', in hex.
  const [a, b] = ['61'.repeat(20), '62'.repeat(20)]
  // More than one page of the list, which has 10,000.
  const many = Array.from({ length: 12_000 }, (_, at) => at.toString(16).padStart(40, '0'))
  await writeFile(list, `\ufeff# allowed\r\n${a} - Amélie\r\n${many.join('\r\n')}`)
  assert.match(
    await tracker('allow', '--file', list, '--replace'),
    /12,001 torrents\n.*--allowed-only on/
  )
  await writeFile(list, `${b} Amélie\n`, 'latin1')
  assert.match(
    (await halley('tracker', 'allow', '--file', list)).err,
    /list.txt is not UTF-8; save it/
  )
  await writeFile(list, `${b} Amélie\n${a.slice(1)}\n`)
  const refused = await halley('tracker', 'allow', '--file', list, '--replace')
  assert.match(`${refused.code} ${refused.err}`, /^1 .*list.txt: line 2 .*nothing was changed/)
  await writeFile(join(folder, 'empty'), '')
  assert.match(
    (await halley('tracker', 'allow', '--file', join(folder, 'empty'), '--replace')).err,
    /--allow-empty/
  )
  assert.deepEqual((await tracker('list', 'allow')).split('\n').sort(), [...many, a])
  assert.equal(
    await tracker('deny', '--file', list, '--skip-invalid'),
    'the deny list has 1 torrent'
  )
  for (const wrong of [
    ['deny', `${a},${b}`],
    ['deny'],
    ['deploy'],
    ['set'],
    ['set', '--private', 'maybe']
  ])
    assert.equal((await halley('tracker', ...wrong)).code, 2, `${wrong}`)
  assert.match((await halley('tracker', 'set', '--interval', '2d')).err, /1 to 86400/)
  assert.match((await halley('tracker', 'revoke-key', 'typo')).err, /no such key/)
  const object = join(folder, 'fixed.aso.ts')
  await writeFile(object, 'export default { perClient: true, onGet: () => misspelt }')
  assert.match(
    (await halley('tracker', 'deploy', object)).err,
    /tracker object has a mistake.*misspelt/
  )
  await writeFile(
    object,
    "export default { perClient: true, onGet: (): object => [{ ip: '65.66.67.68', port: 0x4546 }] }"
  )
  assert.match(await tracker('deploy', object), /^deployed tracker object \w{12}$/)
  assert.match(await tracker('set', '--vary-interval', 'on'), /vary-interval +on/)
  assert.deepEqual((await tracker('set', '--vary-interval', 'off')).match(/\S*interval/g), [
    'interval'
  ])
  await tracker('set', '--private', 'on', '--allowed-only', 'ON', '--interval', '15m')
  const key = await tracker('add-key', '--ttl', '30d')
  for (const uploaded of [0, 1234])
    assert.match(await announce(`/${key}/announce.php`, 'a', uploaded), /8:intervali900e/)

  for (const [method, path] of [
    ['GET', 'tracker/keys'],
    ['GET', 'tracker/feed'],
    ['DELETE', 'tracker/object'],
    ['GET', 'ordered/halley:tracker%2Ffeed'],
    // `%68` is an encoded 'h', so this is a key with the prefix `halley:` too.
    ...['GET', 'DELETE'].map((one) => [one, 'objects/%68alley:tracker%2Fpolicy'])
  ])
    assert.equal(
      (
        await fetch(`${started.http}/v1/${path}`, {
          method: method!,
          headers: { authorization: 'Bearer program' }
        })
      ).status,
      403
    )

  await started.node.stop('SIGKILL')
  await started.node.ended
  started = await start()
  assert.match(await announce('/announce', 'a'), /passkey is missing/)
  const entry = JSON.parse(await tracker('feed'))
  assert.deepEqual([entry.position, entry.key, entry.infoHash, entry.uploaded], [1, key, a, 1234])
  assert.equal(await tracker('feed', '--after', '1'), '')
  assert.match(await announce(`/${key}/announce`, 'c'), /unregistered torrent/)
  assert.match(
    await tracker('status'),
    /^1 swarm with 1 seed and 0 leechers\n.*interval +15 min\n.*private +on/
  )
  assert.match(await tracker('swarms'), new RegExp(`${a} +1 +0 +0`))
  assert.match(await tracker('keys'), new RegExp(`${key} +valid +20\\S+ +1,234 +0`))
  // ABCDEF are the bytes of the peer that the deployed object returns: 65.66.67.68, port 0x4546.
  assert.match(await announce(`/${key}/announce`, 'a'), /5:peers6:ABCDEF/)
  await tracker('deploy', '--remove')
  assert.match(await announce(`/${key}/announce`, 'a'), /5:peers0:/)
  assert.match(await tracker('revoke-key', key), /revoked +- +1,234/)
  assert.match(await announce(`/${key}/announce`, 'a'), /passkey is revoked/)
})

// Files as Windows, PowerShell and editors save them, through the commands that read them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured, GREETING } from './captured.ts'

const WAYS: Readonly<Record<string, (text: string) => Buffer>> = {
  'with a byte-order mark': (text) => Buffer.from(`\ufeff${text}`),
  'with line ends of Windows': (text) => Buffer.from(text.replaceAll('\n', '\r\n'))
}

/** What stands in for a node: keeps the bodies of puts. */
async function listener(t: TestContext): Promise<{ url: string; put: unknown[] }> {
  const put: unknown[] = []
  const server = createServer(async (request, response) => {
    const body = await text(request)
    put.push(body === '' ? request.url : JSON.parse(body))
    response.end(
      '{"versions": [], "value": null, "usage": {"instructions": 0, "steps": 0, "memory": 0}}'
    )
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  return { url: `127.0.0.1:${(server.address() as AddressInfo).port}`, put }
}

test('files are read alike with a byte order mark and with any line ends', async (t) => {
  const folder = temporaryFolder(t)
  const { url, put } = await listener(t)
  const key = join(folder, 'key.pem')
  assert.equal((await captured('keygen', key)).code, 0)
  const code = await readFile(GREETING, 'utf8')
  const { out: signature } = await captured('sign', '--text', 'x', '--key', key)
  for (const [way, save] of Object.entries(WAYS)) {
    const file = join(folder, 'saved')
    await writeFile(file, save('{"café": [1,\n2]}\n'))
    assert.equal((await captured('put', 'a', '--value-file', file, '--node', url)).code, 0, way)
    assert.deepEqual(put.pop(), { value: { café: [1, 2] } }, way)

    await writeFile(file, save(code))
    assert.equal((await captured('put', 'a', '--code', file, '--node', url)).code, 0, way)
    assert.equal((put.pop() as { code: string }).code.replaceAll('\r\n', '\n'), code, way)

    await writeFile(file, save(await readFile(key, 'utf8')))
    assert.equal((await captured('sign', '--text', 'x', '--key', file)).out, signature, way)
  }
})

test('a file in another encoding is refused with advice', async (t) => {
  const file = join(temporaryFolder(t), 'value.json')
  for (const bytes of [Buffer.from('"café"', 'latin1'), Buffer.from('"tea"', 'utf16le')]) {
    await writeFile(file, bytes)
    const { code, err } = await captured('put', 'a', '--value-file', file)
    assert.equal(code, 1)
    assert.match(err, /value\.json is not UTF-8; save it as UTF-8 \(FILE_INVALID\)/)
  }
})

test('the extension of a TypeScript file may be in capitals', async (t) => {
  const file = join(temporaryFolder(t), 'HELLO.ASO.TS')
  await writeFile(file, 'export default { n: 1 as number }')
  assert.match((await captured('try', file)).out, /"n":1/)
})

test('null, false, 0 and empty values are put as they are', async (t) => {
  const { url, put } = await listener(t)
  for (const text of ['null', 'false', '0', '""', '[]', '{}']) {
    assert.equal((await captured('put', 'a', '--value', text, '--node', url)).code, 0, text)
    assert.deepEqual(put.pop(), { value: JSON.parse(text) })
    for (const command of ['get', 'delete']) {
      assert.equal((await captured(command, 'a', '--payload', text, '--node', url)).code, 0, text)
      assert.equal(put.pop(), `/v1/objects/a?payload=${encodeURIComponent(text)}`)
    }
    const object = join(temporaryFolder(t), 'echo.aso.js')
    await writeFile(
      object,
      'export default { onGet ({ payload }) { return { payload } }, onUpdate (incoming) { comet.log(JSON.stringify([incoming])) } }'
    )
    assert.match(
      (await captured('try', object, '--payload', text)).out,
      new RegExp(`{"payload":${RegExp.escape(text)}}`)
    )
    const update = await captured('try', object, '--event', 'update', '--incoming', text)
    assert(update.out.includes(`[${text}]`), update.out + update.err)
  }
})

test('a file beyond a limit is refused before it is parsed', async (t) => {
  const file = join(temporaryFolder(t), 'large')
  const { url } = await listener(t)
  // It is not even JSON, so parsing it would give another error.
  const objects = `[${'{},'.repeat(1_100_000)}`
  for (const [content, command, error] of [
    [objects, ['put', 'a', '--value-file'], /large has 1100002 JSON values.*VALUE_TOO_LARGE/],
    [
      `{"halley":"export"}\n{"key":"a","value":${objects}`,
      ['import'],
      /line 2: "value" has 1100002 JSON/
    ],
    [`\n${'x'.repeat(145 * 1024 * 1024)}`, ['import'], /line 2: it is longer than 144 MiB/],
    [
      'x'.repeat(2 * 1024 * 1024),
      ['tracker', 'deny', '--file'],
      /has a line that is longer than 1 MiB/
    ]
  ] as const) {
    await writeFile(file, content)
    assert.match((await captured(...command, file, '--node', url)).err, error)
  }
})

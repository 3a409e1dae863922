// The packages `openai` and `stripe`, unmodified, in workflows. The test plays their servers.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import {
  createTestNetwork,
  type TestServer
} from '../../../packages/measuring/testing/src/index.ts'
import { codeWithPackages } from '../../support/class-code.ts'

/**
 * Uses the package in the way that `task` names, and returns the model's text or the error's name.
 */
const AGENT = await codeWithPackages(`import OpenAI from 'openai'
const openai = new OpenAI({ apiKey: 'at the node' })
export default async function agent(task: string) {
  const request = { model: 'm', messages: [{ role: 'user', content: task }] }
  if (task === 'upload') return (await openai.files.create({ purpose: 'batch', file: new File(['rows'], 'a.jsonl') })).id
  if (task === 'helper') return (await openai.chat.completions.stream(request).finalChatCompletion()).choices[0].message.content
  if (task !== 'stream') {
    const answer = await openai.chat.completions.create(request, { timeout: 20_000 }).catch((error) => error)
    await comet.sleep('5s')
    return answer.choices?.[0].message.content ?? answer.constructor.name
  }
  let text = ''
  try {
    for await (const part of await openai.chat.completions.create({ ...request, stream: true }))
      comet.progress((text += part.choices[0].delta.content))
  } catch (error) {
    text += ' ' + error.name + ' ' + error.code
  }
  await comet.sleep('5s')
  return text
}`)

async function start(
  t: TestContext,
  code: string,
  url: string,
  fetch: (request: Request, attempt: number) => ReturnType<TestServer['fetch']>
) {
  const requests: Request[] = []
  const api = {
    classes: ['flow'],
    fetch: (request: Request) => fetch(request, requests.push(request))
  }
  const network = await createTestNetwork({ nodes: 3, story: false, servers: { [url]: api } })
  t.after(network.close)
  await network.nodes[0]!.classes.deploy('flow', { code })
  return {
    network,
    requests,
    runOf: (id: string, at = 0) => network.nodes[at]!.workflow('flow', id)
  }
}

const OPENAI = 'https://api.openai.com/v1'

const event = (content: string, finish_reason: string | null = null) =>
  `data: ${JSON.stringify({ choices: [{ index: 0, delta: { role: 'assistant', content }, finish_reason }] })}\n\n`

const EVENTS = { headers: { 'content-type': 'text/event-stream' } }

test('openai retries by itself, times out, uploads and collects a stream', async (t) => {
  const { requests, runOf } = await start(t, AGENT, OPENAI, async (request, attempt) => {
    if (attempt === 1) return Response.json({}, { status: 429, headers: { 'retry-after': '2' } })
    if (request.url.endsWith('files'))
      return Response.json({ id: await ((await request.formData()).get('file') as File).text() })
    const { messages, stream } = (await request.json()) as {
      messages: [{ content: string }]
      stream?: true
    }
    if (stream) return new Response(`${event('a')}${event('b', 'stop')}data: [DONE]\n\n`, EVENTS)
    if (messages[0].content === 'hang') return new Promise(() => {})
    return Response.json({ choices: [{ message: { content: 'héllo' } }] })
  })
  const results = []
  for (const task of ['greet', 'upload', 'helper', 'hang'])
    results.push(await runOf(task).run(task))
  assert.deepEqual(results, ['héllo', 'rows', 'ab', 'APIConnectionTimeoutError'])
  // Two for `greet`, whose first gets a 429, one each for `upload` and `helper`, and three for
  // `hang`.
  assert.equal(requests.length, 7)
  assert.deepEqual(
    requests.slice(4).map(({ signal }) => signal.aborted),
    [true, true, true]
  )
})

for (const isKilled of [false, true])
  test(`a model's answer is read while it arrives${isKilled ? ', and throws if its leader dies' : ''}`, async (t) => {
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>()
    const writer = writable.getWriter()
    const { network, requests, runOf } = await start(
      t,
      AGENT,
      OPENAI,
      () => new Response(readable, EVENTS)
    )
    await runOf('a').start('stream')
    const bytes = Buffer.from(event('one ') + event('€'))
    const cut = bytes.indexOf('€') + 1
    for (const [chunk, shown] of [
      [bytes.subarray(0, cut), 'one '],
      [bytes.subarray(cut), 'one €']
    ] as const) {
      void writer.write(chunk)
      await network.until(async () => (await runOf('a').status()).progress === shown, '10s')
    }
    const [leader] = await network.nodes[0]!.ordered.lookup('flow/a')
    if (isKilled) await network.nodes.find(({ id }) => id === leader)!.crash()
    else void writer.close()
    await network.advance('10s')
    const other = network.nodes.findIndex(({ id }) => id !== leader)
    assert.equal(
      await runOf('a', other).result(),
      isKilled ? 'one € TypeError FETCH_FAILED' : 'one €'
    )
    assert.equal(requests.length, 1)
  })

test('fetch refuses what is past a limit where code can catch it, and can be aborted', async (t) => {
  const code = await codeWithPackages(`export default async function flow() {
    const url = 'https://api.test/'
    const attempts = [
      fetch('https://other.test/'), fetch('file:///etc/passwd'), fetch(url, { method: 'PURGE' }),
      fetch(url, { method: 'POST', body: new Uint8Array(2 ** 20 + 1) }), fetch(url, { headers: { a: 'x'.repeat(40_000) } }),
      fetch(url + 'hang', { signal: AbortSignal.timeout(5_000) }), fetch(url + 'moved', { redirect: 'error' }), fetch(url + 'moved'),
      fetch(url, { method: 'POST', body: new Uint8Array(2 ** 20) }), fetch(url + 'endless')
    ]
    const shown = async (response) => response.status + ' ' + (await response.bytes()).length
    const outcomes = await Promise.all(attempts.map((one) => one.then(shown).catch((error) => (error instanceof DOMException ? error.name : error.code))))
    await comet.sleep('5s')
    return outcomes.join(', ')
  }`)
  const { runOf } = await start(t, code, 'https://api.test', async (request) => {
    if (request.url.endsWith('hang')) return new Promise(() => {})
    if (request.url.endsWith('moved')) return Response.redirect('https://other.test/')
    const endless = new ReadableStream({
      pull: (controller) => controller.enqueue(new Uint8Array(65_536))
    })
    return request.method === 'GET'
      ? new Response(endless, EVENTS)
      : new Response(await request.bytes(), { headers: { 'content-type': 'application/json' } })
  })
  assert.equal(
    await runOf('a').run(),
    'DESTINATION_UNKNOWN, SEND_INVALID, SEND_INVALID, VALUE_TOO_LARGE, SEND_INVALID, TimeoutError, FETCH_FAILED, 302 0, 200 1048576, VALUE_TOO_LARGE'
  )
})

test('a response can be read into buffers of the caller', async (t) => {
  const code = await codeWithPackages(`export default async function flow() {
    const reader = (await fetch('https://api.test/')).body.getReader({ mode: 'byob' })
    const parts = []
    for (let read; !(read = await reader.read(new Uint8Array(4))).done; ) parts.push(new TextDecoder().decode(read.value))
    return parts
  }`)
  const { runOf } = await start(t, code, 'https://api.test', () => Response.json('content'))
  assert.deepEqual(await runOf('a').run(), ['"con', 'tent', '"'])
})

// The route /v1/objects/{key}/watch over a fake node: server-sent events, as browsers read them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { describe, it, type TestContext } from 'node:test'
import { type Change, HalleyError } from 'halley'
import { ABSENT, conflictOf, GOT } from './fake-node.ts'
import { served } from './served.ts'

/** Changes that the test pushes. */
function feed(...first: readonly Change[]) {
  const waiting = [...first]
  let wake = (): void => {}
  async function* changes(signal?: AbortSignal): AsyncGenerator<Change, void, void> {
    signal?.addEventListener('abort', () => wake())
    while (signal?.aborted !== true) {
      while (waiting.length > 0) yield waiting.shift() as Change
      await new Promise<void>((resolve) => {
        wake = resolve
      })
    }
  }
  return {
    changes,
    push: (...more: readonly Change[]) => {
      waiting.push(...more)
      wake()
    }
  }
}

async function open(t: TestContext, url: string, headers: Record<string, string> = {}) {
  const asking = request(url, { headers, agent: false }).end()
  t.after(() => asking.destroy())
  const [response] = (await once(asking, 'response')) as [IncomingMessage]
  response.setEncoding('utf8')
  let text = ''
  // Several pieces may come before `next` resumes.
  response.on('data', (more) => {
    text += more
  })
  const next = async (): Promise<string> => {
    while (!text.includes('\n\n')) await once(response, 'data')
    const [event = '', ...rest] = text.split('\n\n')
    text = rest.join('\n\n')
    return event
  }
  return { response, next }
}

describe('a watch over HTTP', () => {
  it('sends the current state and each change, with ids that are ETags', async (t) => {
    const { node, gateway } = await served(t)
    const fed = feed(GOT)
    node.watching = fed.changes
    const { response, next } = await open(
      t,
      `${gateway.url}/v1/objects/k/watch?payload=%7B%22a%22%3A1%7D`
    )
    assert.equal(response.headers['content-type'], 'text/event-stream')
    assert.match(await next(), /^retry: \d{4}$/)
    assert.equal(
      await next(),
      'id: ctx.1\ndata: {"found":true,"value":"hello","version":"a1b2c3d4:1","context":"ctx.1"}'
    )
    assert.deepEqual(node.last, {
      ...{ op: 'watch', key: 'k' },
      options: { payload: { a: 1 }, address: '127.0.0.1' }
    })
    const error = new HalleyError('HANDLER_THREW', 'no', { line: 3 })
    const siblings = [1, 2].map((value) => ({ value, version: `a:${value}` }))
    fed.push(ABSENT, { ...GOT, error }, conflictOf(siblings))
    assert.equal(await next(), 'id: ctx.2-0\ndata: {"found":false,"context":"ctx.2"}')
    assert.equal(
      await next(),
      'event: error\ndata: {"error":{"line":3,"code":"HANDLER_THREW","message":"no"}}'
    )
    assert.match(
      await next(),
      /^id: ctx\.1-2\ndata: \{"found":true,"siblings":\[\{"value":1,"version":"a:1"\},.*"isConflict":true,"error":\{"code":"CONFLICT"/
    )
  })

  it('does not repeat the state that the client has', async (t) => {
    const { node, gateway } = await served(t)
    const fed = feed(GOT)
    node.watching = fed.changes
    const { next } = await open(t, `${gateway.url}/v1/objects/k/watch`, {
      'last-event-id': 'ctx.1'
    })
    assert.match(await next(), /^retry/)
    fed.push(ABSENT)
    assert.match(await next(), /^id: ctx\.2-0/)
  })

  it('sends heartbeats while nothing changes', async (t) => {
    const { node, gateway } = await served(t)
    node.watching = feed(GOT).changes
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { next } = await open(t, `${gateway.url}/v1/objects/k/watch`)
    assert.match(await next(), /^retry/)
    assert.match(await next(), /^id/)
    for (let times = 0; times < 2; times++) {
      const sign = next()
      // The timer is set in the turn of the event loop that follows the state.
      while (
        !(await Promise.race([sign.then(() => true), new Promise((go) => setImmediate(go, false))]))
      )
        t.mock.timers.tick(15_000)
      assert.equal(await sign, ':')
    }
  })

  it('says how often it sends them, which a client may choose within bounds', async (t) => {
    const { node, gateway } = await served(t)
    node.watching = (signal) => feed(GOT).changes(signal)
    for (const [asked, used] of [
      ['2000', '2000'],
      ['1', '1000'],
      ['999999', '15000'],
      ['often', '15000']
    ] as const) {
      const { response } = await open(t, `${gateway.url}/v1/objects/k/watch`, {
        'halley-heartbeat': asked
      })
      assert.equal(response.headers['halley-heartbeat'], used)
    }
  })

  it('ends with its client, and with the gateway', async (t) => {
    const { node, gateway } = await served(t)
    const signals: (AbortSignal | undefined)[] = []
    node.watching = (signal) => {
      signals.push(signal)
      return feed(GOT).changes(signal)
    }
    const first = await open(t, `${gateway.url}/v1/objects/k/watch`)
    const second = await open(t, `${gateway.url}/v1/objects/k/watch`)
    const gone = once(signals[0] as AbortSignal, 'abort')
    first.response.destroy()
    await gone
    assert.equal(signals[1]?.aborted, false)
    const ended = once(second.response.resume(), 'end')
    await gateway.stop()
    await ended
  })

  it('is refused with a status where the client may not watch, and has no HEAD', async (t) => {
    const { node, ask } = await served(t)
    node.watching = async function* () {
      yield* []
      throw new HalleyError('BUSY', 'too many')
    }
    assert.equal((await ask('GET', '/v1/objects/k/watch')).status, 429)
    assert.equal(
      (await ask('GET', '/v1/objects/k/watch?payload=x')).json.error.code,
      'JSON_INVALID'
    )
    assert.equal((await ask('HEAD', '/v1/objects/k/watch')).status, 405)
  })
})

// Real nodes that are short of CPU. request-queue.test.ts has the rules of
// the queue.
import assert from 'node:assert/strict'
import { Agent } from 'node:http'
import { after, before, type TestContext, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Processes, type Started } from '../../../../test/faults/force/processes.ts'
import { until } from '../../../../test/support/wait.ts'
import { Overload } from '../src/access/overload.ts'
import { RequestQueue } from '../src/access/request-queue.ts'
import { ask, connected, JSON_BODY } from './served.ts'

let processes: Processes
let node: Started
let log = ''

before(async () => {
  processes = await Processes.create()
  const alone = ['--n', '1', '--r', '1', '--w', '1']
  // If the node stalls for four seconds during the surge, the default number of connections runs
  // out, and clients get 503.
  const flags = [...alone, '--http-connections', '8192']
  node = await processes.start('a', undefined, flags, { onError: (text) => (log += text) })
  await put('plain', { value: 1 })
})
after(() => processes.close())

const put = (key: string, body: object) =>
  ask(node.http, 'PUT', `/v1/objects/${key}`, { headers: JSON_BODY, body: JSON.stringify(body) })
const getOf = (key: string): string => `GET /v1/objects/${key} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`

/**
 * A node is behind after 250 ms, counted from the next sample of its meter. At rest, that is up to
 * 750 ms away.
 */
const NOTICED_PAUSE_MS = 1_100

async function whilePaused<T>(act: () => T, ms = 900): Promise<T> {
  node.process.kill('SIGSTOP')
  try {
    const result = await act()
    await setTimeout(ms)
    return result
  } finally {
    node.process.kill('SIGCONT')
  }
}

async function metric(name: string): Promise<number> {
  const { text } = await ask(node.http, 'GET', '/metrics')
  return Number(new RegExp(`^${name} (.*)`, 'm').exec(text)?.[1])
}

test('a client that closes only its sending side gets a read that needs no waiting', async () => {
  const client = await connected(node.http)
  await ask(node.http, 'GET', '/v1/objects/plain')
  await until(async () => (await metric('halley_cpu_wait_seconds')) < 0.05, 'the node to be idle')
  client.socket.end(getOf('plain'))
  assert.match(await client.closed, /^HTTP\/1.1 200/)
})

test('no get runs for a client that has left while the node was paused, on an old connection or a new one', async () => {
  await put('counter', { code: 'export default { runs: 0, onGet() { return this.runs++ } }' })
  const clients = () => Promise.all(Array.from({ length: 100 }, () => connected(node.http)))
  const old = await clients()
  await ask(node.http, 'GET', '/healthz')
  for (const connect of [() => old, clients]) {
    await whilePaused(async () => {
      for (const { socket } of await connect())
        socket.write(getOf('counter'), () => socket.destroy())
    }, NOTICED_PAUSE_MS)
    if (connect !== clients)
      await Promise.all([setTimeout(100), ...old.map(({ closed }) => closed)])
  }
  assert.equal((await ask(node.http, 'GET', '/v1/objects/counter')).json.value, 0)
  assert.doesNotMatch(
    (await ask(node.http, 'GET', '/metrics')).text,
    /errors_total\{code="BUSY"\} [1-9]/
  )
})

test('a burst beyond the limit on requests in flight succeeds, and a health check overtakes it', async () => {
  let answered = 0
  const { puts, check } = await whilePaused(() => ({
    puts: Array.from({ length: 400 }, (_, at) =>
      put(`burst${at}`, { value: at }).finally(() => answered++)
    ),
    check: ask(node.http, 'GET', '/healthz').then(() => answered)
  }))
  assert.deepEqual(new Set((await Promise.all(puts)).map(({ status }) => status)), new Set([200]))
  assert.ok((await check) < 300, `the check came after ${await check} puts`)
})

test('a burst succeeds although the node takes seconds to accept its connections', async () => {
  let isAnswered = false
  const puts = await whilePaused(() =>
    Array.from({ length: 450 }, (_, at) => put(`slow${at}`, { value: at }))
  )
  const answers = Promise.all(puts).finally(() => {
    isAnswered = true
  })
  // For four seconds, the node gets a small share of the CPU.
  for (let slice = 0; slice < 40 && !isAnswered; slice++) {
    await setTimeout(4)
    node.process.kill('SIGSTOP')
    await setTimeout(100)
    node.process.kill('SIGCONT')
  }
  assert.deepEqual(new Set((await answers).map(({ status }) => status)), new Set([200]))
})

/**
 * Adds 200 clients a second, which never give up waiting. Each asks again once it is served, so the
 * backlog grows on a machine of any speed.
 */
async function startSurge(t: TestContext) {
  // The node takes far longer to write this value as JSON than the client takes to drop it.
  await put('costly', { value: Array.from({ length: 20_000 }, (_, at) => ({ at })) })
  const agent = new Agent({ keepAlive: true })
  const clients: Promise<void>[] = []
  const statuses = new Set<number>()
  let isOver = false
  async function askUntilRefused(): Promise<void> {
    while (!isOver) {
      const { status } = await ask(node.http, 'HEAD', '/v1/objects/costly', { agent })
      statuses.add(status)
      if (status !== 200) return
    }
  }
  const surge = setInterval(() => clients.push(askUntilRefused()), 5)
  async function end(): Promise<void> {
    isOver = true
    clearInterval(surge)
    await Promise.all(clients)
  }
  t.after(() => {
    isOver = true
    clearInterval(surge)
    agent.destroy()
  })
  return { statuses, end }
}

test('a surge of a few seconds is served in full if its clients wait', async (t) => {
  const { statuses, end } = await startSurge(t)
  await setTimeout(5_000)
  await end()
  assert.deepEqual(statuses, new Set([200]))
})

test('a client that finds no free connection counts as lost', (t) => {
  const lostClient = t.mock.method(RequestQueue.prototype, 'lostClient')
  const counts = { connections: 0, allowed: 1, refused: 3 }
  let sample = (): void => {}
  const load = { lagMs: 0, include() {}, onSample: (listener: () => void) => (sample = listener) }
  new Overload(load as never, counts).begin()
  for (const refused of [3, 4, 4]) {
    counts.refused = refused
    sample()
  }
  assert.equal(lostClient.mock.callCount(), 1)
})

test('a lasting surge gets BUSY, and the operator sees it while it lasts', async (t) => {
  const { statuses, end } = await startSurge(t)
  const problems = async (): Promise<string[]> =>
    (await ask(node.http, 'GET', '/v1/health')).json.problems.map(
      ({ kind }: { kind: string }) => kind
    )
  await until(
    () => /short of CPU/.test(log) && statuses.has(429),
    'a refusal, and the line in the log'
  )
  // An earlier test may have caused that line. The problem then appears only at the node's next
  // health check.
  await until(async () => (await problems()).includes('overloaded'), 'the problem')
  assert.ok((await metric('halley_busy_clients_total')) > 0)
  assert.ok((await metric('halley_cpu_wait_seconds')) > 0)
  assert.equal((await ask(node.http, 'GET', '/readyz')).status, 200)
  await end()
  assert.deepEqual(statuses, new Set([200, 429]))
  await until(async () => !(await problems()).includes('overloaded'), 'the end of the problem')
})
